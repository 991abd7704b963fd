/**
 * A relay is a learner that forwards heartbeats and committed entries to other learners, its children, and
 * reports their progress towards the leader (docs/internals/consensus.md). Each heartbeat renews this
 * assignment, its "duty".
 *
 * A relay must never send an entry that could still be replaced, send heartbeats for a leader that it has
 * lost, or start a new term. If it cannot serve a child, it stops reporting that child, and the leader then
 * takes the child over.
 */

import type { MemberId, Message, RelayBranch, RelayReport } from '../types.ts';
import { batchEnd, closeBatch } from './batching.ts';
import type { CoreState } from './core-state.ts';
import { learnerDelayTicks } from './pace.ts';
import { Progress } from './progress.ts';
import type { Child } from './relay-types.ts';
import { sendEntries } from './replication.ts';

type Heartbeat = Extract<Message, { type: 'heartbeat' }>;
type Reply = Extract<Message, { type: 'append-reply' | 'heartbeat-reply' }>;

/**
 * The duty lasts for this many heartbeat intervals, plus the extra interval between heartbeats to learners
 * (`learnerDelayTicks`). If learners get every heartbeat, the duty thus survives two lost heartbeats in a
 * row.
 */
const duty_heartbeats = 3;

/** Whether the message is an append or a heartbeat that was forwarded on the leader's behalf. */
export function isRelayed(m: Message): boolean {
  if (m.type === 'append') return m.relayed === true;
  return m.type === 'heartbeat' && m.relay !== undefined && m.relay.leader !== m.from;
}

/**
 * Whether this member may accept a forwarded message. Voters and learners both accept committed entries. A
 * member that may campaign accepts no forwarded heartbeat, because it must notice when the leader itself is
 * unreachable.
 */
export function mayBeFed(s: CoreState, m: Message): boolean {
  if (s.listensOnly || m.faulty !== undefined) return false;
  if (m.type !== 'heartbeat') return m.term >= s.term && s.role !== 'leader';
  if (s.promotable) return false;
  if (m.relay === undefined || m.relay.leader === s.id || m.term < s.term) return false;
  return m.term > s.term || m.round > s.relayed_round;
}

/** Accepts the relay assignment that came with a heartbeat, and forwards the heartbeat to the children. */
export function takeDuty(s: CoreState, m: Heartbeat): void {
  if (m.relay === undefined || m.relay.below.length === 0) s.relaying = null;
  if (m.relay === undefined) return;
  const { leader, below } = m.relay;
  s.relayed_round = m.round;
  if (below.length === 0) return;
  closeBatch(s);
  const before = s.relaying?.term === s.term ? s.relaying.children : new Map<MemberId, Child>();
  const children = new Map<MemberId, Child>();
  for (const branch of below) {
    if (branch.id === s.id || branch.id === leader) continue;
    const child = before.get(branch.id) ?? newChild(s, branch.id);
    children.set(branch.id, child);
    passOn(s, child, m.round, leader, branch.below);
  }
  const until = s.now + duty_heartbeats * s.options.heartbeat_ticks + learnerDelayTicks(s);
  s.relaying = { term: s.term, leader, until, children };
}

/** Returns the progress of the learners below this relay, for its next heartbeat reply. */
export function reportsOf(s: CoreState): readonly RelayReport[] {
  const reports: RelayReport[] = [];
  for (const { progress, round, reports: below, lost } of s.relaying?.children.values() ?? []) {
    if (lost || round === 0) continue;
    reports.push({ id: progress.id, match: progress.match, round }, ...below);
  }
  return reports;
}

/** Sends every child the committed entries that it lacks, as far as flow control and batching allow. */
export function feedChildren(s: CoreState): void {
  const { relaying } = s;
  if (relaying === null) return;
  if (relaying.term !== s.term || s.role !== 'follower' || s.now > relaying.until) {
    s.relaying = null;
    return;
  }
  for (const child of relaying.children.values()) {
    while (!child.lost && !child.progress.paused && lacks(s, child)) feed(s, child, false);
  }
}

/**
 * Handles a child's reply. Only a reply of this relay's term is used, because a child answers only messages
 * of its own term.
 */
export function onChildReply(s: CoreState, m: Reply): void {
  const child = s.relaying?.children.get(m.from);
  if (child === undefined || s.relaying?.term !== m.term || s.term !== m.term) return;
  const { progress } = child;
  if (m.faulty !== undefined) {
    child.lost = true;
  } else if (m.type === 'append-reply') {
    if (m.ok) progress.acknowledged(m.index);
    else
      progress.rejected(m.index, m.hint_term > 0 ? s.log.agreement(m.hint_index, m.hint_term) : m.hint_index);
  } else {
    child.round = Math.max(child.round, m.round);
    child.reports = m.reports ?? [];
    // Like the leader, the relay sends an empty append. If an earlier append was lost, the child's rejection
    // reveals that.
    if (!child.lost && (progress.match < batchEnd(s) || progress.state === 'probe')) feed(s, child, true);
  }
}

function newChild(s: CoreState, id: MemberId): Child {
  return { progress: new Progress(id, s.commit + 1, s.now, s.options), round: 0, reports: [], lost: false };
}

function passOn(
  s: CoreState,
  { progress }: Child,
  round: number,
  leader: MemberId,
  below: readonly RelayBranch[],
): void {
  s.outbox.send({
    type: 'heartbeat',
    from: s.id,
    to: progress.id,
    term: s.term,
    commit: Math.min(progress.match, s.commit),
    round,
    relay: { leader, below },
  });
}

/** Whether the child needs an append. A child that is ahead of this relay's commit index needs none. */
function lacks(s: CoreState, { progress }: Child): boolean {
  if (progress.next > s.commit + 1) return false;
  return progress.state === 'probe' || progress.next <= batchEnd(s);
}

function feed(s: CoreState, child: Child, bare: boolean): void {
  const { progress } = child;
  const prev_index = progress.next - 1;
  if (prev_index > s.commit) return;
  const prev_term = s.log.term(prev_index);
  if (prev_term === undefined) {
    child.lost = true;
    return;
  }
  const entries = bare ? [] : s.log.slice(progress.next, s.commit, s.options.max_append_bytes);
  sendEntries(s, progress, prev_term, entries, { relayed: true });
}
