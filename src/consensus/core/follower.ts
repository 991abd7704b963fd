/**
 * The receiver's side of replication (thesis, figure 3.1, AppendEntries), and the installation of a snapshot.
 * Nothing is acknowledged here before it is durable: the answers wait in the outbox for the sync.
 */

import { invariant } from '../invariant.ts';
import type { Entry, MemberId, Message, SnapshotMeta } from '../types.ts';
import type { CoreState } from './core-state.ts';
import { isRelayed, reportsOf, takeDuty } from './relay.ts';
import { becomeFollower } from './transitions.ts';

type Append = Extract<Message, { type: 'append' }>;
type Heartbeat = Extract<Message, { type: 'heartbeat' }>;

export function onAppend(s: CoreState, m: Append): void {
  checkConsecutive(m);
  // Committed entries match those of every later leader, so an append that begins below the commit index
  // needs no check.
  if (m.prev_index >= s.commit && !s.log.matches(m.prev_index, m.prev_term)) {
    const hint_index = s.log.agreement(m.prev_index, m.prev_term);
    s.outbox.send({
      type: 'append-reply',
      from: s.id,
      to: m.from,
      term: s.term,
      ok: false,
      index: m.prev_index,
      hint_index,
      hint_term: s.log.term(hint_index) ?? 0,
    });
    return;
  }
  const last = m.prev_index + m.entries.length;
  const first_new = m.entries.find((entry) => isNew(s, entry));
  if (first_new !== undefined) s.append(m.entries.slice(first_new.index - m.prev_index - 1));
  s.commitTo(Math.min(m.commit, last));
  if (m.relayed === true) acknowledge(s, Math.max(last, s.commit), m.from);
  else acknowledge(s, Math.max(last, s.commit));
}

export function onHeartbeat(s: CoreState, m: Heartbeat): void {
  // A heartbeat's commit index never exceeds what this member has acknowledged, and commitTo asserts that the
  // log has it. A member whose log was emptied after damage (`listensOnly`) may lack those entries. It takes
  // the commit index only from appends, which compare the logs.
  if (!s.listensOnly) s.commitTo(m.commit);
  // A heartbeat with round 0 only announces the commit index, and needs no reply.
  if (m.round === 0) return;
  const reports = reportsOf(s);
  s.outbox.send({
    type: 'heartbeat-reply',
    from: s.id,
    to: m.from,
    term: s.term,
    round: m.round,
    ...(reports.length > 0 ? { reports } : {}),
  });
  takeDuty(s, m);
}

/**
 * Returns a description of the loss if a heartbeat proves that this member has lost entries that it once made
 * durable, and otherwise null. The heartbeat's commit index never exceeds what this member has acknowledged
 * to the sender, and an acknowledgement waits for the disk.
 */
export function provenLoss(s: CoreState, m: Heartbeat): string | null {
  if (s.listensOnly || m.to !== s.id) return null;
  if (m.commit > s.log.lastIndex)
    return `it had acknowledged Raft log entry ${m.commit}, but its log ends at ${s.log.lastIndex}`;
  // The log may be long enough and still end in entries that this leader has replaced.
  if (m.commit > 0 && m.term > s.acknowledged_term && !isRelayed(m))
    return `it had acknowledged Raft log entries in term ${m.term}, but its log is from term ${s.acknowledged_term}`;
  return null;
}

/**
 * Commits up to a snapshot and returns true if the log already contains the snapshot's last entry. Such a
 * snapshot only shows that this prefix of the log is committed (thesis, figure 5.3, step 6).
 */
export function fastForward(s: CoreState, meta: SnapshotMeta): boolean {
  if (meta.index <= s.commit) return true;
  if (!s.log.matches(meta.index, meta.term)) return false;
  if (s.role !== 'follower') becomeFollower(s, s.term, 0);
  s.commitTo(meta.index);
  if (s.leader !== 0) acknowledge(s, meta.index);
  return true;
}

/** Call it after the log store and the state machine have been replaced by a snapshot. */
export function onInstalled(s: CoreState, meta: SnapshotMeta): void {
  if (meta.index <= s.commit) return;
  // Snapshot chunks do not pass through step(), so this member may not have entered the snapshot's term yet.
  if (meta.term > s.term || s.role !== 'follower') becomeFollower(s, Math.max(meta.term, s.term), 0);
  s.restore(meta);
  if (s.leader !== 0) acknowledge(s, meta.index);
}

/** @throws InvariantError for an entry that contradicts a committed one */
function isNew(s: CoreState, entry: Entry): boolean {
  const known = s.log.term(entry.index);
  if (entry.index > s.commit) return known !== entry.term;
  invariant(known === undefined || known === entry.term, () => {
    return `entry ${entry.index} of term ${entry.term} contradicts the committed one of term ${known}`;
  });
  return false;
}

function acknowledge(s: CoreState, index: number, to: MemberId = s.leader): void {
  s.acknowledged_term = s.term;
  s.outbox.send({
    type: 'append-reply',
    from: s.id,
    to,
    term: s.term,
    ok: true,
    index,
    hint_index: 0,
    hint_term: 0,
  });
}

function checkConsecutive(m: Append): void {
  m.entries.forEach((entry, i) => {
    invariant(entry.index === m.prev_index + 1 + i && entry.term <= m.term, () => {
      return `append from ${m.from} after ${m.prev_index} in term ${m.term} carries entry ${entry.index} of term ${entry.term}`;
    });
  });
}
