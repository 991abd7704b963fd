/**
 * Batches the committed entries that go to learners through the relay tree, in which learners forward entries
 * to other learners. No commit waits for these learners, and each append costs each of them a wake-up and a
 * disk sync. A batch is sent with a heartbeat. A learner that needs an entry sooner asks the leader for it
 * (seek.ts). Batching only delays messages, so no guarantee depends on it. It applies only if all members of
 * the group support it (`adaptive`).
 */
import type { CoreState } from './core-state.ts';

/**
 * A batch of this many entries is sent without waiting for a heartbeat. It is well below the number of
 * entries that compaction keeps for members that lag.
 */
const full_batch = 128;

/** The last index that this member sends to learners of the tree without being asked. */
export function batchEnd(s: CoreState): number {
  // Without adaptive timing, learners may be of an older release that cannot ask for an entry, so nothing is
  // batched.
  if (!s.adaptive) return s.commit;
  if (s.commit - s.batch_end >= full_batch) closeBatch(s);
  return s.batch_end;
}

/**
 * Ends the current batch at the commit index, so that all committed entries may be sent to the learners of
 * the tree.
 */
export function closeBatch(s: CoreState): void {
  s.batch_end = s.commit;
}
