/**
 * A member of the Raft group may lose its link to the leader, even in only one direction, while it still
 * reaches other members. It then "seeks": it asks them in turn for the entries after its commit index. It
 * thus keeps applying entries. Its node needs that to keep its lease (the permission to run high-availability
 * guests) while other nodes forward the renewals (docs/internals/consensus.md).
 *
 * Only committed entries travel this way, so none is ever replaced. These messages never show that a leader
 * is alive, and a request never raises the term of its receiver.
 */

import type { MemberId, Message } from '../types.ts';
import { isVoter, membersOf } from './configuration.ts';
import type { CoreState } from './core-state.ts';
import { isActive } from './leader.ts';
import { usesRelays } from './relay-plan.ts';

/** A member seeks after this many election timeouts without a leader. Most elections end sooner. */
const patience_timeouts = 2;

/** Besides the voters, a member asks this many members on each side of it in the order of member numbers. */
const neighbours = 2;

/**
 * Call it when the election timer expires. It asks the next member for entries if there has been no leader
 * for long.
 */
export function seek(s: CoreState): void {
  if (s.leader !== 0 || s.role === 'leader' || s.listensOnly) return;
  if (s.silent_ticks < patience_timeouts * s.options.election_ticks) return;
  askNext(s);
}

/**
 * The leader stops sending entries to an observer, which acknowledges none. Other members are asked too,
 * because the leader may be unreachable, or may have release 0.3.0 and not answer.
 */
export function seekAsObserver(s: CoreState): void {
  askNext(s);
  if (s.leader !== 0 && s.leader !== s.sought) ask(s, s.leader);
}

function askNext(s: CoreState): void {
  const others = whomToAsk(s).filter((id) => id !== s.id && !s.faulty.has(id));
  s.sought = others.find((id) => id > s.sought) ?? others[0] ?? 0;
  if (s.sought !== 0) ask(s, s.sought);
}

/**
 * Returns only a few members, because asking may cost a new connection, and all members of a large group may
 * be seeking.
 */
function whomToAsk({ configuration, id: self }: CoreState): readonly MemberId[] {
  const members = membersOf(configuration);
  const own = members.indexOf(self);
  return members.filter((id, at) => {
    const distance = Math.abs(at - own);
    return isVoter(configuration, id) || Math.min(distance, members.length - distance) <= neighbours;
  });
}

/** Asks the member `id` for entries at once, because the caller knows that it can reach the leader. */
export function seekFrom(s: CoreState, id: MemberId): void {
  if (s.leader !== 0 || s.role === 'leader' || s.listensOnly || id === s.id) return;
  s.sought = id;
  ask(s, id);
}

/** Asks the same member again after it has sent entries, because it may have more. */
export function seekOn(s: CoreState, m: Extract<Message, { type: 'append' }>): void {
  if (m.relayed === true && m.entries.length > 0 && m.from === s.sought && s.leader === 0) ask(s, m.from);
}

/**
 * A learner that gets entries in delayed batches asks the leader for an entry that a local caller waits for.
 * If the request is lost, the next batch brings the entry.
 */
export function seekAwaited(s: CoreState): void {
  const { awaited } = s;
  if (!s.adaptive || awaited.index <= s.commit || awaited.asked_at_commit === s.commit) return;
  if (s.role !== 'follower' || s.leader === 0 || s.promotable || s.listensOnly || !usesRelays(s)) return;
  awaited.asked_at_commit = s.commit;
  ask(s, s.leader);
}

/**
 * Answers a request with one append, after which the sender must ask again. A follower answers only if it has
 * a live leader. The leader answers only the learners of its relay tree, which get their entries in delayed
 * batches, and members that acknowledge nothing, such as observers.
 * A request from this member's own leader means that the leader has stepped down.
 */
export function onSeek(s: CoreState, m: Extract<Message, { type: 'seek' }>): void {
  if (m.from === s.leader && m.term === s.term && s.role === 'follower') {
    s.contact.left();
    s.leader = 0;
    s.timer.campaigned();
    return;
  }
  const answers = s.leadership?.relays.tree.has(m.from) ?? (s.role === 'follower' && !s.leaderIsLost);
  const progress = s.leadership?.progress.get(m.from);
  const is_mute = progress !== undefined && !isActive(s, progress);
  if (!(answers || is_mute) || s.listensOnly || m.commit >= s.commit) return;
  const prev_term = s.log.term(m.commit);
  // The requested entries are no longer in memory. Only the leader's regular replication sends snapshots.
  if (prev_term === undefined) return;
  s.outbox.send({
    type: 'append',
    from: s.id,
    to: m.from,
    term: s.term,
    prev_index: m.commit,
    prev_term,
    entries: s.log.slice(m.commit + 1, s.commit, s.options.max_append_bytes),
    commit: s.commit,
    relayed: true,
  });
}

/**
 * Tells the sender of a heartbeat reply that this member has stepped down, by means of a `seek` (see
 * {@link onSeek}). Old heartbeats can arrive late when a link returns. Their receiver would otherwise follow
 * this member for an election timeout, and refuse to vote meanwhile.
 */
export function announceStepDown(s: CoreState, m: Extract<Message, { type: 'heartbeat-reply' }>): void {
  const is_child = s.relaying?.children.has(m.from) === true;
  if (s.role !== 'leader' && s.leader === 0 && m.term === s.term && !is_child) ask(s, m.from);
}

function ask(s: CoreState, to: MemberId): void {
  s.outbox.send({ type: 'seek', from: s.id, to, term: s.term, commit: s.commit });
}
