/**
 * Pure functions that choose the next step for this host's replica of a DRBD disk (docs/internals/drbd.md).
 *
 * The owner is the node on which the instance runs, and the peer is the other replica. DRBD freezes writes
 * when a primary loses its peer. Writes may resume only after a `mirror-alone` entry in the Raft log has
 * marked the secondary replica as out of sync, so that the instance cannot fail over to it. The `record-`
 * steps propose Raft log entries: `record-alone` marks the secondary replica as out of sync, `record-in-sync`
 * marks it as in sync again, and `record-failed` marks the owner's volume as failed. Each entry names the
 * epochs (change counters of the owner and of the disk) that it was based on, and is refused if they have
 * changed.
 */

import type { ReplicaLink, ReplicationStatus } from '../../../drivers/storage/replication.ts';
import type { DiskUse } from '../../../drivers/storage/types.ts';

export type LinkOptions = Pick<ReplicaLink, 'two_primaries' | 'discard_local' | 'discard_peer'>;

/** What the applied Raft log says about this replica. */
export interface ReplicaRecord {
  /** This node's role for the instance. `target` is the destination of its recorded migration. */
  readonly part: 'owner' | 'target' | 'secondary';
  readonly migrating: boolean;
  readonly in_sync: boolean;
  /** The state of the other replica, or `none` if the disk has no other replica. */
  readonly peer: 'in-sync' | 'out-of-sync' | 'none';
  /** The owner's replica is recorded as failed. */
  readonly owner_failed: boolean;
  /**
   * `cluster recover` ran while the owner's replica was failed, so an administrator must choose one of the
   * replicas.
   */
  readonly contested?: boolean;
  /** The Raft log would refuse `mirror-alone`, for example because another disk has failed. */
  readonly refuses_alone?: boolean;
}

export interface ReplicaView {
  /**
   * The record must be read before `status`. A Raft log entry that is based on an outdated status then has an
   * outdated epoch too, and is refused.
   */
  readonly record: ReplicaRecord;
  readonly status: ReplicationStatus | null;
  /** The last attempt to bring the device up found no volume, and no job has removed it. */
  readonly is_missing: boolean;
  /** True if this node has a valid lease from the leader, which guarantees that `record` is recent. */
  readonly is_current: boolean;
  /** The device has the disk's current size and parameters. */
  readonly configured: boolean;
  /**
   * True if any existing connection is known to lead to the replica that the Raft log names, and not to an
   * earlier replica that was replaced.
   */
  readonly knows_peer: boolean;
  /**
   * Whether `record-in-sync` is allowed. That requires that the disk is recorded in the Raft log, and that
   * DRBD is not about to receive an earlier permission to write without the peer.
   */
  readonly may_record_sync: boolean;
  /** The options that DRBD was last given; null if they are unknown. */
  readonly link: LinkOptions | null;
  /**
   * True if the other replica's host is about to be switched off, or if the cluster is about to lose its
   * quorum.
   */
  readonly peer_leaves?: boolean;
  /** `leave-peer` has turned fencing off, and `up` has not turned it on again. */
  readonly is_fencing_off: boolean;
  /** The use for which a job step is waiting to activate the disk, or null if no step is waiting. */
  readonly wanted: DiskUse | null;
}

export type Step =
  | { readonly kind: 'connect'; readonly link: LinkOptions }
  | { readonly kind: 'wait'; readonly reason: string }
  | {
      readonly kind:
        | 'up'
        | 'reattach'
        | 'disconnect'
        | 'initialize'
        | 'promote'
        | 'demote'
        /** Kills the guest of a former owner, and lets its frozen writes end so that it can exit. */
        | 'abandon-writes'
        | 'record-alone'
        /** Commits a new `mirror-alone` entry, and then resumes the frozen writes. */
        | 'resume-alone'
        /**
         * Commits a new `mirror-alone` entry, turns fencing off, and disconnects without freezing the writes.
         * The owner does this whenever it knows that the connection is about to end.
         */
        | 'leave-peer'
        | 'record-in-sync'
        | 'record-failed'
        /** Nothing is to be done, and the disk can be used as wanted. */
        | 'done';
    };

const wait = (reason: string): Step => ({ kind: 'wait', reason });

export function isConnected({ connection }: ReplicationStatus): boolean {
  return connection !== 'standalone' && connection !== 'connecting';
}

/** Whether the step makes this node drop its connection to the owner. */
export function dropsConnection({ kind }: Step, { part }: ReplicaRecord): boolean {
  return part !== 'owner' && (kind === 'disconnect' || kind === 'reattach');
}

export function decide(view: ReplicaView): Step {
  const { record, status } = view;
  const owns = record.part === 'owner';
  // Failures are reported even without a lease. If the record is outdated, so are its epochs, and the entry
  // is refused.
  const urgent = status && (owns ? reportLoss(record, status) : reportFailedVolume(record, status));
  if (urgent !== null) return urgent;
  if (!view.is_current) return wait('this node has no lease');
  if (status === null) {
    const is_unreported_failure =
      owns && view.is_missing && record.peer === 'in-sync' && !record.owner_failed;
    return { kind: is_unreported_failure ? 'record-failed' : 'up' };
  }
  const may_leave = owns && status.role === 'primary' && !record.owner_failed && !record.refuses_alone;
  if (view.peer_leaves && may_leave && !record.migrating)
    return status.connection === 'standalone' ? useStep(view, status) : { kind: 'leave-peer' };
  if (may_leave && isAboutToEnd(view, status)) return { kind: 'leave-peer' };
  return (
    (owns ? null : stepDown(record, status)) ??
    repairDevice(view, status) ??
    (keepsOldAddresses(view, status) ? useStep(view, status) : null) ??
    (owns ? ownerStep(view, status) : null) ??
    linkStep(view, status) ??
    useStep(view, status)
  );
}

/**
 * Whether one side is going to drop the connection, because the peer was replaced, has another address, or
 * must attach its volume again. A pending attempt to connect counts, because it can succeed at any moment.
 */
function isAboutToEnd(
  { record, knows_peer, is_fencing_off }: ReplicaView,
  status: ReplicationStatus,
): boolean {
  if (status.connection === 'standalone') return false;
  return !knows_peer || record.peer === 'none' || (status.peer_data === 'detached' && !is_fencing_off);
}

/**
 * Whether both sides keep a connection although an address has changed. The guest cannot continue without
 * it, for example because a volume of the owner has failed, so the change waits until the guest has moved.
 */
function keepsOldAddresses({ record, knows_peer }: ReplicaView, status: ReplicationStatus): boolean {
  const are_in_sync = record.in_sync && record.peer === 'in-sync';
  return !knows_peer && are_in_sync && record.refuses_alone === true && isConnected(status);
}

/**
 * Fencing stays off until the peer has caught up, because a failing volume can end many connections before
 * that, and the Raft log already allows writing without it.
 */
function needsFencing(record: ReplicaRecord, status: ReplicationStatus): boolean {
  const writes_alone = record.part === 'owner' && status.role === 'primary' && record.peer !== 'in-sync';
  return !writes_alone || status.peer_data === 'up-to-date';
}

/**
 * Returns the step with which the owner records the loss of either replica, or null. DRBD freezes writes only
 * if it loses a peer that was up to date, so the other ways to lose a peer are checked here too.
 */
function reportLoss(record: ReplicaRecord, status: ReplicationStatus): Step | null {
  const peer_in_sync = record.peer === 'in-sync';
  if (status.data === 'detached')
    return peer_in_sync && !record.owner_failed ? { kind: 'record-failed' } : null;
  // The owner's volume has failed, so only the peer has all writes. It must stay marked as in sync for the
  // failover.
  if (record.owner_failed && peer_in_sync && !status.frozen) return null;
  if (status.frozen && !isConnected(status)) return { kind: 'resume-alone' };
  const is_lost = isConnected(status)
    ? status.peer_data === 'detached' || status.peer_data === 'inconsistent'
    : status.role === 'primary';
  return peer_in_sync && is_lost ? { kind: 'record-alone' } : null;
}

/**
 * Reports a failed volume from the secondary's side. The owner reports it too, but may go down first. The
 * guest could then restart from the failed volume, which lacks the writes made since the failure.
 */
function reportFailedVolume(record: ReplicaRecord, status: ReplicationStatus): Step | null {
  if (!record.in_sync || record.owner_failed) return null;
  if (status.data === 'detached') return { kind: 'record-alone' };
  return status.peer_data === 'detached' ? { kind: 'record-failed' } : null;
}

function stepDown(record: ReplicaRecord, status: ReplicationStatus): Step | null {
  if (status.role !== 'primary' || (record.part === 'target' && record.in_sync)) return null;
  if (record.in_sync || isConnected(status)) return { kind: 'demote' };
  // This node is a former owner. If it connected, DRBD would send its frozen writes to the new owner.
  if (status.connection !== 'standalone') return { kind: 'disconnect' };
  return { kind: status.frozen ? 'abandon-writes' : 'demote' };
}

function repairDevice(
  { record, configured, is_fencing_off }: ReplicaView,
  status: ReplicationStatus,
): Step | null {
  if (status.data !== 'detached')
    return !configured || (is_fencing_off && needsFencing(record, status)) ? { kind: 'up' } : null;
  if (status.role === 'primary') return null;
  // The volume has missed writes, but would look complete once attached. The Raft log must mark it out of
  // sync first.
  if (record.in_sync && record.peer === 'in-sync') return wait('the local volume has failed');
  return { kind: 'reattach' };
}

function ownerStep(
  { record, knows_peer, may_record_sync, link, wanted }: ReplicaView,
  status: ReplicationStatus,
): Step | null {
  if (status.connection !== 'standalone' && !knows_peer) return { kind: 'disconnect' };
  if (isConnected(status)) {
    if (status.data === 'inconsistent' && status.peer_data === 'inconsistent') return { kind: 'initialize' };
    const is_equal = status.connection === 'connected' && status.peer_data === 'up-to-date';
    const is_rival = status.peer_role === 'primary' && !record.migrating;
    if (is_equal && record.peer === 'out-of-sync' && may_record_sync && !is_rival)
      return { kind: 'record-in-sync' };
    // Both sides want to be primary. A former owner that is cut off from the cluster does not know that it
    // must become secondary, so the new owner disconnects from it.
    const is_blocked = wanted === 'exclusive' && is_rival;
    return is_blocked && (status.role === 'secondary' || record.peer !== 'in-sync')
      ? { kind: 'disconnect' }
      : null;
  }
  // If this host crashed as the primary, DRBD resyncs the peer on connecting. The peer is unusable until that
  // ends, so it is marked as out of sync first.
  if (status.data === 'consistent' && record.peer === 'in-sync' && !record.owner_failed)
    return { kind: 'record-alone' };
  // Promoting first keeps a former owner, which may still be primary, from connecting in between.
  const may_promote = status.connection === 'standalone' || link?.two_primaries === false;
  const is_whole = status.data === 'up-to-date' || status.data === 'consistent';
  const promotes_first = record.peer !== 'in-sync' && is_whole && may_promote;
  return wanted !== null && status.role === 'secondary' && promotes_first ? { kind: 'promote' } : null;
}

function linkStep({ record, link, knows_peer }: ReplicaView, status: ReplicationStatus): Step | null {
  if (status.connection !== 'standalone' && (record.peer === 'none' || !knows_peer))
    return { kind: 'disconnect' };
  if (record.peer === 'none') return null;
  const connected = isConnected(status);
  // A new connection would overwrite the replica that may be the only good one.
  if (record.contested && !connected)
    return status.connection === 'standalone' ? null : { kind: 'disconnect' };
  const wanted: LinkOptions = {
    // DRBD refuses to drop the option while both sides are primary.
    two_primaries: record.migrating || (status.role === 'primary' && status.peer_role === 'primary'),
    discard_local: !connected && !record.in_sync,
    discard_peer: !connected && record.peer === 'out-of-sync',
  };
  const is_set =
    status.connection !== 'standalone' &&
    link?.two_primaries === wanted.two_primaries &&
    link.discard_local === wanted.discard_local &&
    link.discard_peer === wanted.discard_peer;
  return is_set ? null : { kind: 'connect', link: wanted };
}

function useStep({ record, wanted }: ReplicaView, status: ReplicationStatus): Step {
  if (wanted === null) return { kind: 'done' };
  if (record.part !== (wanted === 'migration' ? 'target' : 'owner'))
    return wait('another node is its primary node');
  if (wanted === 'migration') {
    const is_equal =
      status.connection === 'connected' && status.data === 'up-to-date' && status.peer_data === 'up-to-date';
    if (!is_equal || !record.in_sync) return wait('its replicas are not connected and in sync');
  }
  if (status.role === 'primary') return status.frozen ? wait('its writes are frozen') : { kind: 'done' };
  if (status.data === 'up-to-date' || status.data === 'consistent') return { kind: 'promote' };
  return wait(
    `the local replica is ${status.data}${isConnected(status) ? '' : ' and not connected to the other one'}`,
  );
}
