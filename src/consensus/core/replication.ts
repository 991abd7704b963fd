/**
 * The sender's side of replication: which entries go to which member, and what the replies mean (Ongaro's
 * thesis, sections 3.5 and 10.2.1). Entries are sent when the caller next collects the core's output, so
 * proposals of one event-loop turn travel together. They may leave before they are on the leader's disk,
 * which is only one of the copies in a majority.
 */

import { invariant } from '../invariant.ts';
import type { Entry, MemberId, Message } from '../types.ts';
import { batchEnd } from './batching.ts';
import type { CoreState } from './core-state.ts';
import type { Progress } from './progress.ts';
import { takeBackBelow } from './relay-plan.ts';

type AppendReply = Extract<Message, { type: 'append-reply' }>;

/**
 * Returns the last index that is known to match and be durable on `id`, or undefined if it is untracked or
 * has damaged storage.
 */
export function matchOf(s: CoreState, id: MemberId): number | undefined {
  if (s.faulty.has(id)) return undefined;
  return id === s.id ? s.log.durable : s.lead.progress.get(id)?.match;
}

/**
 * Sends missing entries to the members that the leader serves directly, as far as flow control and batching
 * allow.
 */
export function replicate(s: CoreState): void {
  for (const progress of s.lead.progress.values()) {
    while (!progress.paused && isBehind(s, progress)) sendAppend(s, progress);
  }
}

/**
 * Sends one append, or a snapshot if the entries are gone. The append is empty if `bare` is set or flow
 * control is paused.
 */
export function sendAppend(s: CoreState, progress: Progress, bare = false): void {
  const prev_index = progress.next - 1;
  const prev_term = s.log.term(prev_index);
  if (prev_term === undefined) {
    invariant(
      prev_index < s.log.firstIndex,
      () => `append after ${prev_index} to a log that ends at ${s.log.lastIndex}`,
    );
    s.outbox.send({ type: 'snapshot', from: s.id, to: progress.id, term: s.term, meta: s.image });
    progress.awaitSnapshot(s.image.index);
    takeBackBelow(s, progress.id);
    return;
  }
  const entries =
    bare || progress.paused
      ? []
      : s.log.slice(progress.next, lastToSend(s, progress), s.options.max_append_bytes);
  sendEntries(s, progress, prev_term, entries);
}

/**
 * Sends entries from `progress.next` on, and records that. A learner that forwards entries marks them as
 * `relayed`.
 */
export function sendEntries(
  s: CoreState,
  progress: Progress,
  prev_term: number,
  entries: readonly Entry[],
  relayed: { readonly relayed?: true } = {},
): void {
  const prev_index = progress.next - 1;
  s.outbox.send({
    type: 'append',
    from: s.id,
    to: progress.id,
    term: s.term,
    prev_index,
    prev_term,
    entries,
    commit: s.commit,
    ...relayed,
  });
  const bytes = entries.reduce((sum, entry) => sum + entry.data.length, 0);
  const last = prev_index + entries.length;
  progress.sent(last, bytes, Math.min(s.commit, last));
}

/**
 * Handles a reply to an append. Returns true if it shows that more of the member's log matches, or ends the
 * search for the point where the two logs agree (the `probe` state).
 */
export function onAppendReply(s: CoreState, progress: Progress, m: AppendReply): boolean {
  invariant(!m.ok || m.index <= s.log.lastIndex, () => {
    return `member ${m.from} acknowledged ${m.index}, the log ends at ${s.log.lastIndex}`;
  });
  if (!m.ok) {
    const agreement = m.hint_term > 0 ? s.log.agreement(m.hint_index, m.hint_term) : m.hint_index;
    // A member with damaged storage empties its log, possibly more than once, so it may lack entries that it
    // acknowledged.
    if (s.faulty.has(m.from) && m.index <= progress.match) progress.forget();
    progress.rejected(m.index, agreement);
    return false;
  }
  const news = progress.acknowledged(m.index);
  if (progress.state === 'snapshot' && progress.match + 1 >= s.log.firstIndex) progress.snapshotInstalled();
  return news;
}

/**
 * Handles a reply to a heartbeat, which normally shows that earlier messages have arrived or are lost. A
 * member that still lacks entries is sent an append even if its window is full, because a rejection then
 * reveals a lost append. This append is empty, because entries sent after the heartbeat may still be in
 * transit, as the first append of a term is.
 */
export function onHeartbeatReply(s: CoreState, progress: Progress): void {
  progress.resume();
  if (progress.state === 'snapshot') return;
  if (progress.match < lastToSend(s, progress) || progress.state === 'probe') sendAppend(s, progress, true);
}

function lastToSend(s: CoreState, { id, next }: Progress): number {
  return s.adaptive && s.lead.relays.tree.has(id) ? Math.max(batchEnd(s), next - 1) : s.log.lastIndex;
}

function isBehind(s: CoreState, progress: Progress): boolean {
  if (progress.next <= lastToSend(s, progress)) return true;
  if (progress.state === 'probe') return true;
  return progress.commit_sent < Math.min(s.commit, progress.next - 1) && s.options.defer_commit !== true;
}

/**
 * Returns the commit index if a member has committed entries without having been told so, and otherwise 0.
 */
export function untoldCommit(s: CoreState): number {
  return [...s.lead.progress.values()].some((of) => isUntold(s, of, s.commit)) ? s.commit : 0;
}

/**
 * Sends the commit index to the members that have not been sent one of at least `upto`. It uses a heartbeat
 * with the round number 0, which gets no reply. If that is lost, the next heartbeat repeats the index. A
 * member with damaged storage accepts the index only from appends.
 */
export function tellCommit(s: CoreState, upto: number): void {
  for (const progress of s.lead.progress.values()) {
    if (!isUntold(s, progress, upto)) continue;
    if (s.faulty.has(progress.id)) {
      sendAppend(s, progress, true);
      continue;
    }
    const commit = Math.min(progress.match, s.commit);
    s.outbox.send({ type: 'heartbeat', from: s.id, to: progress.id, term: s.term, commit, round: 0 });
    progress.commit_sent = commit;
  }
}

function isUntold(s: CoreState, progress: Progress, upto: number): boolean {
  return progress.state === 'replicate' && progress.commit_sent < Math.min(progress.match, s.commit, upto);
}
