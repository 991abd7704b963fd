/**
 * A seeded random generator for simulations. The same seed and the same calls give the same results, and
 * nothing here reads a clock or another source of randomness.
 *
 * It supports swarm testing (Groce et al., "Swarm Testing", ISSTA 2012): the rate ("knob") of every fault is
 * chosen at random for each run and may be zero, so that faults do not hide one another.
 */
import { seededRandom } from '../../src/consensus/testing/virtual-env.ts';

export class Knobs {
  /** Uniform in [0, 1). */
  readonly random: () => number;

  /** @param seed Only its low 32 bits are used. */
  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  /**
   * Returns true with probability `p`. It consumes a random number even if `p` is 0 or 1, so that changing
   * `p` does not shift later results.
   */
  chance(p: number): boolean {
    return this.random() < p;
  }

  /** Uniform in [low, high). */
  range(low: number, high: number): number {
    return low + this.random() * (high - low);
  }

  /** A whole number from `low` to `high`, both included. */
  integer(low: number, high: number): number {
    return low + Math.floor(this.random() * (high - low + 1));
  }

  /**
   * Returns `draw()` with probability `p`, and otherwise `off`. This switches a feature on or off for a run.
   */
  maybe<T>(p: number, draw: () => T, off: T): T {
    return this.chance(p) ? draw() : off;
  }

  /**
   * Returns a random item.
   * @throws RangeError if `items` is empty.
   */
  pick<T>(items: readonly T[]): T {
    if (items.length === 0) throw new RangeError('pick: expected at least one item');
    return items[Math.floor(this.random() * items.length)]!;
  }

  /** Returns the items in random order (Fisher-Yates shuffle). */
  shuffle<T>(items: readonly T[]): T[] {
    const drawn = [...items];
    for (let i = drawn.length - 1; i > 0; i--) {
      const j = this.integer(0, i);
      [drawn[i], drawn[j]] = [drawn[j]!, drawn[i]!];
    }
    return drawn;
  }

  /**
   * Returns an exponentially distributed number with this mean, capped at `limit`. It models the time between
   * independent events.
   */
  exponential(mean: number, limit = 20 * mean): number {
    return Math.min(limit, -mean * Math.log(1 - this.random()));
  }

  /**
   * Returns a separate generator for one part of a run, so that its use does not change the numbers that
   * other parts get.
   */
  fork(): Knobs {
    return new Knobs(Math.floor(this.random() * 2 ** 32));
  }
}
