/** Delays that grow with each failed attempt. */

/** Returns `first` for step 0, and `factor` times as much for each further step, up to `most`. */
export const backoffDelay = (first: number, most: number, step: number, factor: number = 2): number =>
  Math.min(most, first * factor ** step);

/**
 * Returns a longer delay on each call, as {@link backoffDelay} does. With `random`, each delay has a jitter
 * of up to a quarter, so that a hundred hosts that lost the same peer do not all retry at once.
 */
export class Backoff {
  readonly #min_ms: number;
  readonly #max_ms: number;
  readonly #random: () => number;
  #step = 0;

  constructor(min_ms: number, max_ms: number, random: () => number = () => 0.5) {
    this.#min_ms = min_ms;
    this.#max_ms = max_ms;
    this.#random = random;
  }

  /** Milliseconds until the next attempt. */
  next(): number {
    return backoffDelay(this.#min_ms, this.#max_ms, this.#step++) * (0.75 + this.#random() / 2);
  }

  reset(): void {
    this.#step = 0;
  }
}
