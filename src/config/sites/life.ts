/**
 * How both sites learn that a replicated instance was removed or restored (docs/internals/sites.md). Pure.
 */

import type { Life, ReplicaReport, SiteReplica } from './replica.ts';

/** Each of them may hold a full copy of the disks, and the other site decides how often it restores. */
const max_kept_points = 10;

const serialOf = ({ life }: Pick<ReplicaReport, 'life'>): number => life?.serial ?? 0;

/** Whether the primary site has removed the instance. A site that merely has no record of it has not. */
export const isRemoved = ({ life }: Pick<ReplicaReport, 'life'>): boolean => life?.removed === true;

export function withNextLife(replica: SiteReplica, removed: boolean, after = serialOf(replica)): SiteReplica {
  return { ...replica, life: { serial: after + 1, removed } };
}

/** The record of a standby or diverged instance, after the primary of its epoch has reported this. */
export function followLife(before: SiteReplica, life: Life | undefined): SiteReplica {
  if (life === undefined || life.serial <= serialOf(before)) return before;
  const { removed_s: _counted, ...replica } = before;
  if (life.removed || replica.role !== 'standby') return { ...replica, life };
  const { points, incoming, before_restores = [] } = replica;
  const ids = new Set([
    ...before_restores.filter((kept) => points.some(({ id }) => id === kept)),
    // The incoming point may yet be rejected.
    ...[...points.slice(-1), ...(incoming?.complete ? [incoming] : [])].map(({ id }) => id),
  ]);
  return { ...replica, life, before_restores: [...ids].slice(-max_kept_points) };
}

/** Call it when the report has had its effect on the role and the epoch. */
export function lifeAfter(replica: SiteReplica, report: ReplicaReport): SiteReplica {
  if (report.epoch !== replica.epoch || (report.role === 'primary') === (replica.role === 'primary'))
    return replica;
  if (replica.role !== 'primary') return followLife(replica, report.life);
  // A primary that has lost the end of its log must overrule what it has reported before.
  const [own, theirs] = [serialOf(replica), serialOf(report)];
  const is_behind = theirs > own || (theirs === own && isRemoved(report) !== isRemoved(replica));
  return is_behind ? withNextLife(replica, isRemoved(replica), theirs) : replica;
}

/** Whether the other site knows of this site's last promotion, removal or restore. */
export function isAcknowledged(replica: SiteReplica): boolean {
  const { peer, epoch } = replica;
  return peer?.epoch === epoch && peer.role !== 'primary' && serialOf(peer) === serialOf(replica);
}

/** A report as a cluster below feature level 5 records it. */
export const withoutLife = ({ life: _life, ...report }: ReplicaReport): ReplicaReport => report;
