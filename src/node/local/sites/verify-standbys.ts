/**
 * Compares the disks of this cluster's standbys with their checksums before the paired cluster (the other
 * site) moves its guests over to them, which is called a switch. A standby is the stopped copy of an instance
 * that runs at the other site.
 */

import type { StateView } from '../../../config/api.ts';
import { meta_key } from '../../../config/keys.ts';
import {
  comparisonOf,
  damageText,
  isComparable,
  lacksComparison,
  mayCompare,
} from '../../../config/sites/comparison.ts';
import { problemOf } from '../../../ops/engine/child-jobs.ts';
import { transferSlots } from '../../../ops/opcodes/site/chosen.ts';
import { verifyOp } from '../../../ops/opcodes/site/verify/replica-verify.ts';
import type { StandbyChecks } from '../../../ops/types.ts';
import { comparedBy } from './leader/comparisons.ts';
import type { SiteHandler } from './types.ts';

const standbysAmong = (state: StateView, site: string, uuids: readonly string[]): string[] =>
  [...new Set(uuids)].filter(
    (uuid) => state.get('site_replicas', uuid)?.site === site && isComparable(state, uuid),
  );

function findingsOf(state: StateView, standbys: readonly string[], since: number): StandbyChecks['findings'] {
  const failed = state
    .list('jobs')
    .filter(({ id, status }) => id >= since && (status === 'error' || status === 'canceled'));
  const jobs = new Map(failed.map((job) => [comparedBy(job), job.id]));
  return standbys.flatMap((instance) => {
    const { damage } = comparisonOf(state.get('site_replicas', instance));
    const job = lacksComparison(state, instance, since) ? jobs.get(instance) : undefined;
    const text = job ? `job ${job} there: ${problemOf({ state }, job)}` : damage && damageText(damage);
    return text ? { instance, text: text.slice(0, 1_000), failed: job !== undefined } : [];
  });
}

/** Each call submits the next comparison jobs, so the work ends when the other site stops calling. */
export const verifyStandbys: SiteHandler<'verify'> = async ({ state, env, propose }, site, asked) => {
  if (!mayCompare(state)) return null;
  const { next_job } = state.get('meta', meta_key)!;
  const since = asked.since ?? next_job;
  if (since > next_job) throw new Error('it has not begun that comparison');
  const standbys = standbysAmong(state, site.name, asked.instances);
  const findings = findingsOf(state, standbys, since);
  // After a failure, no more comparisons are started, because one failure aborts the switch.
  const left = findings.some(({ failed }) => failed)
    ? []
    : standbys.filter((uuid) => lacksComparison(state, uuid, since));
  const running = state.find('jobs', 'open').flatMap((job) => comparedBy(job) ?? []);
  const reason = [['skein:replication', `site ${site.name} is preparing a switch`, 0] as const];
  const jobs = left
    .filter((uuid) => !running.includes(uuid))
    .slice(0, Math.max(0, transferSlots(state) - running.length))
    .map((uuid) => ({ ops: [verifyOp(site.name, uuid, since)], priority: 0, depends: [], reason }));
  // The request ID contains the next job ID, so that concurrent calls that see the same state submit the jobs
  // only once.
  if (jobs.length > 0)
    await propose({
      type: 'job-submit',
      time: env.wall_s(),
      request_id: `verify-standbys-${next_job}`,
      jobs,
    });
  return { since, pending: left.length, findings };
};

/**
 * Wraps a handler so that it also marks the standbys for a comparison before a switch. This is needed for
 * callers with an earlier release, which never call `verify`. Their check for obstacles is the only sign that
 * a switch will follow.
 */
export function expectingSwitch<C extends 'check' | 'obstacles'>(answer: SiteHandler<C>): SiteHandler<C> {
  return async (world, site, asked) => {
    const { state, env } = world;
    const uuids = asked.verifies || !mayCompare(state) ? [] : asked.instances.map(({ instance }) => instance);
    const instances = standbysAmong(state, site.name, uuids).filter(
      (uuid) => !comparisonOf(state.get('site_replicas', uuid)).before_switch,
    );
    if (instances.length > 0)
      await world.propose({ type: 'replicas-expect-switch', time: env.wall_s(), instances, expected: true });
    return answer(world, site, asked);
  };
}
