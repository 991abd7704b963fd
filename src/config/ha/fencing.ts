/**
 * Evaluates a host's watchdog (docs/internals/fencing.md, "Watchdog"): how long the leader must wait because
 * of it, and whether it is certain to reset a host that hangs completely. Also has helpers for the periods in
 * which high availability is suspended ("disarmed"). The functions have no side effects.
 */

import { type Lifetimes, lifetimeKey } from '../lifetimes/lifetime.ts';
import type { Disarmed, HaParams, Meta, Node } from '../model.ts';
import type { HeldLease } from './failover-timeout.ts';

/**
 * Returns the lease timing to assume for a node from which the leader has had no heartbeat. These are the
 * configured values, but `kill_ms` is raised to the node's watchdog timeout if that is longer.
 */
export function loggedLease(
  ha: Pick<HaParams, 'lease_ms' | 'guard_slack_ms' | 'kill_ms'>,
  node: Pick<Node, 'watchdog'> | undefined,
): HeldLease {
  const { lease_ms, guard_slack_ms, kill_ms } = ha;
  return { lease_ms, guard_slack_ms, kill_ms: Math.max(kill_ms, node?.watchdog?.timeout_ms ?? 0) };
}

/**
 * Returns '' if the node is fenced by a tested watchdog. Otherwise returns the reason why its fencing relies
 * only on the expiry of its lease.
 */
export function timeOnlyReason({ watchdog }: Pick<Node, 'watchdog'>): string {
  if (watchdog === undefined || watchdog.identity === '') return 'no watchdog';
  const { identity, timeout_ms, time_only, test } = watchdog;
  if (time_only !== '') return time_only;
  if (test?.identity !== identity || test.timeout_ms !== timeout_ms)
    return 'its watchdog was never tested (skein node fence-test)';
  return '';
}

/**
 * Whether the disarmed period `id` still lasts. When it is over, each node that it has disarmed must arm
 * itself again.
 */
export function isDisarmInEffect(meta: Meta | undefined, id: string | undefined): boolean {
  return id !== undefined && (meta?.disarmed?.id === id || meta?.shutdown_disarm === id);
}

/**
 * Returns the seconds until HA is armed again automatically. This is an estimate, because it compares the
 * wall clocks of two hosts. If they say that the period is over, what its lifetime has left is still to come.
 */
export function disarmedLeft_s(state: Lifetimes, { id, time, for_s }: Disarmed, wall_s: number): number {
  const by_clock_s = Math.min(for_s, time + for_s - wall_s);
  const lifetime = state.get('lifetimes', lifetimeKey('disarm', id));
  const by_count_s = lifetime ? lifetime.lasts_s - lifetime.passed_s : by_clock_s;
  return Math.round(Math.max(0, by_clock_s > 0 ? Math.min(by_clock_s, by_count_s) : by_count_s));
}
