/**
 * Keeps the keys of a table sorted by a number (the rank) of their objects. The order depends only on the
 * current contents, not on the order in which they were added.
 */

/** A key together with its rank. */
export type Ranked = readonly [rank: number, key: string];

/** Compares by rank, and then by key. */
export function byRank([a, a_key]: Ranked, [b, b_key]: Ranked): number {
  return a - b || (a_key < b_key ? -1 : a_key > b_key ? 1 : 0);
}

/**
 * A list of keys that is kept sorted at every change, so that finding the first ones does not require sorting
 * thousands.
 */
export class Ranking {
  readonly #sorted: Ranked[] = [];

  first(count: number): readonly Ranked[] {
    return this.#sorted.slice(0, count);
  }

  /**
   * Changes the rank of a key. `from` is null if the key had no rank before, and `to` is null if it has none
   * from now on.
   */
  move(key: string, from: number | null, to: number | null): void {
    if (from !== null) this.#sorted.splice(this.#position([from, key]), 1);
    if (to !== null) this.#sorted.splice(this.#position([to, key]), 0, [to, key]);
  }

  #position(wanted: Ranked): number {
    let low = 0;
    let high = this.#sorted.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (byRank(this.#sorted[middle]!, wanted) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
