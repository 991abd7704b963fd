/**
 * For a member that has lost its link to the leader, be it in one direction only, and not those to the others: it asks
 * them, one after the other, for what was committed after its own commit index. So it goes on applying, and what its host
 * may hold for that reason (a lease that others pass on) does not end.
 * It guarantees what relays do (docs/internals/consensus.md): only committed entries come this way, so that none is ever
 * replaced, and nothing said here counts as a sign of life of a leader or raises the term of whoever is asked.
 */

import type { MemberId, Message } from '../types.ts';
import { isVoter, membersOf } from './configuration.ts';
import type { CoreState } from './core-state.ts';
import { usesRelays } from './relay-plan.ts';

/** Silence of so many election timeouts: most elections are over before that. */
const patience_timeouts = 2;

/** Besides the voters, a member asks this many of those before and after it by number. */
const neighbours = 2;

/** The election timer ran out once more: asks the next member, if no leader has been heard for long. */
export function seek(s: CoreState): void {
  if (s.leader !== 0 || s.role === 'leader' || s.listensOnly) return;
  if (s.silent_ticks < patience_timeouts * s.options.election_ticks) return;
  const others = whomToAsk(s).filter((id) => id !== s.id && !s.faulty.has(id));
  s.sought = others.find((id) => id > s.sought) ?? others[0] ?? 0;
  if (s.sought !== 0) ask(s, s.sought);
}

/** Only a few, because asking may cost a new connection, and all members of a large group may be without a leader. */
function whomToAsk({ configuration, id: self }: CoreState): readonly MemberId[] {
  const members = membersOf(configuration);
  const own = members.indexOf(self);
  return members.filter((id, at) => {
    const distance = Math.abs(at - own);
    return isVoter(configuration, id) || Math.min(distance, members.length - distance) <= neighbours;
  });
}

/** Entries came from whoever was asked: there may be more. */
export function seekOn(s: CoreState, m: Extract<Message, { type: 'append' }>): void {
  if (m.relayed === true && m.entries.length > 0 && m.from === s.sought && s.leader === 0) ask(s, m.from);
}

/** A learner that may be fed in batches asks the leader for an entry that somebody waits for. The next batch covers a loss. */
export function seekAwaited(s: CoreState): void {
  const { awaited } = s;
  if (!s.adaptive || awaited.index <= s.commit || awaited.asked_at_commit === s.commit) return;
  if (s.role !== 'follower' || s.leader === 0 || s.promotable || s.listensOnly || !usesRelays(s)) return;
  awaited.asked_at_commit = s.commit;
  ask(s, s.leader);
}

/**
 * Answers whoever hears no leader, if this member does. The leader answers the learners of its relay tree. One append at a time: the next is asked for. If it is the leader
 * itself that asks, it leads no longer.
 */
export function onSeek(s: CoreState, m: Extract<Message, { type: 'seek' }>): void {
  if (m.from === s.leader && m.term === s.term && s.role === 'follower') {
    s.contact.left();
    s.leader = 0;
    s.timer.campaigned();
    return;
  }
  const answers = s.leadership?.relays.tree.has(m.from) ?? (s.role === 'follower' && !s.leaderIsLost);
  if (!answers || s.listensOnly || m.commit >= s.commit) return;
  const prev_term = s.log.term(m.commit);
  // No longer in memory here: only a leader sends snapshots.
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
 * Somebody answers the leader that this member was in this term: heartbeats of then came late, when a link was back. Unless
 * told, that member would wait for an election timeout, and refuse its vote meanwhile.
 */
export function disclaim(s: CoreState, m: Extract<Message, { type: 'heartbeat-reply' }>): void {
  const is_child = s.relaying?.children.has(m.from) === true;
  if (s.role !== 'leader' && s.leader === 0 && m.term === s.term && !is_child) ask(s, m.from);
}

function ask(s: CoreState, to: MemberId): void {
  s.outbox.send({ type: 'seek', from: s.id, to, term: s.term, commit: s.commit });
}
