/**
 * Pure functions that explain to an operator whether each member votes, and why. They use the same view as
 * the choice of voters (adjust.ts), so that the explanation matches what the leader will do.
 */
import type { MemberId } from '../../../consensus/types.ts';
import { VoterFacts, type VoterView } from './view.ts';

export interface MemberStanding {
  readonly member: MemberId;
  /** The node's name. Empty if the member ID no longer belongs to any node. */
  readonly name: string;
  readonly role: 'leader' | 'voter' | 'learner' | 'outside';
  /** The number of Raft entries that the member lacks, or null if it is unknown. */
  readonly lag: number | null;
  /** For how long the member has been unreachable. It is 0 while the member answers. */
  readonly silent_for_ms: number;
  /** The damage to the member's Raft log, or an empty string if there is none. */
  readonly fault: string;
  readonly why: string;
}

/** @param faulty The description of the damage for each member whose Raft log is damaged. */
export function memberStandings(
  view: VoterView,
  faulty: ReadonlyMap<MemberId, string>,
): readonly MemberStanding[] {
  const facts = new VoterFacts(view);
  const { voters, voters_outgoing, learners, learners_next } = view.configuration;
  const voting = new Set([...voters, ...voters_outgoing]);
  const members = new Set([
    ...voting,
    ...learners,
    ...learners_next,
    ...view.nodes.map((node) => node.member),
  ]);
  return [...members].map((member): MemberStanding => {
    const progress = view.progress.get(member);
    const fault = faulty.get(member) ?? '';
    const lag = member === view.self ? 0 : (progress?.lag ?? Number.POSITIVE_INFINITY);
    const follows = learners.includes(member) || learners_next.includes(member);
    const role = voting.has(member) ? 'voter' : follows ? 'learner' : 'outside';
    return {
      member,
      name: facts.node(member)?.name ?? '',
      role: member === view.self ? 'leader' : role,
      lag: Number.isFinite(lag) ? lag : null,
      // Raft ignores the messages of a member with a damaged log, but it must not be shown as unreachable.
      silent_for_ms: fault === '' ? (progress?.silent_for_ms ?? 0) : 0,
      fault,
      why: role === 'voter' ? whyItVotes(facts, member, fault) : whyItDoesNot(facts, member, role, fault),
    };
  });
}

const must_rejoin = 'does not vote or count for quorum until it has rejoined with a new member ID';

function whyItVotes(facts: VoterFacts, member: MemberId, fault: string): string {
  const node = facts.node(member);
  if (node === undefined)
    return 'former member ID of a rejoining node: ignored, and removed when another node can vote';
  if (fault !== '') return must_rejoin;
  const unfit = facts.unfit(member);
  if (unfit !== '') return `${unfit}: votes until another node is ready`;
  if (facts.isSuspect(member)) return 'is unreachable, but not yet long enough to be replaced';
  if (!node.master_candidate) return 'is not a master candidate: votes until one is ready';
  return facts.isWitness(member) ? 'votes, as a witness' : 'votes';
}

function whyItDoesNot(facts: VoterFacts, member: MemberId, role: string, fault: string): string {
  const { view } = facts;
  const { voters } = view.configuration;
  if (facts.node(member) === undefined) return 'is no longer in the cluster: leaving the Raft group';
  if (role === 'outside') return 'is about to join the Raft group';
  if (fault !== '') return must_rejoin;
  const barred = facts.barred(member);
  if (barred !== '') return `not eligible: ${barred}`;
  const unfit = facts.unfit(member);
  if (unfit !== '') return `not eligible: ${unfit}`;
  if (!facts.isLive(member)) return 'not eligible: is unreachable';
  const candidate = facts.node(member)?.master_candidate === true ? '' : ', not a master candidate';
  if (!facts.isCaughtUp(member)) return `standby${candidate}: still catching up`;
  if (voters.length >= facts.target)
    return `standby${candidate}: ${voters.length} of ${facts.target} voters are in place`;
  const stable_s = Math.floor((view.progress.get(member)?.stable_for_ms ?? 0) / 1000);
  if (!facts.isStable(member)) {
    const needed_s = view.limits.stable_ms / 1000;
    return `standby${candidate}: caught up for ${stable_s} s, can fill a vacancy after ${needed_s} s`;
  }
  return `standby${candidate}: the number of voters stays odd`;
}
