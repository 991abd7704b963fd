/**
 * With adaptive timing, the learners of the relay tree get committed entries in batches, because no commit
 * waits for them and each append costs each of them a wake-up and a sync. A batch travels with a heartbeat. A
 * learner that waits for an entry asks the leader for it (seek.ts). Batching only delays messages, so no
 * guarantee depends on it.
 */
import type { CoreState } from './core-state.ts';

/**
 * A batch of this many entries does not wait. It is well below what compaction keeps for members that lag.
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

/** Lets everything that is committed go out to the learners of the tree. */
export function closeBatch(s: CoreState): void {
  s.batch_end = s.commit;
}
