/**
 * Decides when the keeper restarts an agent that has exited. The delay doubles from 0.1 s to 10 s. After repeated fatal
 * errors the agent stays down. If an administrator can fix the cause (a full disk, or a version that is too old), the
 * keeper never stops trying.
 */

/** The agent's exit status for a broken invariant or a failed disk (EX_SOFTWARE of sysexits.h). */
export const fatal_status = 70;
/** The agent's exit status when its disk is full or its quota used up. */
export const disk_full_status = 71;
/** The agent's exit status when its version does not know the cluster's feature level. */
export const unknown_level_status = 72;
/** The exit statuses whose cause an administrator can fix, each with the message that the keeper logs once. */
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
 * The longest delay while HA-managed guests run. Even an agent that keeps crashing may then renew the lease often
 * enough to keep them running.
 */
export const max_guarded_delay_ms = 2_000;
/** An agent that lived this long starts afresh with the shortest delay. */
export const stable_ms = 60_000;
export const max_fatal_in_a_row = 5;

export interface RestartState {
  /** The delay before the next restart after an ordinary exit. */
  readonly delay_ms: number;
  readonly fatal_in_a_row: number;
}

export const initial_restart: RestartState = { delay_ms: first_delay_ms, fatal_in_a_row: 0 };

export interface RestartDecision {
  readonly state: RestartState;
  /** The delay before the restart, or null if the agent stays down until an administrator restarts the keeper. */
  readonly wait_ms: number | null;
}

/**
 * @param status the exit status, or null if a signal ended the agent
 * @param most_ms the longest delay after an ordinary exit or a full disk
 * @param guards whether HA-managed guests are running
 */
export function nextRestart(
  state: RestartState,
  status: number | null,
  lived_ms: number,
  most_ms: number = max_delay_ms,
  guards = false,
): RestartDecision {
  if (fixable_exits.has(status)) return { state: { delay_ms: most_ms, fatal_in_a_row: 0 }, wait_ms: most_ms };
  if (status === fatal_status) {
    const fatal_in_a_row = (lived_ms >= stable_ms ? 0 : state.fatal_in_a_row) + 1;
    return {
      state: { delay_ms: max_delay_ms, fatal_in_a_row },
      wait_ms: fatal_in_a_row >= max_fatal_in_a_row ? null : max_delay_ms,
    };
  }
  const delay_ms = lived_ms >= stable_ms ? first_delay_ms : state.delay_ms;
  return {
    state: { delay_ms: Math.min(delay_ms * 2, most_ms), fatal_in_a_row: 0 },
    wait_ms: guards ? Math.min(delay_ms, max_guarded_delay_ms) : delay_ms,
  };
}
