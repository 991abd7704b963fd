/**
 * Detects that many agents get too little CPU time, so that the leader can slow down before they lose their
 * leases. It relies on the timer delays that they report, and not on missing heartbeats, because an
 * unreachable node may be dead, and repair must then be fast.
 */
import type { LeaseRenewal } from '../ha/ha-types.ts';

const late_ms = 150;
/** A few busy hosts are no reason to slow down the repairs on all others. */
const min_late_nodes = 8;
const min_late_share = 0.1;

export interface OverloadWatch {
  note(renewal: Pick<LeaseRenewal, 'node' | 'lease_ms' | 'timer_delay_ms'>, now_ms: number): void;
  isOverloaded(nodes: number, now_ms: number): boolean;
}

export function createOverloadWatch(): OverloadWatch {
  const late_until_ms = new Map<string, number>();
  return {
    note({ node, lease_ms, timer_delay_ms = 0 }, now_ms) {
      if (timer_delay_ms >= late_ms) late_until_ms.set(node, now_ms + lease_ms);
      else late_until_ms.delete(node);
    },
    isOverloaded(nodes, now_ms) {
      for (const [node, until_ms] of late_until_ms) if (until_ms <= now_ms) late_until_ms.delete(node);
      return late_until_ms.size >= Math.max(min_late_nodes, min_late_share * nodes);
    },
  };
}
