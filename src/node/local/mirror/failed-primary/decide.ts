/**
 * Pure functions that decide what happens to a guest whose primary storage has returned an error
 * (docs/internals/mirror.md, "The switch to the secondary"). The guest stays paused until the Raft log has
 * either `mirror-switched` (the guest continues on its secondary replicas) or `mirror-failed` (it does not).
 * The first is refused after the second, so a proposal with an unknown outcome does no harm.
 *
 * The gate is the process on this host that forwards the guest's writes to the secondary. A disk's epoch is a
 * counter that rises when a replica goes out of sync.
 */
import type { MirrorJob } from '../../../../drivers/mirror/types.ts';
import type { MirrorView } from '../decide.ts';

type Gate = MirrorView['gate'];

/** How long a paused guest waits for its secondary replicas to confirm that they have all writes. */
export const switch_patience_ms = 10_000;

export interface ReplicaView {
  readonly epoch: number;
  /** The epoch in which the two replicas became a pair. */
  readonly since: number;
  readonly gate: Gate;
  readonly job: MirrorJob | undefined;
}

/**
 * Whether the secondary has every acknowledged write on stable storage. The gate syncs the secondary as soon
 * as the writes pause, so for a guest that was busy the result becomes true without further action.
 */
export function hasEverything({ epoch, since, gate, job }: ReplicaView): boolean {
  const is_mirrored = job?.state === 'in-sync' && job.since >= since;
  return is_mirrored && gate?.epoch === epoch && gate.mode === 'relay' && gate.unsynced !== true;
}

/** Whether the secondary may have lost writes, which only the failed replica could supply again. */
export function needsResend(gate: Gate): boolean {
  return gate?.read_failed === true || (gate?.unsynced === true && !gate.connected);
}

/**
 * Returns the next step that connects the gate to the secondary, or null if there is none. `lead` tells the
 * gate the current epoch, `ask` asks the secondary to accept writes, and `relay` starts forwarding them.
 * `compare` keeps a switched guest off the gate's fast path, which serves no reads and depends on the primary
 * replica. No step lets writes complete without the secondary, however long the guest has waited.
 * @param follows Whether the secondary has agreed to accept writes in this epoch.
 */
export function gateStep(
  epoch: number,
  gate: Gate,
  follows: boolean,
  is_switched: boolean,
): 'lead' | 'compare' | 'ask' | 'relay' | null {
  if (gate === null || gate.epoch < epoch) return 'lead';
  if (gate.epoch > epoch) return null;
  if (is_switched && gate.compares === false) return 'compare';
  if (gate.mode !== 'relay') return follows ? 'relay' : 'ask';
  return gate.connected ? null : 'ask';
}
