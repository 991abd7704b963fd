/**
 * Pure functions that compute what a majority agrees on (Ongaro's thesis, sections 3.6 and 4.3). A joint
 * configuration has two "halves", the incoming and the outgoing voters, and needs a majority of each. An
 * empty half agrees with everything, so an ordinary configuration can be treated as a joint one without
 * outgoing voters.
 */
import type { Configuration, MemberId } from '../types.ts';

export type VoteResult = 'won' | 'pending' | 'lost';

type Halves = Pick<Configuration, 'voters' | 'voters_outgoing'>;

/**
 * Returns the highest number that more than half of `voters` have reached, or Infinity if there are no
 * voters.
 * @param reached Returns a voter's number. Undefined is treated as 0.
 */
export function majorityReached(
  voters: readonly MemberId[],
  reached: (id: MemberId) => number | undefined,
): number {
  if (voters.length === 0) return Number.POSITIVE_INFINITY;
  const descending = voters.map((id) => reached(id) ?? 0).sort((a, b) => b - a);
  return descending[Math.floor(voters.length / 2)] ?? 0;
}

/** As {@link majorityReached}, in both halves. It serves log indexes, round numbers and tick counts alike. */
export function quorumReached(halves: Halves, reached: (id: MemberId) => number | undefined): number {
  return Math.min(majorityReached(halves.voters, reached), majorityReached(halves.voters_outgoing, reached));
}

/** @param vote Returns whether a voter granted its vote, or undefined if it has not answered yet. */
export function majorityVote(
  voters: readonly MemberId[],
  vote: (id: MemberId) => boolean | undefined,
): VoteResult {
  if (voters.length === 0) return 'won';
  const needed = Math.floor(voters.length / 2) + 1;
  let granted = 0;
  let refused = 0;
  for (const id of voters) {
    const answer = vote(id);
    if (answer === true) granted++;
    else if (answer === false) refused++;
  }
  if (granted >= needed) return 'won';
  return voters.length - refused < needed ? 'lost' : 'pending';
}

/** An election is won only when it is won in both halves, and is lost as soon as it is lost in one. */
export function quorumVote(halves: Halves, vote: (id: MemberId) => boolean | undefined): VoteResult {
  const incoming = majorityVote(halves.voters, vote);
  const outgoing = majorityVote(halves.voters_outgoing, vote);
  if (incoming === outgoing) return incoming;
  return incoming === 'lost' || outgoing === 'lost' ? 'lost' : 'pending';
}
