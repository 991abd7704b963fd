/**
 * The steps that the choice of voters can return, and the safety check that every change of voters passes. A
 * change is never proposed unless the reachable members could commit it, and could elect a leader afterwards.
 */
import type { MemberChange, MemberId } from '../../../consensus/types.ts';
import type { VoterFacts } from './view.ts';

export type VoterStep =
  /**
   * Nothing is to be done now. `reason` says what the leader waits for, and is empty if the voters are as
   * they should be.
   */
  | { readonly type: 'none'; readonly reason: string }
  /** These changes are applied together, through joint consensus if more than one voter changes. */
  | { readonly type: 'change'; readonly changes: readonly MemberChange[]; readonly reason: string }
  | { readonly type: 'hand-over'; readonly to: MemberId; readonly reason: string };

export function none(reason: string): VoterStep {
  return { type: 'none', reason };
}

/**
 * Returns the step that promotes `add` and demotes `drop`. A dropped member that is no longer a node leaves
 * the Raft group entirely. Returns `none` unless majorities of both the old and the new voters are reachable.
 */
export function change(
  facts: VoterFacts,
  add: readonly MemberId[],
  drop: readonly MemberId[],
  reason: string,
): VoterStep {
  const { voters } = facts.view.configuration;
  const next = [...voters.filter((id) => !drop.includes(id)), ...add];
  for (const half of [voters, next]) {
    const live = half.filter((id) => facts.isLive(id)).length;
    if (2 * live <= half.length)
      return none(`${reason}; but only ${live} of the voters ${names(facts, half)} answer`);
  }
  return {
    type: 'change',
    changes: [
      ...add.map((id): MemberChange => ({ type: 'add-voter', id })),
      ...drop.map(
        (id): MemberChange => ({
          type: facts.node(id) === undefined ? 'remove' : 'add-learner',
          id,
        }),
      ),
    ],
    reason,
  };
}

export function names(facts: VoterFacts, ids: readonly MemberId[]): string {
  return ids.map((id) => facts.name(id)).join(', ');
}
