/**
 * A bounded queue with one list for each caller. The callers take turns, and a caller that fills the queue
 * loses places to the others, so it can neither delay them for long nor lock them out.
 */

export interface WaitingLimits {
  /** The maximum weight of the waiting items, for all callers together. */
  readonly total: number;
  readonly of_caller: number;
}

export interface WaitingItem {
  /** The part of the limits that the item takes. The default is 1. */
  readonly weight?: number;
  /** Is called if the item gets no place in the queue, or loses its place to another caller. */
  refuse(): void;
}

const weightOf = (items: readonly WaitingItem[]): number =>
  items.reduce((sum, { weight = 1 }) => sum + weight, 0);

export class WaitingLists<Caller, Item extends WaitingItem> {
  readonly #limits: WaitingLimits;
  /** The caller whose turn is next comes first. No list is empty. */
  readonly #lists = new Map<Caller, Item[]>();

  constructor(limits: WaitingLimits) {
    this.#limits = limits;
  }

  /** In a full queue, the newest items of the caller with the most make room for a caller that has less. */
  add(caller: Caller, item: Item): void {
    const own = [...(this.#lists.get(caller) ?? []), item];
    if (weightOf(own) <= this.#limits.of_caller && this.#makeRoom(weightOf([item]), weightOf(own)))
      this.#lists.set(caller, own);
    else item.refuse();
  }

  /** Does nothing if the item is not waiting. */
  remove(caller: Caller, item: Item): void {
    const left = this.#lists.get(caller)?.filter((other) => other !== item) ?? [];
    if (left.length > 0) this.#lists.set(caller, left);
    else this.#lists.delete(caller);
  }

  /** Removes and returns the oldest item of the first caller that may start one, and ends its turn. */
  take(mayStart: (caller: Caller) => boolean = () => true): Item | undefined {
    for (const [caller, [item]] of this.#lists) {
      if (!mayStart(caller)) continue;
      this.remove(caller, item!);
      this.endTurn(caller);
      return item;
    }
    return undefined;
  }

  /** Puts the caller behind all others that are waiting now. */
  endTurn(caller: Caller): void {
    const own = this.#lists.get(caller);
    this.#lists.delete(caller);
    if (own) this.#lists.set(caller, own);
  }

  #makeRoom(needed: number, own_weight: number): boolean {
    for (;;) {
      const lists = [...this.#lists].map(([caller, items]) => ({ caller, items, weight: weightOf(items) }));
      if (lists.reduce((sum, { weight }) => sum + weight, needed) <= this.#limits.total) return true;
      const [heaviest] = lists.sort((a, b) => b.weight - a.weight);
      if (!heaviest || heaviest.weight <= own_weight) return false;
      const newest = heaviest.items.at(-1)!;
      this.remove(heaviest.caller, newest);
      newest.refuse();
    }
  }
}
