/**
 * How each member stands, in words for an operator: whether it votes, and why or why not. Pure; from the same
 * view that the choice of voters is made from (adjust.ts), so that it says what that will do.
 */
import type { MemberId } from '../../../consensus/types.ts';
import { VoterFacts, type VoterView } from './view.ts';

export interface MemberStanding {
  readonly member: MemberId;
  /** '' for a number that no node has any more. */
  readonly name: string;
  readonly role: 'leader' | 'voter' | 'learner' | 'outside';
  /** Entries that it lacks; null: not known. */
  readonly lag: number | null;
  /** 0 while it answers. */
  readonly silent_for_ms: number;
  /** What is wrong with its log; '' for nothing. */
  readonly fault: string;
  readonly why: string;
}

/** @param faulty what is wrong with the log, by member. */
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
      // What a faulty member says counts for nothing, but it is not silent.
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
