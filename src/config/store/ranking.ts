/**
 * Keys in the order of a number that their objects have. It depends on what is there alone, not on how it
 * came there.
 */

/** A key with its number. */
export type Ranked = readonly [rank: number, key: string];

/** By number, then by key. */
export function byRank([a, a_key]: Ranked, [b, b_key]: Ranked): number {
  return a - b || (a_key < b_key ? -1 : a_key > b_key ? 1 : 0);
}

/** Kept in order at each change, so that nobody sorts thousands for the first. */
export class Ranking {
  readonly #sorted: Ranked[] = [];

  first(count: number): readonly Ranked[] {
    return this.#sorted.slice(0, count);
  }

  /** null: it had no rank, or has none from now on. */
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
