/**
 * A pure function that keeps every node in the Raft group, initially as a learner. It is separate from the
 * choice of voters, so a joining host does not wait for changes of the voters, and does not get a vote by
 * joining.
 */
import type { Configuration, MemberChange, MemberId } from '../../../consensus/types.ts';

/**
 * Returns the learners to add and to remove. These changes never affect the voters.
 * @param nodes The member IDs of the nodes in the cluster's configuration.
 * @param leaving The members that are being removed, which must not be added again.
 */
export function admitMembers(
  configuration: Configuration,
  nodes: readonly MemberId[],
  leaving: ReadonlySet<MemberId>,
): readonly MemberChange[] {
  const { voters, voters_outgoing, learners, learners_next } = configuration;
  if (voters_outgoing.length > 0) return [];
  const members = new Set([...voters, ...learners, ...learners_next]);
  return [
    ...nodes
      .filter((id) => !members.has(id) && !leaving.has(id))
      .map((id): MemberChange => ({ type: 'add-learner', id })),
    ...learners.filter((id) => !nodes.includes(id)).map((id): MemberChange => ({ type: 'remove', id })),
  ];
}
