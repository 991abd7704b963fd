/**
 * A pure function that chooses which member with damaged storage (docs/internals/consensus.md) rejoins under
 * a new member ID, if any. Members rejoin one at a time, and only while a majority of the voters is healthy.
 * If a healthy learner can take over a faulty voter's vote, that happens first.
 *
 * The new ID is assigned by one Raft command, `node-renew`. The remaining steps need no other record, so any
 * leader can continue them. The new ID is admitted like any node that the group lacks (admit.ts). The old ID
 * is removed at once if it is a learner, and otherwise when another node can vote in its place (adjust.ts).
 */
import type { MemberId } from '../../../consensus/types.ts';
import { VoterFacts, type VoterView } from './view.ts';

export interface FaultyMember {
  readonly id: MemberId;
  /** Whether the connection to the member is up. */
  readonly answers: boolean;
  /**
   * False if its node has recently been given a new member ID. A disk that keeps failing must not keep the
   * Raft group busy.
   */
  readonly rested: boolean;
}

/**
 * Returns the member that should get a new ID, voters first. Returns undefined if there is none, or if it has
 * to wait.
 */
export function memberToRenew(view: VoterView, faulty: readonly FaultyMember[]): MemberId | undefined {
  const facts = new VoterFacts(view);
  const { voters, voters_outgoing, learners } = view.configuration;
  const isFaulty = (id: MemberId) => faulty.some((of) => of.id === id);
  if (
    voters_outgoing.length > 0 ||
    view.nodes.some(({ member }) => isBeingAdmitted(facts, member, isFaulty(member)))
  )
    return undefined;
  const sound = voters.filter((id) => facts.isLive(id) && !isFaulty(id));
  if (2 * sound.length <= voters.length) return undefined;
  const heir = learners.some((id) => facts.isLive(id) && facts.unfit(id) === '');
  return faulty
    .filter(
      ({ id, answers, rested }) => answers && rested && id !== view.self && facts.node(id) !== undefined,
    )
    .filter(({ id }) => learners.includes(id) || (voters.includes(id) && !heir))
    .map(({ id }) => ({ id, rank: voters.includes(id) ? 0 : 1 }))
    .sort((a, b) => a.rank - b.rank || a.id - b.id)[0]?.id;
}

/**
 * Whether the member is still being admitted: it is not in the Raft group yet, or has not received the Raft
 * log. A member of the group that is lost or faulty is not waited for.
 */
function isBeingAdmitted(facts: VoterFacts, id: MemberId, faulty: boolean): boolean {
  const { view } = facts;
  const { voters, learners } = view.configuration;
  if (!voters.includes(id) && !learners.includes(id)) return true;
  if (faulty || id === view.self || facts.isLost(id)) return false;
  return view.progress.get(id)?.lag === Number.POSITIVE_INFINITY;
}
