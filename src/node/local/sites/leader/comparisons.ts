/**
 * Decides when the disks of standby instances are compared with their expected checksums in the background,
 * and when a comparison must be canceled. A standby is the stopped copy of an instance of a paired cluster.
 * It takes over in a promotion (unplanned) or a handover (planned). This file does no I/O.
 */

import type { StateView } from '../../../../config/api.ts';
import type { Job } from '../../../../config/model.ts';
import { comparisonOf, isComparable, isDamaged, mayCompare } from '../../../../config/sites/comparison.ts';
import type { SiteReplica } from '../../../../config/sites/replica.ts';
import { isHostDown } from '../../../../ops/opcodes/site/standby/relocate.ts';

const interval_s = 7 * 86_400;
const retry_s = 3_600;

function subjectOf({ ops: [op] }: Job, id: string): string | undefined {
  return op!.input.OP_ID === id ? String(op!.input['instance_uuid']) : undefined;
}

/** The UUID of the standby, if the job is a comparison. */
export const comparedBy = (job: Job): string | undefined => subjectOf(job, 'OP_REPLICA_VERIFY');

/**
 * Returns whether a standby's comparison is due. A time far in the future counts as old, so that a clock that
 * was once wrong cannot stop the comparisons.
 */
function isDue(state: StateView, replica: SiteReplica, wall_s: number): boolean {
  if (!isComparable(state, replica.instance) || replica.applied === null || replica.incoming?.complete)
    return false;
  const { owner, ctime } = state.get('instances', replica.instance)!;
  const { pass, finished, failure } = comparisonOf(replica);
  if (isHostDown(state, owner.node)) return false;
  if (failure) return Math.abs(wall_s - failure.time) >= retry_s;
  return pass !== null || Math.abs(wall_s - (finished?.time ?? ctime)) >= interval_s;
}

/**
 * Returns the standbys whose comparison is due, those that have waited longest first. None is due while
 * another comparison or a promotion is running.
 */
export function dueComparisons(state: StateView, wall_s: number): readonly SiteReplica[] {
  const is_busy = state
    .find('jobs', 'open')
    .some((job) => comparedBy(job) ?? subjectOf(job, 'OP_REPLICA_PROMOTE'));
  if (is_busy || !mayCompare(state)) return [];
  const lastJob = (replica: SiteReplica): number => comparisonOf(replica).finished?.job ?? 0;
  return state
    .list('site_replicas')
    .filter((replica) => isDue(state, replica, wall_s))
    .sort((a, b) => lastJob(a) - lastJob(b));
}

/**
 * Returns the IDs of the comparison jobs that delay a promotion or a handover. A job that repairs a damaged
 * standby is not included, because a promotion would only start the repair again.
 */
export function comparisonsInTheWay(state: StateView): readonly number[] {
  const open = state.find('jobs', 'open');
  const promoted = new Set(open.map((job) => subjectOf(job, 'OP_REPLICA_PROMOTE')));
  function isInTheWay(job: Job): boolean {
    const replica = state.get('site_replicas', comparedBy(job) ?? subjectOf(job, 'OP_REPLICA_RECEIVE') ?? '');
    if (replica === undefined || job.cancel_requested || isDamaged(replica)) return false;
    const compares_unasked = comparisonOf(replica).before_switch && replica.applied === replica.incoming?.id;
    if (comparedBy(job) === undefined && !compares_unasked) return false;
    return replica.role !== 'standby' || promoted.has(replica.instance);
  }
  return open.filter(isInTheWay).map(({ id }) => id);
}
