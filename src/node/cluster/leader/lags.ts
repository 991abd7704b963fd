/**
 * Computes how far each member's Raft log is behind, for listings. Only the leader knows this. For a learner
 * that gets its entries through a relay, the value is a few heartbeats old (docs/internals/consensus.md).
 */
import type { MemberId, MemberProgress } from '../../../consensus/types.ts';

/**
 * Returns how many committed entries each member lacked at its last acknowledgement. Members that have
 * acknowledged nothing or have damaged storage are omitted.
 */
export function lagsOf(commit: number, progress: readonly MemberProgress[]): ReadonlyMap<MemberId, number> {
  const known = progress.filter(({ match, faulty }) => match > 0 && !faulty);
  return new Map(known.map(({ id, match }) => [id, Math.max(0, commit - match)]));
}
