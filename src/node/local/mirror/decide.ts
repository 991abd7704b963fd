/**
 * What the primary of a mirrored disk should do next (docs/internals/mirror.md). Pure: the applied state says which copies count,
 * the gate says what it lets through and what waits, the hypervisor says what differs.
 *
 * The rules. A guest writes without its replica only under an epoch of the log in which its own copy alone counts, and in
 * no epoch whose release was withdrawn. A copy is proposed as in sync only after that epoch's release was withdrawn, and
 * only by what the hypervisor said after that.
 */
import type { MirrorJob, MirrorStatus } from '../../../drivers/mirror/types.ts';

/** How long a write waits for its replica until the log is asked to go on without. */
export const mirror_patience_ms = 2_000;

export interface MirrorView {
  /** Of the disk, in the applied state. */
  readonly epoch: number;
  /** Both copies count. */
  readonly in_sync: boolean;
  /** There is a second copy. */
  readonly has_second: boolean;
  /** What the gate does for it; null: it knows nothing of it. */
  readonly gate: Extract<MirrorStatus, { role: 'primary' }> | null;
  /** The highest epoch whose release was withdrawn here. */
  readonly withdrawn: number;
  /** The replica's host said that it follows under this epoch, and the gate knows where. */
  readonly follows: boolean;
  /** What differs is remembered since these two copies are a pair. */
  readonly same_pair: boolean;
  /** Not too many others are brought up to date from this host. */
  readonly may_copy: boolean;
  /** The own copy has answered an error, and the log does not know. */
  readonly newly_failed: boolean;
  /** The log gives up no second copy of this instance, since an own one has failed. */
  readonly needs_second: boolean;
  /** The secondary's host is about to be switched off, or the quorum is about to end. */
  readonly secondary_leaves?: boolean;
  /** `unknown`: the hypervisor was not asked, or has not answered. */
  readonly job: MirrorJob['state'] | 'unknown';
}

/**
 * `renew`: have the hypervisor begin anew, with all of the disk to be copied. `lead`: tell the gate of this epoch. `ask`: have the replica's host follow. `alone`: propose that the own copy alone
 * counts. `in-sync`: propose that both do. `failed`: tell the log of the own copy's error. `compare`: have the gate
 * compare by checksums while the second copy is behind, and no longer. null: nothing.
 */
export type MirrorAct =
  | 'lead'
  | 'release'
  | 'renew'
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
  // Of an epoch that is not applied here yet: nothing under an older one.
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
  // What the hypervisor is told from here on it would be told in vain.
  if (view.job === 'unknown') return null;
  // None: who began it died halfway.
  if (may_release && (view.job === 'none' || !view.same_pair)) return 'renew';
  if (!view.has_second || stays_alone) return null;
  if (!view.follows) return 'ask';
  if (gate.compares === view.in_sync) return 'compare';
  if (gate.mode === 'release' && !view.may_copy) return null;
  if (gate.mode !== 'relay') return 'relay';
  // QEMU connects again when it has something to write.
  if (view.job === 'stopped') return 'resume';
  // Nobody may be connected then: a copy that lacks nothing lacks nothing.
  const brought_up = view.job === 'in-sync' && view.same_pair && withdrawn >= epoch;
  if (brought_up && !view.in_sync) return 'in-sync';
  return gate.connected ? null : 'ask';
}
