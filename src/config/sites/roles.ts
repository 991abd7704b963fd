/**
 * The state machine for the role of an instance that is replicated between two clusters, or sites
 * (docs/internals/sites.md). Only the `primary` may run. A `standby` is a stopped copy, written from backups
 * that are called recovery points. A `diverged` instance is a former primary with writes that the other site
 * may lack. The epoch rises whenever the primary site changes. The functions have no side effects.
 */

import { isRemoved, lifeAfter } from './life.ts';
import type { ReplicaReport, SiteReplica } from './replica.ts';

const withoutOwnLife = ({ life: _life, removed_s: _counted, ...rest }: SiteReplica): SiteReplica => rest;

/**
 * Moves the record to another epoch and drops `life`, which records the last removal or restore of the
 * instance. A removal only applies to the epoch in which it happened, so a change of the primary site
 * overrides it.
 */
function inEpoch(replica: SiteReplica, epoch: number): SiteReplica {
  return epoch === replica.epoch ? replica : { ...withoutOwnLife(replica), epoch };
}

/** Returns the record in a new role and epoch. Everything that was in progress in the old role is cleared. */
export function inRole(replica: SiteReplica, role: SiteReplica['role'], epoch: number): SiteReplica {
  return {
    ...inEpoch(replica, epoch),
    role,
    handover: null,
    switch_job: null,
    starting: false,
    applied: null,
    incoming: null,
    sent: null,
    delivered: null,
    error: null,
  };
}

export function handedOver(replica: SiteReplica, point: string, start: boolean): SiteReplica {
  return { ...inRole(replica, 'standby', replica.epoch + 1), handover: { point, start }, was_running: start };
}

export function promoted(replica: SiteReplica, start: boolean, epoch = replica.epoch + 1): SiteReplica {
  return { ...inRole(replica, 'primary', epoch), promoted_from: replica.applied, starting: start };
}

export const released = (replica: SiteReplica): SiteReplica => inRole(replica, 'standby', replica.epoch);

/** Whether the disks are still as this site's own guest left them. */
export const hasOwnDisks = ({ role, seed }: SiteReplica): boolean =>
  role === 'diverged' || seed !== undefined;

/**
 * Returns the latest epoch in which the reporting site is known to have been primary, or 0 if the report does
 * not show that.
 */
function primaryEpoch({ role, epoch, handover }: ReplicaReport): number {
  if (role === 'primary') return epoch;
  return handover === null ? 0 : epoch - 1;
}

function adopting(replica: SiteReplica, epoch: number): SiteReplica {
  if (epoch <= replica.epoch) return replica;
  return replica.role === 'primary' ? { ...replica, epoch } : inEpoch(replica, epoch);
}

function primaryAfter(replica: SiteReplica, report: ReplicaReport): SiteReplica {
  const theirs = primaryEpoch(report);
  if (theirs > replica.epoch) return inRole(replica, 'diverged', theirs);
  // Both sites are primary in the same epoch. An administrator resolves that conflict by removing one of the
  // two instances, and its site then becomes the standby.
  if (theirs === replica.epoch && replica.absent && !isRemoved(report))
    return inRole(withoutOwnLife(replica), 'standby', theirs);
  // A primary can only have a lower epoch than its own standby if it has lost its record or the end of its
  // Raft log. It then adopts the standby's epoch.
  return theirs === 0 ? adopting(replica, report.epoch) : replica;
}

function handoverAfter(replica: SiteReplica, point: string, report: ReplicaReport): SiteReplica {
  const theirs = primaryEpoch(report);
  if (theirs < replica.epoch) return replica;
  return inRole(replica, report.promoted_from === point ? 'standby' : 'diverged', theirs);
}

function standbyAfter(replica: SiteReplica, report: ReplicaReport): SiteReplica {
  const { role, handover, epoch } = report;
  if (role === 'standby' && handover?.point === replica.applied && epoch > replica.epoch)
    return promoted(replica, handover.start, epoch);
  return adopting(replica, primaryEpoch(report));
}

/**
 * Marks the delivered recovery point as confirmed if the other site has applied it.
 * @param applied The recovery point that the disks of the other site's standby contain.
 */
export function confirmDelivery(replica: SiteReplica, applied: string | null): SiteReplica {
  const { delivered } = replica;
  return delivered?.id === applied ? { ...replica, sent: delivered, delivered: null } : replica;
}

function roleAfter(replica: SiteReplica, report: ReplicaReport): SiteReplica {
  if (replica.role === 'primary') return primaryAfter(replica, report);
  if (replica.role === 'diverged') return adopting(replica, primaryEpoch(report));
  if (replica.handover !== null) return handoverAfter(replica, replica.handover.point, report);
  return standbyAfter(replica, report);
}

/**
 * Returns the record after applying a report of the other site. A report that is repeated or arrives late
 * does not change the role.
 */
export function observed(before: SiteReplica, report: ReplicaReport): SiteReplica {
  if (report.epoch < (before.peer?.epoch ?? 0)) return before;
  const replica = roleAfter(confirmDelivery({ ...before, peer: report }, report.applied), report);
  // A removed instance has no disks that could diverge.
  return lifeAfter(replica.role === 'diverged' && replica.absent ? released(replica) : replica, report);
}
