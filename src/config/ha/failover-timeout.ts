/**
 * How long after a node's last lease renewal its loss may be acted upon (docs/internals/fencing.md, rule 6
 * for the leader).
 */
import type { HaParams } from '../model.ts';

/** What the node's keeper may still have in force: the largest values it may hold, not the ones set last. */
export interface HeldLease {
  readonly lease_ms: number;
  readonly guard_slack_ms: number;
  readonly kill_ms: number;
}

/**
 * T = (L + K + 2 W)(1 + 2 drift) + G, in milliseconds, rounded up. W counts twice because a keeper that
 * stalls may act once more, late; drift counts twice because both clocks may be off, in opposite directions.
 */
export function horizonMs(ha: Pick<HaParams, 'drift' | 'margin_ms'>, held: HeldLease): number {
  const own_ms = held.lease_ms + held.guard_slack_ms + 2 * held.kill_ms;
  return Math.ceil(own_ms * (1 + 2 * ha.drift) + ha.margin_ms);
}

/** The leases in force at a change, and how T is kept from shrinking before they are over. */
export interface Shrinking {
  /** G meanwhile. */
  readonly margin_ms: number;
  readonly wait_ms: number;
}

/**
 * For shorter leases: a host that fell silent just before them holds a longer one, and a leader that is
 * elected after them has not heard that host and cannot tell. null: no lease gets shorter.
 */
export function shrinking(before: HaParams, changes: Partial<HaParams>): Shrinking | null {
  const { lease_ms = before.lease_ms, guard_slack_ms = before.guard_slack_ms } = changes;
  const wait_ms = horizonMs(before, before);
  const less_ms = wait_ms - horizonMs(before, { ...before, lease_ms, guard_slack_ms });
  return less_ms > 0 ? { margin_ms: (changes.margin_ms ?? before.margin_ms) + less_ms, wait_ms } : null;
}
