/**
 * Transfers the leadership to another voter (Ongaro's thesis, section 3.10). The leader brings the target up
 * to date, and then tells it to campaign at once. It accepts no proposals meanwhile, and gives up after an
 * election timeout.
 */

import type { MemberId } from '../types.ts';
import type { ProposeResult } from './core-api.ts';
import type { CoreState } from './core-state.ts';
import { giveUpTransfer, handOver, mostAdvanced } from './leader.ts';

/** @param to The target, or 0 to choose the reachable voter with the longest matching log. */
export function transfer(s: CoreState, to: MemberId): ProposeResult {
  if (s.role !== 'leader') return { ok: false, reason: 'not-leader', detail: `member ${s.id} is ${s.role}` };
  const target = to === 0 ? mostAdvanced(s) : to;
  if (target === 0) {
    return {
      ok: false,
      reason: 'refused',
      detail: 'no other voter was reachable within an election timeout',
    };
  }
  if (target === s.id)
    return { ok: false, reason: 'refused', detail: `member ${s.id} is already the leader` };
  if (!s.configuration.voters.includes(target)) {
    const voters = s.configuration.voters.join(', ');
    return { ok: false, reason: 'refused', detail: `member ${target} is not a voter (voters: ${voters})` };
  }
  const fault = s.faulty.get(target);
  if (fault !== undefined)
    return { ok: false, reason: 'refused', detail: `the storage of member ${target} is damaged: ${fault}` };
  if (s.lead.transfer?.to !== target) {
    giveUpTransfer(s);
    s.lead.transfer = { to: target, elapsed: 0, told: false };
  }
  continueTransfer(s);
  return { ok: true, first_index: s.log.lastIndex, term: s.term };
}

/** Tells the target of the transfer to campaign, once it has all of the leader's entries. */
export function continueTransfer(s: CoreState): void {
  const { transfer: under_way, progress } = s.lead;
  if (under_way === null || under_way.told) return;
  if (progress.get(under_way.to)?.match !== s.log.lastIndex) return;
  under_way.told = true;
  s.outbox.send({ type: 'timeout-now', from: s.id, to: under_way.to, term: s.term });
}

/** Gives up the leadership at once. It does nothing if this member is not the leader. */
export function stepDown(s: CoreState): void {
  if (s.role === 'leader') handOver(s);
}
