/**
 * Checks that relays forward only committed entries, and counts how often faults hit relays. A relay is a
 * Raft member that forwards the leader's entries to learners (docs/internals/consensus.md). This file checks
 * only the sent frames, and takes the relay tree from the leader.
 */
import type { MemberId } from '../../src/consensus/index.ts';
import { decodeFrame, encodeFrame } from '../../src/consensus/wire.ts';
import { typeByte } from './alter.ts';
import type { Member } from './member.ts';
import type { World } from './world.ts';

const nothing = { prev_index: 0, prev_term: 0, entries: [], commit: 0 } as const;
const append_type = typeByte(encodeFrame({ type: 'append', from: 1, to: 2, term: 1, ...nothing }));

/** Checks a frame that a non-leader sends. All entries that it relays must be committed. */
export function judgeRelayed(w: World, sender: Member, bytes: Uint8Array): void {
  if (typeByte(bytes) !== append_type || sender.status?.role === 'leader') return;
  const frame = decodeFrame(bytes);
  if (frame.type !== 'append' || frame.relayed !== true) return;
  for (const { index, term } of frame.entries)
    if (!w.oracle.isCommitted(index, term))
      w.oracle.fail(`relay ${frame.from} forwards entry ${index} of term ${term}, which is not committed`);
  if (frame.entries.length === 0) return;
  w.once(frame.to, isRelay(w, frame.from) ? 'learner fed by a relay' : 'fed while it heard no leader');
}

/**
 * Returns the relay of member `id` according to the leader. Returns 0 if the leader sends to it directly, or
 * if there is no leader.
 */
export function relayOf(w: World, id: MemberId): MemberId {
  return progress(w).find((of) => of.id === id)?.via ?? 0;
}

/** Returns whether member `id` relays to others, according to the leader. */
export function isRelay(w: World, id: MemberId): boolean {
  return progress(w).some(({ via }) => via === id);
}

/** Counts the loss of a relay. Call this just before a member's process ends. */
export function relayEnds(w: World, member: Member): void {
  if (isRelay(w, member.id)) w.marks.hit('relay lost');
}

function progress(w: World) {
  return w.knobs.relays === null ? [] : (w.leader?.running?.replica.progress() ?? []);
}
