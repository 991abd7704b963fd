/**
 * What a host's watchdog is worth (docs/internals/fencing.md, "Watchdog"): how long it makes a leader wait,
 * and whether a host that stands still as a whole is sure to be reset by it. Pure.
 */

import type { Disarmed, HaParams, Meta, Node } from '../model.ts';
import type { HeldLease } from './failover-timeout.ts';

/**
 * What may be in force on a node that nobody has heard: what is set, and its watchdog's W if that is longer.
 */
export function loggedLease(
  ha: Pick<HaParams, 'lease_ms' | 'guard_slack_ms' | 'kill_ms'>,
  node: Pick<Node, 'watchdog'> | undefined,
): HeldLease {
  const { lease_ms, guard_slack_ms, kill_ms } = ha;
  return { lease_ms, guard_slack_ms, kill_ms: Math.max(kill_ms, node?.watchdog?.timeout_ms ?? 0) };
}

/** '' when the node is fenced by its watchdog; otherwise why it is protected by time only. */
export function timeOnlyReason({ watchdog }: Pick<Node, 'watchdog'>): string {
  if (watchdog === undefined || watchdog.identity === '') return 'no watchdog';
  const { identity, timeout_ms, time_only, test } = watchdog;
  if (time_only !== '') return time_only;
  if (test?.identity !== identity || test.timeout_ms !== timeout_ms)
    return 'its watchdog was never tested (skein node fence-test)';
  return '';
}

/** Whether the disarming `id` is still in effect. A node that it has disarmed must arm again afterwards. */
export function isDisarmInEffect(meta: Meta | undefined, id: string | undefined): boolean {
  return id !== undefined && (meta?.disarmed?.id === id || meta?.shutdown_disarm === id);
}

/** Seconds until it arms again by itself, as far as two wall clocks agree. */
export function disarmedLeft_s({ time, for_s }: Disarmed, wall_s: number): number {
  return Math.round(Math.min(for_s, Math.max(0, time + for_s - wall_s)));
}
