/**
 * Ends all faults in the simulation of two clusters (sites) that replicate instances, does what the manual
 * asks of the operator, and checks that both sites converge.
 */

import { timeOfId } from '../../../src/node/local/backups/manifest.ts';
import { Breach } from '../cluster.ts';
import { op } from '../recipes/recipe.ts';
import { begin_wall_s } from '../world.ts';
import { type Pair, withRole } from './pair.ts';
import type { SimSite } from './site.ts';

const convergence_ms = 420_000;
/**
 * The time within which a guest that runs at both sites must stop at one, counted from when all hosts have
 * leases. It includes the timeouts of calls that were lost earlier.
 */
const stop_ms = 30_000;

type Problem = (site: SimSite) => string | null;

export async function awaitNone(
  { sites, run }: Pair,
  rule: string,
  limit_ms: number,
  problemOf: Problem,
): Promise<void> {
  for (let waited_ms = 0; ; waited_ms += 500) {
    const site = sites.find((each) => problemOf(each) !== null);
    if (site === undefined) return;
    if (waited_ms >= limit_ms)
      throw new Breach(`${rule}: after ${limit_ms / 1000} s at ${site.name}, ${problemOf(site)}`);
    await run(500);
  }
}

const hostProblem: Problem = ({ cluster }) =>
  cluster.hosts.every((host) => !host.stands_still && host.member?.lease.mayStart() === null)
    ? null
    : 'a host has no lease';

const openJob: Problem = ({ state, acts }) => {
  const job = state
    .find('jobs', 'open')
    .find(({ ops }) => !/REPLICA_(SEND|RECEIVE)/.test(ops[0]!.input.OP_ID));
  if (job) return `job ${job.id} (${job.ops[0]!.input.OP_ID}) has not ended`;
  return acts.idle ? null : 'a request has no answer';
};

const disagreement: Problem = ({ state, peer }) => {
  for (const { instance, folder, role, epoch, handover, starting } of state.list('site_replicas')) {
    const theirs = peer.state.get('site_replicas', instance);
    if (
      theirs?.epoch !== epoch ||
      (role === 'primary') === (theirs.role === 'primary') ||
      handover ||
      starting
    )
      return `${folder} is ${role} in epoch ${epoch}, and at the other site ${theirs?.role} in epoch ${theirs?.epoch}`;
  }
  return null;
};

/**
 * Returns a message about the first unprotected instance, or null. The workload leaves no guest stopped, so
 * each must run at its primary site, and its copy at the other site (the standby) must hold a backup taken
 * since `since_s`.
 */
function unprotected({ oracle }: Pair, site: SimSite, since_s: number): string | null {
  const { state, store } = site.peer;
  for (const { instance, folder, error } of withRole(site, 'primary')) {
    if (oracle.sitesRunning(instance).join() !== site.name) return `${folder} does not run (${error})`;
    const standby = state.get('instances', instance);
    const content = standby && oracle.contentOf(site.peer.copyOf(standby).volumes);
    if (
      ![...store.points.values()].some((point) => point.content === content && timeOfId(point.id) >= since_s)
    )
      return `the standby of ${folder} has no new point (${error ?? state.get('site_replicas', instance)?.error})`;
  }
  return null;
}

async function releaseDiverged({ sites, oracle, knobs, run }: Pair): Promise<void> {
  for (const site of sites) {
    const diverged = withRole(site, 'diverged');
    if (diverged.length === 0) continue;
    // Sometimes wait before the operator gives up the diverged disks (`SITE_RELEASE`), so that the oracle
    // would notice if the new primary overwrote them too early.
    await run(knobs.pick([0, 30_000]));
    for (const { instance } of diverged) oracle.released(site.name, instance);
    await site.finish(op('SITE_RELEASE', { site_name: site.peer.name }));
  }
}

export async function awaitSingleGuests(pair: Pair): Promise<void> {
  const { oracle } = pair;
  await awaitNone(pair, 'O21', stop_ms, () =>
    [...oracle.forced].some((uuid) => oracle.sitesRunning(uuid).length > 1)
      ? 'a guest still runs at both sites'
      : null,
  );
}

/** Ends all faults, and waits until every host has a lease. */
export async function heal(pair: Pair): Promise<void> {
  const { sites, link } = pair;
  link.heal();
  for (const { acts, store } of sites) {
    acts.healAll();
    store.work_ms = 300;
  }
  await awaitNone(pair, 'O8', convergence_ms, hostProblem);
}

export async function recover(pair: Pair): Promise<void> {
  const { sites, oracle, time } = pair;
  await heal(pair);
  await awaitSingleGuests(pair);
  await awaitNone(pair, 'O8', convergence_ms, (site) => openJob(site) ?? disagreement(site));
  await releaseDiverged(pair);
  const since_s = begin_wall_s + time.now_ms / 1000;
  await awaitNone(pair, 'O8', convergence_ms, (site) => unprotected(pair, site, since_s));
  oracle.cold_site = null;
  for (const site of sites)
    for (const { instance } of withRole(site, 'primary'))
      oracle.agreed(site.copyOf(site.state.get('instances', instance)!));
}

/**
 * Waits until a single fault is a fair test: every node is fully back in service, and no job of the operator
 * is left.
 */
export function awaitCalm(pair: Pair): Promise<void> {
  return awaitNone(pair, 'O8', convergence_ms, (site) =>
    site.state.list('nodes').every(({ health }) => health === 'member')
      ? openJob(site)
      : 'a node has not returned',
  );
}
