/**
 * Answers questions about standbys, the stopped copies of instances from another cluster (site): whether they
 * have work pending, whether they may run, and which of their recovery points (received backups) have
 * expired. The functions have no side effects.
 */

import type { Instance } from '../model.ts';
import type { TableReader } from '../store/table-reader.ts';
import { isRemoved } from './life.ts';
import type { RecoveryPoint, SiteReplica } from './replica.ts';

type Reader = Pick<TableReader, 'get'>;

/**
 * Whether the opcode OP_REPLICA_RECEIVE, which stores, applies and prunes a standby's recovery points, has
 * work to do.
 */
export function needsReceive(state: Reader, replica: SiteReplica): boolean {
  if (replica.role !== 'standby' || replica.handover !== null) return false;
  if (replica.incoming?.complete || replica.seed === 'wanted') return true;
  if (secondsToExpiry(state, replica) === 0) return true;
  const newest = replica.points.at(-1);
  // If the administrator has removed the standby, it is only re-created for a new recovery point or to
  // complete a planned move of the guest to this site.
  const is_wanted =
    state.get('instances', replica.instance) !== undefined ||
    (replica.absent !== undefined && Boolean(replica.peer?.handover));
  return is_wanted && newest !== undefined && replica.seed === undefined && replica.applied !== newest.id;
}

/** Why the instance may not run here, and what to do about it. Null if it may run. */
export function inactiveReason(
  state: Reader,
  { uuid, name }: Pick<Instance, 'uuid' | 'name'>,
): string | null {
  const replica = state.get('site_replicas', uuid);
  if (replica === undefined || replica.role === 'primary') return null;
  const { site } = replica;
  if (isRemoved(replica))
    return `instance ${name} was removed at its primary site ${site}; to use this copy, run skein site promote ${site} ${name}`;
  return replica.role === 'standby'
    ? `instance ${name} is a standby for site ${site}; to use it here, run skein site switch at that site, or after a disaster skein site promote ${site} ${name}`
    : `instance ${name} has diverged, because site ${site} has promoted it or it was restored here; clone, export or back up what you need of its disks, and then run skein site release ${site} ${name}`;
}

export const isStandby = (state: Reader, uuid: string): boolean =>
  state.get('site_replicas', uuid)?.role === 'standby';

/**
 * A longer gap than this between two recovery points is treated as a jump of the clock, unless the schedule
 * explains it.
 */
const max_gap_s = 2 * 86_400;

/**
 * Returns the age of each recovery point in seconds, as the sum of the gaps between the points since then. A
 * jump of the clock in either direction counts as one interval of the schedule. It therefore neither makes
 * points expire early nor keeps them until a date in the future.
 */
export function pointAges({ points, schedule }: SiteReplica, now_s: number): readonly number[] {
  const every_s = schedule?.every_s ?? 0;
  const ages: number[] = [];
  let [age_s, later_s] = [0, now_s];
  for (const { time } of points.toReversed()) {
    const is_jump = Math.abs(later_s - time) > Math.max(max_gap_s, 2 * every_s);
    const usual_s = ages.length === 0 ? 0 : every_s;
    age_s += is_jump ? usual_s : later_s - time;
    later_s = time;
    ages.push(age_s);
  }
  return ages.reverse();
}

const lastGoodPoint = (points: readonly RecoveryPoint[]): string | undefined =>
  points.findLast(({ doubt }) => doubt === undefined)?.id;

export function expiredPoints(replica: SiteReplica, now_s: number): readonly RecoveryPoint[] {
  const { points, applied, loading, before_restores = [] } = replica;
  if (isRemoved(replica)) return [];
  const ages = pointAges(replica, now_s);
  const in_use = [applied, loading?.from, loading?.to, lastGoodPoint(points), ...before_restores];
  return points.filter(
    ({ id, time, keep, keep_until }, at) =>
      keep_until - time <= ages[at]! && points.length - 1 - at >= keep && !in_use.includes(id),
  );
}

/** The points that may expire once the primary site has removed the instance. */
export function olderPoints({ points, applied, loading }: SiteReplica): readonly RecoveryPoint[] {
  const needed = [applied, loading?.from, loading?.to, lastGoodPoint(points)];
  return points.slice(0, -1).filter(({ id }) => !needed.includes(id));
}

/**
 * Returns the seconds until the older recovery points of a removed instance expire, or null if none of them
 * will.
 */
export function secondsToExpiry(state: Reader, replica: SiteReplica): number | null {
  if (replica.role !== 'standby' || !isRemoved(replica) || olderPoints(replica).length === 0) return null;
  const { keep_removed_s = null, min_keep_s = 0 } = state.get('sites', replica.site) ?? {};
  if (keep_removed_s === null) return null;
  return Math.max(0, Math.max(keep_removed_s, min_keep_s) - (replica.removed_s ?? 0));
}

export const isRehearsalCopy = ({ rehearsal }: Pick<Instance, 'rehearsal'>): boolean =>
  rehearsal !== undefined;
