/**
 * The part of a Raft model checker's state that only an observer of the whole cluster knows: which entries
 * were committed and in which term, which votes were announced, who was leader, how much was committed when
 * each read was requested, and how much of the exploration's bounds is used. It is part of every explored
 * state, because the safety checks depend on it.
 */
import { type Counted, counted, no_bounds_used } from './bounds.ts';

export interface Chronicle {
  /** Texts of the committed entries; index 0 holds entry 1. */
  readonly committed: readonly string[];
  /** For each committed entry, the term of the leader that first committed it. */
  readonly committed_in: readonly number[];
  /** For each accepted read, the number of entries that were committed when it was requested. */
  readonly reads: readonly number[];
  /**
   * The votes that were announced in messages, as `t2 @1 for @3`. Votes in terms that the voter has
   * permanently left are dropped.
   */
  readonly votes: readonly string[];
  /** The members that have sent messages as the leader of a term, as `t2 @3`. */
  readonly leads: readonly string[];
  readonly used: Readonly<Record<Counted, number>>;
}

export const blank_chronicle: Chronicle = {
  committed: [],
  committed_in: [],
  reads: [],
  votes: [],
  leads: [],
  used: no_bounds_used,
};

export function chronicleText({ committed, committed_in, reads, votes, leads, used }: Chronicle): string {
  return [
    ...committed.map((entry, i) => `committed ${entry} in t${committed_in[i]}`),
    ...reads.map((floor, context) => `read ${context} at ${floor}`),
    ...votes.map((vote) => `vote ${vote}`),
    ...leads.map((lead) => `lead ${lead}`),
    `used ${counted.map((name) => used[name]).join(' ')}`,
  ].join('\n');
}
