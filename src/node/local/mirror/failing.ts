/** For how long a second copy has failed at every attempt to bring it up to date. Pure. */

export interface Failing {
  /** `since` of the pair that it belongs to. */
  readonly pair: number;
  readonly first_ms: number;
  readonly last_ms: number;
}

/** Attempts are 5 minutes apart at most: after so long without a failure one is going well. */
const forgotten_ms = 420_000;

const holds = (known: Failing | null, pair: number, now_ms: number): known is Failing =>
  known?.pair === pair && now_ms - known.last_ms < forgotten_ms;

/** It has failed now. */
export function failedAgain(known: Failing | null, pair: number, now_ms: number): Failing {
  return { pair, first_ms: holds(known, pair, now_ms) ? known.first_ms : now_ms, last_ms: now_ms };
}

/** It takes a failure after the patience has run out: waiting alone tells nothing. */
export function keepsFailing(
  known: Failing | null,
  pair: number,
  now_ms: number,
  patience_ms: number,
): boolean {
  return holds(known, pair, now_ms) && known.last_ms - known.first_ms >= patience_ms;
}
