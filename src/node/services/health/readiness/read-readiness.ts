/** Collects the facts for the checklist of readiness. Readers share the answers of hosts and targets. */
import type { BackupTarget } from '../../../../config/backups/backups.ts';
import { within } from '../../../../runtime/within.ts';
import { mapPaced, runPaced, runPinned } from '../../../base/api/paced.ts';
import type { Pace } from '../../../base/api/request-scheduler.ts';
import type { HostSetup } from '../../../base/host/host-setup.ts';
import type { Member } from '../../../base/member-types.ts';
import { protectionJudge, type TakeoverOf } from '../../../cluster/ha/protection.ts';
import { hasOwnConfiguration } from '../../../local/backups/config/methods.ts';
import { type Facts, predictionViewOf } from '../../problems/facts.ts';
import { problemSteps } from '../../problems/find-problems.ts';
import { currentTakeovers, recentTakeovers } from '../../query/recent-takeovers.ts';
import { type BackgroundValue, backgroundValue } from '../background-value.ts';
import type { FactCollector } from '../collect-facts.ts';
import type { ReadinessFacts } from './check.ts';
import { judgeReadiness } from './judge.ts';
import type { Readiness } from './readiness-types.ts';

const timeout_ms = 4_000;
const setup_age_ms = 5_000;
const listing_age_ms = 60_000;

const surveys = new WeakMap<Member, BackgroundValue<ReadinessFacts['setups'] | null>>();
/** Each backup of the configuration replaces its target's object, and thereby drops the entry. */
const listings = new WeakMap<BackupTarget, BackgroundValue<boolean | null>>();

/** Returns a value that is at most `max_age_ms` old, or null if it takes too long. */
async function fresh<T>({ env }: Member, value: BackgroundValue<T>, max_age_ms: number): Promise<T | null> {
  value.get(max_age_ms);
  return within(env.after, value.settled(), 2 * timeout_ms, 'the check').then(
    () => value.get(Number.POSITIVE_INFINITY),
    () => null,
  );
}

async function askHosts({ state, mesh }: Member): Promise<ReadinessFacts['setups']> {
  const setups = new Map<string, HostSetup>();
  const asks = state.list('nodes').map(async ({ uuid, member }) => {
    const setup = await mesh.call(member, 'agent.host-setup', {}, { timeout_ms }).catch(() => null);
    if (setup !== null) setups.set(uuid, setup);
  });
  await Promise.all(asks);
  return setups;
}

async function readSetups(member: Member): Promise<ReadinessFacts['setups']> {
  if (!surveys.has(member))
    surveys.set(
      member,
      backgroundValue(member.env, 'the setup of the hosts', () => askHosts(member)),
    );
  return (await fresh(member, surveys.get(member)!, setup_age_ms)) ?? new Map();
}

async function readTargets(member: Member): Promise<ReadinessFacts['has_configuration']> {
  const found = new Map<string, boolean>();
  const enabled = member.state.list('backup_targets').filter(({ config_backup }) => config_backup);
  const reads = enabled.map(async (target) => {
    const list = (): Promise<boolean | null> => hasOwnConfiguration(member, target.name).catch(() => null);
    if (!listings.has(target))
      listings.set(target, backgroundValue(member.env, 'the configuration backups', list));
    const is_saved = await fresh(member, listings.get(target)!, listing_age_ms);
    if (is_saved !== null) found.set(target.name, is_saved);
  });
  await Promise.all(reads);
  return found;
}

async function readGuests(member: Member, facts: Facts, pace: Pace): Promise<ReadinessFacts['guests']> {
  function judgeAll(takeoverOf: TakeoverOf): Promise<ReadinessFacts['guests']> {
    const causeOf = protectionJudge(predictionViewOf(facts), takeoverOf);
    return mapPaced(facts.state.list('instances'), pace, (instance) => ({
      instance,
      cause: causeOf(instance),
    }));
  }
  const guests = await judgeAll(recentTakeovers(member));
  return guests.some(({ cause }) => cause === 'unknown') ? judgeAll(await currentTakeovers(member)) : guests;
}

export async function readReadiness(
  member: Member,
  collector: FactCollector,
  pace: Pace,
): Promise<Readiness> {
  // The first read brings the state up to date. The second gets reports that have not aged during the wait.
  await collector.read();
  const [setups, has_configuration, failures] = await Promise.all([
    readSetups(member),
    readTargets(member),
    member.leader.call('alerts.failures', {}, { timeout_ms, repeat: true }).catch(() => null),
  ]);
  const facts = await collector.read();
  const guests = facts.leader === null ? [] : await readGuests(member, facts, pace);
  await pace();
  const failing = failures && new Map(failures);
  const failing_alert_targets =
    failing && facts.state.list('alert_targets').filter(({ uuid }) => failing.has(uuid)).length;
  const problems = await runPinned(facts, problemSteps, pace);
  return runPaced(
    judgeReadiness({ ...facts, problems, setups, guests, has_configuration, failing_alert_targets }),
    pace,
  );
}
