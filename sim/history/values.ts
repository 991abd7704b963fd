/**
 * Interns the values of one register, so that the linearizability search can compare them by identity.
 * Objects and arrays are equal if their JSON with sorted keys is equal. Undefined and null both mean an empty
 * register.
 */
import type { Step } from './step.ts';

/**
 * An interned value, with counts of its remaining uses. The counts include only operations that are known and
 * have not returned yet.
 */
export interface Value {
  readonly shown: unknown;
  /** The number of operations that must see this value and whose end is known. */
  seen: number;
  /**
   * The number of operations that depend on this value: those that saw it, and compare-and-sets that failed
   * to.
   */
  mentions: number;
  /** The number of operations that set this value. */
  sources: number;
  /** The started operations of unknown outcome that may set this value, oldest first. */
  readonly unknowns: Step[];
}

function canonical(value: unknown): string {
  return JSON.stringify(value, (_, inner: unknown) =>
    typeof inner === 'object' && inner !== null && !Array.isArray(inner)
      ? Object.fromEntries(Object.entries(inner).sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0)))
      : inner,
  );
}

export class Values {
  #primitive = new Map<unknown, Value>();
  #composed = new Map<string, Value>();

  get size(): number {
    return this.#primitive.size + this.#composed.size;
  }

  of(raw: unknown): Value {
    const shown = raw ?? null;
    if (typeof shown === 'object' && shown !== null)
      return this.#known(this.#composed, canonical(shown), shown);
    return this.#known(this.#primitive, shown, shown);
  }

  /** Forgets all values that no remaining operation uses, except those in `kept`. */
  sweep(kept: ReadonlySet<Value>): void {
    for (const map of [this.#primitive, this.#composed]) {
      for (const [key, value] of map as Map<unknown, Value>) {
        const idle = value.mentions === 0 && value.sources === 0 && value.unknowns.length === 0;
        if (idle && !kept.has(value)) map.delete(key as never);
      }
    }
  }

  #known<K>(map: Map<K, Value>, key: K, shown: unknown): Value {
    let value = map.get(key);
    if (value === undefined) {
      value = { shown, seen: 0, mentions: 0, sources: 0, unknowns: [] };
      map.set(key, value);
    }
    return value;
  }
}
