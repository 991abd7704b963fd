/**
 * One table of the state: objects by key, in key order, with a hash that costs only what has changed since it
 * was last asked for. Objects are frozen when they are put, so that what is hashed later is what was put.
 *
 * The hash is the sum, modulo 2^256, of the SHA-256 of each object with its table and key: it does not depend
 * on the order of changes, and a change costs only the objects it touches (Bellare and Micciancio, "A New
 * Paradigm for Collision-Free Hashing: Incrementality at Reduced Cost", 1997, section 4: AdHASH).
 */

import { hash } from 'node:crypto';
import { canonical } from './canonical.ts';
import { deepFreeze, interned } from './plain-data.ts';
import { type Ranked, Ranking } from './ranking.ts';

const modulus = 1n << 256n;
const digest_hex_digits = 64;
/** In `prepareHash`, an object counts once more for each piece of this size. */
const chars_per_object = 4096;
const none: readonly never[] = Object.freeze([]);

/** Most terms have one key, and an array for it would take more memory than the term. */
type Keys = string | string[];

const listOf = (keys: Keys = []): string[] => (typeof keys === 'string' ? [keys] : keys);

/** The summand of one object. Lengths are written first, so that no two (table, key, value) share a text. */
export function objectDigest(table: string, key: string, value: unknown): bigint {
  return summandOf(table, key, value).digest;
}

interface Summand {
  readonly digest: bigint;
  /** The length of the text that had to be hashed for it. */
  readonly chars: number;
}

function summandOf(table: string, key: string, value: unknown): Summand {
  const text = `${table.length}:${table}${key.length}:${key}${canonical(value)}`;
  return { digest: BigInt(`0x${hash('sha256', text, 'hex')}`), chars: text.length };
}

/**
 * Of objects that were hashed before: they are frozen, so a hash is theirs for good, whichever table of
 * whichever state they are put in.
 */
const remembered = new WeakMap<
  object,
  { readonly table: string; readonly key: string; readonly digest: bigint }
>();

function rememberedSummand(table: string, key: string, value: unknown): Summand {
  if (typeof value !== 'object' || value === null) return summandOf(table, key, value);
  const known = remembered.get(value);
  if (known?.table === table && known.key === key) return { digest: known.digest, chars: 0 };
  const summand = summandOf(table, key, value);
  remembered.set(value, { table, key, digest: summand.digest });
  return summand;
}

export class Table<T> {
  readonly #name: string;
  readonly #objects = new Map<string, T>();
  /** The summands in {@link Table.#sum}. */
  readonly #digests = new Map<string, bigint>();
  /** Put or deleted, and not in the sum yet. */
  readonly #unsummed = new Set<string>();
  /** Always sorted by UTF-16 code unit. */
  readonly #keys: string[] = [];
  /** The object of each key, in the same place. */
  readonly #in_order: T[] = [];
  /** {@link Table.#in_order} as it was given out; null: not asked for since it changed. */
  #values: readonly T[] | null = null;
  #sum = 0n;
  /** {@link Table.#sum} as text; null: not asked since it changed. */
  #hash: string | null = null;
  readonly #termsOf: (object: T) => readonly string[];
  /**
   * The keys of each term, sorted: an answer must not depend on the order in which a replica got its objects.
   */
  readonly #by_term = new Map<string, Keys>();
  /** What {@link Table.find} gave out, of terms whose objects have not changed since. */
  readonly #found = new Map<string, readonly T[]>();
  /** null: it has no place among {@link Table.oldest}. */
  readonly rankOf: (object: T) => number | null;
  readonly #ranking = new Ranking();

  constructor(
    name: string,
    termsOf: (object: T) => readonly string[] = () => [],
    rankOf: (object: T) => number | null = () => null,
  ) {
    this.rankOf = rankOf;
    this.#termsOf = termsOf;
    this.#name = name;
  }

  get size(): number {
    return this.#objects.size;
  }

  get(key: string): T | undefined {
    return this.#objects.get(key);
  }

  /** @throws TypeError when the object is no plain data */
  digest(key: string): bigint | undefined {
    this.#sumUp(key);
    return this.#digests.get(key);
  }

  keys(): readonly string[] {
    return this.#keys;
  }

  /** The keys that begin with `prefix`, in order. */
  keysUnder(prefix: string): readonly string[] {
    const first = position(this.#keys, prefix);
    let end = first;
    while (this.#keys[end]?.startsWith(prefix)) end += 1;
    return this.#keys.slice(first, end);
  }

  /** In key order. The array is shared until the next change and must not be written to. */
  list(): readonly T[] {
    this.#values ??= Object.freeze(this.#in_order.slice());
    return this.#values;
  }

  /** Those that have a term, in key order. The array is shared until one of them changes, comes or goes. */
  find(term: string): readonly T[] {
    const keys = this.#by_term.get(term);
    if (keys === undefined) return none;
    const found = this.#found.get(term) ?? Object.freeze(listOf(keys).map((key) => this.#objects.get(key)!));
    this.#found.set(term, found);
    return found;
  }

  /** Something that belongs to the object has changed: it is found in new arrays, as if it had itself. */
  touch(key: string): void {
    const object = this.#objects.get(key);
    if (object !== undefined) for (const term of this.#termsOf(object)) this.#found.delete(term);
  }

  keysOf(term: string): readonly string[] {
    return listOf(this.#by_term.get(term));
  }

  /** So many of the lowest ranks, in order. */
  oldest(count: number): readonly Ranked[] {
    return this.#ranking.first(count);
  }

  put(given_key: string, value: T): void {
    const key = interned(given_key);
    const frozen = deepFreeze(value);
    const at = position(this.#keys, key);
    if (this.#objects.has(key)) this.#in_order[at] = frozen;
    else {
      this.#keys.splice(at, 0, key);
      this.#in_order.splice(at, 0, frozen);
    }
    this.#index(key, this.#termsOf(frozen), this.rankOf(frozen));
    this.#objects.set(key, frozen);
    this.#unsummed.add(key);
    this.#values = null;
  }

  delete(key: string): void {
    this.#index(key, [], null);
    if (!this.#objects.delete(key)) return;
    const at = position(this.#keys, key);
    this.#keys.splice(at, 1);
    this.#in_order.splice(at, 1);
    if (this.#digests.has(key)) this.#unsummed.add(key);
    else this.#unsummed.delete(key);
    this.#values = null;
  }

  /**
   * Takes at most this many changed objects into the hash, and returns their number. Large ones count as
   * several.
   */
  prepareHash(most: number): number {
    let count = 0;
    for (const key of this.#unsummed) {
      if (count >= most) break;
      count += 1 + Math.floor(this.#sumUp(key) / chars_per_object);
    }
    return Math.min(count, most);
  }

  /** @throws TypeError when an object is no plain data */
  hash(): string {
    for (const key of this.#unsummed) this.#sumUp(key);
    this.#hash ??= this.#sum.toString(16).padStart(digest_hex_digits, '0');
    return this.#hash;
  }

  /** Before the object at `key` changes: it is found by `terms` and `rank` from now on. */
  #index(key: string, terms: readonly string[], rank: number | null): void {
    const before = this.#objects.get(key);
    this.#ranking.move(key, before === undefined ? null : this.rankOf(before), rank);
    const had = before === undefined ? [] : this.#termsOf(before);
    for (const term of [...had, ...terms]) {
      this.#found.delete(term);
      if (had.includes(term) && terms.includes(term)) continue;
      const keys = listOf(this.#by_term.get(term));
      const at = position(keys, key);
      // An object may have a term twice.
      if (keys[at] === key) keys.splice(at, 1);
      if (terms.includes(term)) keys.splice(at, 0, key);
      if (keys.length === 0) this.#by_term.delete(term);
      else this.#by_term.set(interned(term), keys.length === 1 ? keys[0]! : keys);
    }
  }

  /**
   * Takes the object at `key`, or its absence, into the sum. Returns the number of characters that it has
   * hashed.
   */
  #sumUp(key: string): number {
    if (!this.#unsummed.has(key)) return 0;
    const before = this.#digests.get(key) ?? 0n;
    const value = this.#objects.get(key);
    const { digest: after, chars } =
      value === undefined ? { digest: 0n, chars: 0 } : rememberedSummand(this.#name, key, value);
    if (value === undefined) this.#digests.delete(key);
    else this.#digests.set(key, after);
    this.#unsummed.delete(key);
    if (after === before) return chars;
    this.#sum = (this.#sum + after - before + modulus) % modulus;
    this.#hash = null;
    return chars;
  }
}

/** Where `key` is, or belongs. */
function position(keys: readonly string[], key: string): number {
  const last = keys.at(-1);
  // New objects mostly sort last (jobs, steps).
  if (last === undefined || last < key) return keys.length;
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (keys[middle]! < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
