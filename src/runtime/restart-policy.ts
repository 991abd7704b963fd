/**
 * Decides when the keeper (the host's supervisor process) restarts an agent that has exited. The delay
 * doubles from 0.1 s to 10 s. The keeper never stops trying, because only an agent can resume the guests that
 * were paused for lack of one.
 */

/** The agent's exit status for a broken invariant or a failed disk (EX_SOFTWARE of sysexits.h). */
export const fatal_status = 70;
/** The agent's exit status when its disk is full or its quota used up. */
export const disk_full_status = 71;
/** The agent's exit status when its version does not know the cluster's feature level. */
export const unknown_level_status = 72;
/**
 * The exit statuses whose cause an administrator can fix, each with the message that the keeper logs once.
 */
export const fixable_exits: ReadonlyMap<number | null, string> = new Map([
  [
    disk_full_status,
    'the disk with the data directory is full: the agent is restarted every 10 s until there is space',
  ],
  [
    unknown_level_status,
    "this version does not support the cluster's feature level (see the agent's log): the agent is restarted every 10 s until another version is installed",
  ],
]);

export const first_delay_ms = 100;
export const max_delay_ms = 10_000;
/**
 * The longest delay while HA-managed guests run. Even an agent that keeps crashing may then renew the lease
 * often enough to keep them running.
 */
export const max_guarded_delay_ms = 2_000;
/** An agent that lived this long starts afresh with the shortest delay. */
export const stable_ms = 60_000;
/**
 * An agent that keeps failing may still reach the leader each time before it exits. Its guests would then be
 * paused again and again, and never fail over. After this long, the keeper therefore waits once for longer
 * than the failover timeout.
 */
export const failing_limit_ms = 45_000;
export const failover_delay_ms = 45_000;
/**
 * The interval between two such long waits. It is long because, if all agents are failing, the wait does not
 * help and only delays their return.
 */
const failover_interval_ms = 900_000;

/**
 * The state of the host's HA-managed guests. It is `none` while HA is switched off (disarmed), and `paused`
 * if the lease is about to expire.
 */
export type GuardedGuests = 'none' | 'running' | 'paused';

export interface RestartState {
  /** The delay before the next restart after an ordinary exit. */
  readonly delay_ms: number;
  /**
   * For how long the agent's failures have kept guests paused. After a long wait for a failover it is
   * negative, which postpones the next such wait.
   */
  readonly failing_ms: number;
}

export const initial_restart: RestartState = { delay_ms: first_delay_ms, failing_ms: 0 };

export interface RestartDecision {
  readonly state: RestartState;
  readonly wait_ms: number;
  /** The delay is long enough for the guests to fail over. */
  readonly allows_failover: boolean;
}

/**
 * Decides how long to wait before the agent is started again.
 *
 * @param status The exit status, or null if a signal ended the agent.
 * @param most_ms The longest delay after an ordinary exit or a full disk.
 */
export function nextRestart(
  state: RestartState,
  status: number | null,
  lived_ms: number,
  most_ms: number = max_delay_ms,
  guests: GuardedGuests = 'none',
): RestartDecision {
  const before = lived_ms >= stable_ms ? initial_restart : state;
  const slow_ms = fixable_exits.has(status) ? most_ms : status === fatal_status ? max_delay_ms : null;
  const usual_ms = before.delay_ms;
  const delay_ms = slow_ms ?? Math.min(usual_ms * 2, most_ms);
  const wait_ms = slow_ms ?? (guests === 'none' ? usual_ms : Math.min(usual_ms, max_guarded_delay_ms));
  const pauses_guests = guests === 'paused' || (guests === 'running' && slow_ms !== null);
  if (pauses_guests && before.failing_ms >= failing_limit_ms) {
    const next = { delay_ms, failing_ms: failing_limit_ms - failover_interval_ms };
    return { state: next, wait_ms: failover_delay_ms, allows_failover: true };
  }
  const failing_ms =
    before.failing_ms + (pauses_guests ? (lived_ms < stable_ms ? lived_ms : 0) + wait_ms : 0);
  return { state: { delay_ms, failing_ms }, wait_ms, allows_failover: false };
}
