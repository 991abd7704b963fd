/**
 * A pure function that decides the next step of a mirrored disk's primary node (docs/internals/mirror.md).
 * The Raft log says which replicas are in sync. It also gives the disk an epoch, which rises at least
 * whenever a replica goes out of sync. The hypervisor's mirror job knows which blocks differ. The gate is the
 * process that relays the guest's writes to the secondary. To "release" the gate for an epoch lets writes
 * complete without the secondary. Switching the gate to relaying withdraws that epoch's release permanently.
 *
 * The gate is released only in an epoch in which the primary replica alone is in sync, and whose release was
 * never withdrawn. The secondary is proposed as in sync only after the epoch's release was withdrawn, and
 * only on a report that the hypervisor made after that. Otherwise a replica that is recorded as in sync could
 * lack acknowledged writes.
 */
import type { MirrorJob, MirrorStatus } from '../../../drivers/mirror/types.ts';

/**
 * How long a write waits for the secondary replica before the primary proposes to continue without it. With
 * `needs_second`, the write keeps waiting. This is also the timeout for connecting the secondary after a
 * migration.
 */
export const mirror_patience_ms = 2_000;

export interface MirrorView {
  /** The disk's epoch in the state that this node has applied. */
  readonly epoch: number;
  /** Whether the Raft log says that both replicas are in sync. */
  readonly in_sync: boolean;
  /** Whether the disk has a secondary replica, in sync or not. */
  readonly has_second: boolean;
  /** The gate's status for the disk, or null if the gate has not been told of the disk. */
  readonly gate: Extract<MirrorStatus, { role: 'primary' }> | null;
  /** The highest epoch whose release was withdrawn here. */
  readonly withdrawn: number;
  /** Whether the secondary node has agreed to accept writes in this epoch, and the gate has its address. */
  readonly follows: boolean;
  /**
   * Whether the mirror job's record of differing blocks is about the present secondary replica, and not a
   * former one.
   */
  readonly same_pair: boolean;
  /** Whether this disk may resync now. The number of concurrent resyncs on a host is limited. */
  readonly may_copy: boolean;
  /** Whether the primary replica has returned an I/O error that the Raft log does not record yet. */
  readonly newly_failed: boolean;
  /**
   * Whether a primary replica of this instance has failed while its secondary is in sync on a node that is
   * not offline. The instance's secondaries may then not be marked out of sync.
   */
  readonly needs_second: boolean;
  /** Whether the secondary replica may be the only good one, so that a resync must not overwrite it. */
  readonly is_protected?: boolean;
  /** Whether the secondary's host is about to be switched off, or the cluster is about to lose its quorum. */
  readonly secondary_leaves?: boolean;
  /**
   * The state of the mirror job. It is `unknown` if the hypervisor has not answered, or may be unable to. It
   * is `none` if there is no job.
   */
  readonly job: MirrorJob['state'] | 'unknown';
  /**
   * This is set if the disk is larger than the guest knows. It is `waiting` while the new space is being
   * zeroed or the job is being replaced, and `overdue` if the guest must no longer wait for the secondary to
   * catch up.
   */
  readonly growth?: 'waiting' | 'ready' | 'overdue' | undefined;
}

/**
 * The next step, or null if there is nothing to do.
 *
 * - `lead` tells the gate the current epoch.
 * - `release` and `relay` put the gate into that mode.
 * - `renew` creates a new mirror job, which has the whole disk to copy.
 * - `grow` replaces a job that has nothing left to copy with one for the disk's new size.
 * - `ask` asks the secondary node to accept writes.
 * - `compare` turns the gate's checksum comparison on while the secondary is out of sync, and off afterwards.
 * - `resume` resumes a stopped mirror job.
 * - `alone` proposes that only the primary replica is in sync, and `in-sync` proposes that both are.
 * - `failed` records the primary replica's error in the Raft log.
 */
export type MirrorAct =
  | 'lead'
  | 'release'
  | 'renew'
  | 'grow'
  | 'ask'
  | 'compare'
  | 'relay'
  | 'resume'
  | 'alone'
  | 'in-sync'
  | 'failed'
  | null;

export function decideMirror(view: MirrorView): MirrorAct {
  const { epoch, gate, withdrawn } = view;
  if (view.newly_failed) return 'failed';
  // The gate has an epoch that this node has not applied yet. Nothing may be done under the older one.
  if (gate !== null && gate.epoch > epoch) return null;
  if (gate === null || gate.epoch < epoch) return 'lead';
  const may_release = !view.in_sync && withdrawn < epoch;
  if (may_release && gate.mode !== 'release') return 'release';
  const stays_alone = view.secondary_leaves === true && view.has_second && !view.needs_second;
  if (stays_alone && gate.mode !== 'release') return 'alone';
  if (gate.waiting_ms >= mirror_patience_ms && gate.mode !== 'release') {
    if (!view.needs_second) return 'alone';
    return view.follows && gate.mode === 'hold' ? 'relay' : 'ask';
  }
  // The remaining steps need the hypervisor, so they are pointless while it does not answer.
  if (view.job === 'unknown') return null;
  // The job is `none` if the agent that was creating it died halfway.
  const is_job_lost = view.job === 'none' || view.growth === 'overdue';
  const needs_new_job = is_job_lost || !view.same_pair;
  // The disk has grown, and its new space may still be being zeroed. A new mirror job would show the guest
  // that space, and the zeroing would erase what the guest wrote there.
  if (needs_new_job && view.growth === 'waiting') return null;
  if (needs_new_job && may_release) return 'renew';
  if (is_job_lost && !view.in_sync && !view.needs_second) return 'alone';
  if (!view.has_second || stays_alone) return null;
  if (view.is_protected && !view.in_sync) return gate.mode === 'release' ? null : 'alone';
  if (!view.follows) return 'ask';
  if (gate.compares === view.in_sync) return 'compare';
  if (gate.mode === 'release' && !view.may_copy) return null;
  if (gate.mode !== 'relay') return 'relay';
  // This does not wait for a connection to the gate, because QEMU reconnects when it has something to write.
  if (view.job === 'stopped') return 'resume';
  // This does not require a connection: QEMU may have had nothing to send, and the replica is complete all
  // the same.
  const is_resynced = view.job === 'in-sync' && view.same_pair && withdrawn >= epoch;
  // The job does not know of the writes that the secondary may have lost from its cache. The gate sends those
  // again.
  if (is_resynced && gate.unsynced === true) return gate.connected ? null : 'ask';
  if (is_resynced && !view.in_sync && view.growth) return view.growth === 'ready' ? 'grow' : null;
  if (is_resynced && !view.in_sync) return 'in-sync';
  return gate.connected ? null : 'ask';
}
