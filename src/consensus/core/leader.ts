/**
 * The leader's work: the first entry of its term, commits, heartbeats, check-quorum and stepping down
 * (Ongaro's thesis, sections 3.5, 3.6, 4.2.2 and 6.2). replication.ts decides which entries each member is
 * sent.
 *
 * A round is one numbered heartbeat, whose answers confirm the leadership. An heir is the target of a
 * leadership transfer. A relay is a learner that forwards entries to other learners.
 */

import { invariant } from '../invariant.ts';
import type { Entry, EntryKind, MemberId, Message, Silence } from '../types.ts';
import { closeBatch } from './batching.ts';
import { encodeConfiguration, isJoint, isVoter, membersOf } from './configuration.ts';
import type { CoreState } from './core-state.ts';
import { leaveJoint } from './membership.ts';
import { heartbeatTicks, learnerDelayTicks, learnersAreDue } from './pace.ts';
import { Progress } from './progress.ts';
import { quorumReached } from './quorum.ts';
import { QuorumRounds } from './quorum-rounds.ts';
import { followMembers, noRelays, planRelays } from './relay-plan.ts';
import { matchOf, replicate } from './replication.ts';
import { becomeFollower } from './transitions.ts';

type Heartbeat = Extract<Message, { type: 'heartbeat' }>;

const nothing = new Uint8Array(0);

export function becomeLeader(s: CoreState, elected_after: Silence): void {
  invariant(s.outbox.durable.term === s.term && s.outbox.durable.vote === s.id, () => {
    return `lead of term ${s.term} on a vote that is not on disk`;
  });
  invariant(!s.listensOnly, () => `lead of term ${s.term} on damaged storage`);
  s.role = 'leader';
  s.leader = s.id;
  s.votes.clear();
  s.silent_ticks = 0;
  s.contact.elected(s.term, s.now, elected_after);
  const uncommitted = s.log.slice(s.commit + 1, s.log.lastIndex);
  s.leadership = {
    progress: new Map(),
    relays: noRelays(),
    rounds: new QuorumRounds(s.id),
    elected_after,
    heartbeat_elapsed: 0,
    learners_heartbeat_at: s.now,
    changed_at: s.now,
    uncommitted_bytes: payloadBytes(uncommitted),
    transfer: null,
    told: new Map(),
  };
  followConfiguration(s);
  appendOwn(s, 'empty', [nothing]);
  beginRound(s, true);
}

/**
 * Appends to the leader's own log, and returns the first new index. The next batch of work from `Core.ready`
 * sends the entries to the other members and writes them to disk.
 */
export function appendOwn(s: CoreState, kind: EntryKind, payloads: readonly Uint8Array[]): number {
  const first = s.log.lastIndex + 1;
  const entries = payloads.map((data, i): Entry => ({ index: first + i, term: s.term, kind, data }));
  s.lead.uncommitted_bytes += payloadBytes(entries);
  if (s.append(entries)) followConfiguration(s);
  return first;
}

/**
 * Commits up to the last entry that a quorum has on disk, if that is of this term (thesis, section 3.6.2).
 * The leader's own copy counts only once it is durable, and the quorum need not include it.
 */
export function advanceCommit(s: CoreState): void {
  const reached = quorumReached(s.configuration, (id) => matchOf(s, id));
  if (reached <= s.commit || !s.log.matches(reached, s.term)) return;
  const before = s.commit;
  s.commitTo(reached);
  s.lead.changed_at = s.now;
  s.lead.uncommitted_bytes -= payloadBytes(s.log.slice(before + 1, reached));
  if (s.configs.current_index > s.commit) return;
  if (isJoint(s.configuration)) {
    if (s.configuration.auto_leave) leaveJointNow(s);
  } else if (!isVoter(s.configuration, s.id)) {
    // The leader's own removal from the voters is committed, so it steps down (thesis, section 4.2.2).
    handOver(s);
  }
}

/**
 * Begins a round to confirm waiting reads. In the second half of the heartbeat interval, it also serves as
 * the regular heartbeat. Before that it goes only to the voters, because only their answers are needed.
 */
export function beginReadRound(s: CoreState): void {
  beginRound(s, 2 * s.lead.heartbeat_elapsed >= heartbeatTicks(s));
}

/**
 * Numbers a round and sends it to the voters. The regular heartbeat also goes to the learners, if they are
 * due.
 */
export function beginRound(s: CoreState, is_heartbeat: boolean): void {
  const lead = s.lead;
  if (is_heartbeat) {
    lead.heartbeat_elapsed = 0;
    planRelays(s);
  }
  const everybody = is_heartbeat && (!s.adaptive || learnersAreDue(s));
  if (everybody) lead.learners_heartbeat_at = s.now;
  if (everybody) {
    closeBatch(s);
    // The entries go first, so that a relay passes them on together with the heartbeat.
    if (lead.relays.tree.size > 0) replicate(s);
  }
  const round = lead.rounds.begin(s.now);
  for (const progress of lead.progress.values()) {
    if (!everybody && !isVoter(s.configuration, progress.id)) continue;
    s.outbox.send({
      type: 'heartbeat',
      from: s.id,
      to: progress.id,
      term: s.term,
      commit: Math.min(progress.match, s.commit),
      round,
      ...dutyOf(s, progress.id),
    });
  }
  settleRounds(s);
}

export function settleRounds(s: CoreState): void {
  s.outbox.answer(s.lead.rounds.settle(s.configuration));
}

export function tickLeader(s: CoreState): void {
  const lead = s.lead;
  const { election_ticks } = s.options;
  const heard_at = quorumReached(s.configuration, (id) => {
    if (id === s.id) return s.now;
    return s.faulty.has(id) ? undefined : lead.progress.get(id)?.heard_at;
  });
  if (s.now - Math.min(heard_at, s.now) >= election_ticks) {
    becomeFollower(s, s.term, 0);
    return;
  }
  for (const progress of lead.progress.values()) progress.tick(s.now, election_ticks);
  if (lead.transfer !== null && ++lead.transfer.elapsed >= election_ticks) giveUpTransfer(s);
  if (++lead.heartbeat_elapsed >= heartbeatTicks(s)) beginRound(s, true);
}

/**
 * Steps down, and tells the most up-to-date voter to campaign, so that the group need not wait for an
 * election timeout.
 */
export function handOver(s: CoreState): void {
  replicate(s);
  const heir = mostAdvanced(s);
  if (heir !== 0) s.outbox.send({ type: 'timeout-now', from: s.id, to: heir, term: s.term });
  becomeFollower(s, s.term, 0);
}

/**
 * Abandons a leadership transfer. An heir that was told to campaign may only be slow, and could still win.
 * The leader therefore appends an empty entry: once that is committed, an heir without it cannot be elected.
 * Otherwise an heir that never answers again would leave the leadership in doubt indefinitely.
 */
export function giveUpTransfer(s: CoreState): void {
  const { transfer, told, rounds } = s.lead;
  s.lead.transfer = null;
  if (transfer?.told !== true) return;
  told.set(transfer.to, { round: rounds.begun, last_index: s.log.lastIndex });
  appendOwn(s, 'empty', [nothing]);
}

/**
 * Whether the heir of an abandoned transfer may still be elected without an election timeout. Two events rule
 * that out:
 *
 * - The heir answers a later round. The order to campaign was sent before that round, yet the heir is still
 *   in this term.
 * - A later entry is committed. If the heir has it, the heir was still in this term after the order. If not,
 *   the majority that has the entry refuses to vote for the heir.
 */
export function heirMayStillWin(s: CoreState): boolean {
  const { told, rounds } = s.lead;
  return [...told].some(
    ([id, { round, last_index }]) => rounds.answeredBy(id) <= round && s.commit <= last_index,
  );
}

/** Returns the other recently reachable voter with the longest matching log, or 0 if there is none. */
export function mostAdvanced(s: CoreState): MemberId {
  let best: Progress | undefined;
  for (const progress of s.lead.progress.values()) {
    if (!s.configuration.voters.includes(progress.id) || !isActive(s, progress)) continue;
    if (s.faulty.has(progress.id)) continue;
    if (best === undefined || progress.match > best.match) best = progress;
  }
  return best?.id ?? 0;
}

export function isActive(s: CoreState, progress: Progress): boolean {
  const delay_ticks = isVoter(s.configuration, progress.id) ? 0 : learnerDelayTicks(s);
  return s.now - progress.heard_at < s.options.election_ticks + delay_ticks;
}

/**
 * If the member is a relay, returns the heartbeat field that lists the learners to which it must forward
 * entries.
 */
function dutyOf(s: CoreState, id: MemberId): Pick<Heartbeat, 'relay'> {
  const below = s.lead.relays.below.get(id);
  return below === undefined ? {} : { relay: { leader: s.id, below } };
}

function leaveJointNow(s: CoreState): void {
  const left = leaveJoint(s.configuration);
  invariant(left.ok, () => `configuration of ${s.configs.current_index} cannot be left`);
  appendOwn(s, 'config', [encodeConfiguration(left.configuration)]);
}

/**
 * Keeps flow control for the other members of the configuration in effect, except those that a relay serves.
 */
function followConfiguration(s: CoreState): void {
  const { progress, relays, transfer } = s.lead;
  const members = new Set(membersOf(s.configuration));
  followMembers(s, members);
  for (const id of members) {
    if (id !== s.id && !progress.has(id) && !relays.relayed.has(id)) {
      progress.set(id, new Progress(id, s.log.lastIndex + 1, s.now, s.options));
    }
  }
  if (transfer !== null && !isVoter(s.configuration, transfer.to)) giveUpTransfer(s);
}

function payloadBytes(entries: readonly Entry[]): number {
  return entries.reduce((sum, entry) => sum + entry.data.length, 0);
}
