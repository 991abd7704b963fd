/**
 * Detects a resync whose attempts keep failing. Each attempt is too short for stalls.ts to detect a stall.
 * This file does no I/O.
 */

export interface Setbacks {
  readonly first_ms: number;
  readonly last_ms: number;
  /** The smallest amount that was left to copy at any of the failed attempts. */
  readonly left_bytes: number;
  readonly cause: string;
}

const stalled_after_ms = 20_000;
/**
 * Failures are forgotten after this time, which is longer than an attempt that times out plus the pause after
 * it.
 */
const forgotten_after_ms = 20_000;

/**
 * Returns the pause before the next attempt, which is 0 unless attempts have failed repeatedly. The pause is
 * needed because each attempt on a hanging secondary stalls the guest.
 */
export const restAfter = (setbacks: Setbacks | null): number =>
  setbacks !== null && setbacks.last_ms > setbacks.first_ms ? forgotten_after_ms / 2 : 0;

export function addSetback(
  before: Setbacks | null,
  cause: string,
  left_bytes: number,
  now_ms: number,
): Setbacks {
  const continues =
    before !== null && now_ms - before.last_ms < forgotten_after_ms && left_bytes >= before.left_bytes;
  return { ...(continues ? before : { first_ms: now_ms, left_bytes }), last_ms: now_ms, cause };
}

/** Returns the cause of the last failure if the resync is stalled, and otherwise null. */
export function stallCause(setbacks: Setbacks | null, now_ms: number): string | null {
  if (setbacks === null || now_ms - setbacks.last_ms >= forgotten_after_ms) return null;
  return setbacks.last_ms - setbacks.first_ms >= stalled_after_ms ? setbacks.cause : null;
}
