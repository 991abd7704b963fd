/**
 * Lets two paired clusters (sites) agree on whether a replicated instance was removed or restored
 * (docs/internals/sites.md). The primary site numbers these events in the field `life`, and the other site
 * adopts the highest number that it sees. The epoch counts how often the primary site has changed. A recovery
 * point is a backup that the primary site has sent. The functions have no side effects.
 */

import type { Life, ReplicaReport, SiteReplica } from './replica.ts';

/**
 * The limit on the recovery points that are kept from before restores. Each may hold a full copy of the
 * disks, and the other site decides how often it restores.
 */
const max_kept_points = 10;

const serialOf = ({ life }: Pick<ReplicaReport, 'life'>): number => life?.serial ?? 0;

/**
 * Whether the primary site has reported the instance as removed. It does not count as removed if that site
 * merely has no record of it.
 */
export const isRemoved = ({ life }: Pick<ReplicaReport, 'life'>): boolean => life?.removed === true;

export function withNextLife(replica: SiteReplica, removed: boolean, after = serialOf(replica)): SiteReplica {
  return { ...replica, life: { serial: after + 1, removed } };
}

/**
 * Returns the record of a standby or diverged instance, updated with the `life` that the primary site of the
 * same epoch has reported. After a restore, the last recovery point from before it is marked to be kept.
 */
export function followLife(before: SiteReplica, life: Life | undefined): SiteReplica {
  if (life === undefined || life.serial <= serialOf(before)) return before;
  const { removed_s: _counted, ...replica } = before;
  if (life.removed || replica.role !== 'standby') return { ...replica, life };
  const { points, incoming, before_restores = [] } = replica;
  const ids = new Set([
    ...before_restores.filter((kept) => points.some(({ id }) => id === kept)),
    // Keep the newest stored point as well as the incoming one, because the incoming point may still be
    // rejected.
    ...[...points.slice(-1), ...(incoming?.complete ? [incoming] : [])].map(({ id }) => id),
  ]);
  return { ...replica, life, before_restores: [...ids].slice(-max_kept_points) };
}

/**
 * Updates the record's `life` from the other site's report. Call it after the report has been applied to the
 * role and the epoch.
 */
export function lifeAfter(replica: SiteReplica, report: ReplicaReport): SiteReplica {
  if (report.epoch !== replica.epoch || (report.role === 'primary') === (replica.role === 'primary'))
    return replica;
  if (replica.role !== 'primary') return followLife(replica, report.life);
  // If this primary has lost the end of its Raft log, the other site may know a newer `life` than it does.
  // The primary overrides that with a higher number.
  const [own, theirs] = [serialOf(replica), serialOf(report)];
  const is_behind = theirs > own || (theirs === own && isRemoved(report) !== isRemoved(replica));
  return is_behind ? withNextLife(replica, isRemoved(replica), theirs) : replica;
}

/** Whether the other site knows of this site's last promotion, removal or restore. */
export function isAcknowledged(replica: SiteReplica): boolean {
  const { peer, epoch } = replica;
  return peer?.epoch === epoch && peer.role !== 'primary' && serialOf(peer) === serialOf(replica);
}

/** Returns a report without `life`, as a cluster below feature level 5 stores it. */
export const withoutLife = ({ life: _life, ...report }: ReplicaReport): ReplicaReport => report;
