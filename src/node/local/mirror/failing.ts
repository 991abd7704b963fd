/**
 * Pure functions that track for how long a secondary replica has kept failing with storage errors.
 * Other failures, such as a lost connection, are not recorded here.
 */

export interface Failing {
  /**
   * Identifies the pair of replicas that failed. It is the disk's `mirror.since`, which changes when a
   * replica is replaced.
   */
  readonly pair: number;
  readonly first_ms: number;
  readonly last_ms: number;
}

/**
 * A series of failures ends after this long without a storage error. That exceeds the longest back-off, which
 * is 5 minutes.
 */
const forgotten_ms = 420_000;

const isOngoing = (known: Failing | null, pair: number, now_ms: number): known is Failing =>
  known?.pair === pair && now_ms - known.last_ms < forgotten_ms;

/** Records a failure at `now_ms`, which continues the known series of failures or begins a new one. */
export function failedAgain(known: Failing | null, pair: number, now_ms: number): Failing {
  return { pair, first_ms: isOngoing(known, pair, now_ms) ? known.first_ms : now_ms, last_ms: now_ms };
}

/**
 * Returns whether the series of failures has lasted for `min_duration_ms`. Time that has passed since the
 * last failure proves nothing and is ignored.
 */
export function keepsFailing(
  known: Failing | null,
  pair: number,
  now_ms: number,
  min_duration_ms: number,
): boolean {
  return isOngoing(known, pair, now_ms) && known.last_ms - known.first_ms >= min_duration_ms;
}
