/**
 * Raft elections: the pre-vote, the vote, and the voter's side of both (Ongaro's thesis, sections 3.4, 4.2.3
 * and 9.6). A pre-vote changes neither the voter's term, nor its vote, nor the time of its last contact with
 * a leader. A member counts its own vote only once that vote is on disk.
 */

import type { Message } from '../types.ts';
import { isLoneVoter, isVoter, membersOf } from './configuration.ts';
import type { CoreState } from './core-state.ts';
import { becomeLeader } from './leader.ts';
import { quorumVote } from './quorum.ts';
import { commonSilence, unknown_silence } from './succession.ts';
import { becomeFollower } from './transitions.ts';

type VoteRequest = Extract<Message, { type: 'vote' }>;
type VoteReply = Extract<Message, { type: 'vote-reply' }>;

/**
 * Begins a campaign with a pre-vote. That is skipped for the only voter, and for the target of a leadership
 * transfer.
 */
export function campaign(s: CoreState, transfer: boolean): void {
  s.leader = 0;
  s.votes.clear();
  s.timer.campaigned();
  if (transfer || isLoneVoter(s.configuration, s.id)) {
    s.contact.left();
    requestVotes(s, transfer);
    return;
  }
  s.role = 'pre-candidate';
  s.votes.set(s.id, true);
  ask(s, true, false);
  countVotes(s);
}

/**
 * Returns whether a campaign may begin: this member is not the leader, is eligible, and is not still writing
 * its last vote for itself.
 */
export function mayCampaign(s: CoreState): boolean {
  return s.role !== 'leader' && s.promotable && !(s.role === 'candidate' && !ownVoteIsDurable(s));
}

export function onVoteRequest(s: CoreState, m: VoteRequest): void {
  if (s.listensOnly) {
    // This member's storage is damaged, so it may have lost entries and its last vote. The refusal tells the
    // candidate so.
    reply(s, m, s.term, false);
    return;
  }
  // A member with a live leader refuses to vote, unless that leader itself is asking, which shows that it has
  // stepped down, or is transferring its leadership to the candidate.
  const has_live_leader = !s.leaderIsLost && s.leader !== m.from;
  if (!m.transfer && has_live_leader && m.term >= s.term) {
    // A real vote request of a higher term is ignored, so that its term does not spread. Others can safely be
    // refused.
    if (m.pre || m.term === s.term) reply(s, m, s.term, false);
    return;
  }
  if (m.term < s.term) {
    reply(s, m, s.term, false);
    return;
  }
  if (m.transfer || m.from === s.leader) s.contact.left();
  if (!m.pre && m.term > s.term) becomeFollower(s, m.term, 0);
  const free = m.term > s.term || s.vote === m.from || (s.vote === 0 && s.leader === 0);
  const granted = free && s.log.isUpToDate(m.last_index, m.last_term);
  // If two members ask for pre-votes at once, the one with the higher number withdraws, to avoid a split
  // vote. Its timer keeps running, so it tries again soon if the other cannot win.
  if (granted && m.pre && s.role === 'pre-candidate' && m.from < s.id) becomeFollower(s, s.term, 0);
  if (granted && !m.pre) {
    s.voteFor(m.from);
    s.silent_ticks = 0;
    s.timer.rest();
  }
  reply(s, m, granted ? m.term : s.term, granted);
}

export function onVoteReply(s: CoreState, m: VoteReply): void {
  const expected = m.pre
    ? s.role === 'pre-candidate' && (m.granted ? m.term === s.term + 1 : m.term <= s.term)
    : s.role === 'candidate' && m.term === s.term;
  if (!expected || s.votes.has(m.from)) return;
  s.votes.set(m.from, m.granted && !s.faulty.has(m.from));
  if (m.granted && !m.pre) s.silences.set(m.from, m.silence ?? unknown_silence);
  countVotes(s);
}

/** Call it after a disk sync. It counts this candidate's vote for itself if that vote is now durable. */
export function countOwnVote(s: CoreState): void {
  if (s.role !== 'candidate' || s.votes.has(s.id) || !ownVoteIsDurable(s)) return;
  s.timer.asked();
  s.votes.set(s.id, true);
  countVotes(s);
}

function ownVoteIsDurable(s: CoreState): boolean {
  const { term, vote } = s.outbox.durable;
  return term === s.term && vote === s.id;
}

function countVotes(s: CoreState): void {
  switch (quorumVote(s.configuration, (id) => s.votes.get(id))) {
    case 'pending':
      break;
    case 'lost':
      // The election timer keeps running, so the next campaign begins after its back-off.
      becomeFollower(s, s.term, 0);
      break;
    case 'won':
      if (s.role === 'pre-candidate') requestVotes(s, false);
      else if (ownVoteIsDurable(s)) becomeLeader(s, commonSilence(s.silences.values()));
      break;
  }
}

function requestVotes(s: CoreState, transfer: boolean): void {
  s.enterTerm(s.term + 1);
  s.voteFor(s.id);
  s.role = 'candidate';
  s.votes.clear();
  s.silences = new Map([[s.id, s.adaptive ? s.contact.silence(s.now) : unknown_silence]]);
  ask(s, false, transfer);
}

function ask(s: CoreState, pre: boolean, transfer: boolean): void {
  for (const to of membersOf(s.configuration)) {
    if (to === s.id || !isVoter(s.configuration, to)) continue;
    s.outbox.send({
      type: 'vote',
      from: s.id,
      to,
      term: pre ? s.term + 1 : s.term,
      pre,
      last_index: s.log.lastIndex,
      last_term: s.log.lastTerm,
      transfer,
      ...(s.adaptive && !pre && { asks_silence: true }),
    });
  }
}

function reply(s: CoreState, m: VoteRequest, term: number, granted: boolean): void {
  const silence = granted && m.asks_silence === true && { silence: s.contact.silence(s.now) };
  s.outbox.send({ type: 'vote-reply', from: s.id, to: m.from, term, pre: m.pre, granted, ...silence });
}
