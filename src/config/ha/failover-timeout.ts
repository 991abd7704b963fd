/**
 * Computes the failover timeout: how long the leader must wait after a node's last lease renewal before it
 * treats the node as lost (docs/internals/fencing.md, rule 6 for the leader).
 */
import type { HaParams } from '../model.ts';

/**
 * The timing parameters that the node's keeper (the supervisor process that stops its guests when the lease
 * expires) may still be using. These are the largest values that it may have, not necessarily the latest
 * ones.
 */
export interface HeldLease {
  readonly lease_ms: number;
  readonly guard_slack_ms: number;
  readonly kill_ms: number;
}

/**
 * Returns the failover timeout in milliseconds, rounded up: (lease + guard slack + 2 × kill time) × (1 + 2 ×
 * drift) + margin. In docs/internals/fencing.md this is T = (L + K + 2 W)(1 + 2 drift) + G. The kill time
 * counts twice because a keeper that stalls may act once more, late. The drift counts twice because both
 * clocks may be off, in opposite directions.
 */
export function horizonMs(ha: Pick<HaParams, 'drift' | 'margin_ms'>, held: HeldLease): number {
  const own_ms = held.lease_ms + held.guard_slack_ms + 2 * held.kill_ms;
  return Math.ceil(own_ms * (1 + 2 * ha.drift) + ha.margin_ms);
}

/**
 * A temporary margin that keeps the failover timeout from shrinking until the leases from before a change
 * have expired, which takes `wait_ms`.
 */
export interface Shrinking {
  /** The value of the HA parameter `margin_ms` during the wait. */
  readonly margin_ms: number;
  readonly wait_ms: number;
}

/**
 * Returns the temporary margin for a change that shortens leases, or null if no lease gets shorter. A host
 * that became unreachable just before the change still holds a longer lease. A leader that is elected after
 * the change has had no contact with that host, and cannot know this.
 */
export function shrinking(before: HaParams, changes: Partial<HaParams>): Shrinking | null {
  const { lease_ms = before.lease_ms, guard_slack_ms = before.guard_slack_ms } = changes;
  const wait_ms = horizonMs(before, before);
  const less_ms = wait_ms - horizonMs(before, { ...before, lease_ms, guard_slack_ms });
  return less_ms > 0 ? { margin_ms: (changes.margin_ms ?? before.margin_ms) + less_ms, wait_ms } : null;
}
