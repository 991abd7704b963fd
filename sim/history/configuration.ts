/**
 * The states of the linearizability search. A "configuration" is one way in which the history may have gone
 * so far: the register's value, and which operations have taken effect.
 */
import type { Value } from './values.ts';

export interface Configuration {
  readonly state: Value;
  /**
   * Which open operations (called, but not yet returned) have taken effect. It is the ID of an interned set
   * (int-sets.ts) of their slot numbers.
   */
  readonly done: number;
  /** Which operations with unknown outcome have taken effect, in the same form as `done`. */
  readonly used: number;
}

/** The configurations that one search has visited, indexed by `state`, then by `done`, then by `used`. */
export class Seen {
  readonly #by_state = new Map<Value, Map<number, number[]>>();

  isNew(c: Configuration): boolean {
    let by_done = this.#by_state.get(c.state);
    if (by_done === undefined) {
      by_done = new Map();
      this.#by_state.set(c.state, by_done);
    }
    const used = by_done.get(c.done);
    if (used === undefined) by_done.set(c.done, [c.used]);
    else if (used.includes(c.used)) return false;
    else used.push(c.used);
    return true;
  }

  /** Returns the `used` sets of all visited configurations with the same `state` and `done` as this one. */
  alike(c: Configuration): readonly number[] {
    return this.#by_state.get(c.state)?.get(c.done) ?? [];
  }
}
