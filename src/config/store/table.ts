/**
 * One table of the replicated state. It holds objects in key order, and maintains an incremental hash whose
 * cost depends only on the changes since it was last computed. Objects are frozen when they are stored, so
 * they cannot change before they are hashed.
 *
 * The hash is the sum, modulo 2^256, of the SHA-256 of each object with its table and key. It does not depend
 * on the order of changes, and a change only requires hashing the changed objects (Bellare and Micciancio, "A
 * New Paradigm for Collision-Free Hashing: Incrementality at Reduced Cost", 1997, section 4: AdHASH).
 */

import { hash } from 'node:crypto';
import { canonical } from './canonical.ts';
import { deepFreeze, interned } from './plain-data.ts';
import { type Ranked, Ranking } from './ranking.ts';

const modulus = 1n << 256n;
const digest_hex_digits = 64;
/** In the budget of `prepareHash`, a large object counts as one more object for each this many characters. */
const chars_per_object = 4096;
const none: readonly never[] = Object.freeze([]);

/**
 * The keys of the objects that have an index term, which is a text such as `name web1` by which objects are
 * looked up. Most terms have only one key, which is stored without an array to save memory.
 */
type Keys = string | string[];

const listOf = (keys: Keys = []): string[] => (typeof keys === 'string' ? [keys] : keys);

/**
 * Returns one object's contribution to the table's hash. The lengths of the table name and the key are hashed
 * too, so that different inputs never yield the same text.
 */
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
 * A cache of the digests of objects that were hashed before. The objects are frozen, so a digest stays valid
 * for the same table name and key, even in another state.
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
  /** The digest of each object that is included in {@link Table.#sum}, by key. */
  readonly #digests = new Map<string, bigint>();
  /** The keys that were written or deleted, and whose change is not in the sum yet. */
  readonly #unsummed = new Set<string>();
  /** All keys, always sorted by UTF-16 code unit. */
  readonly #keys: string[] = [];
  /** The objects, in the same order as their keys. */
  readonly #in_order: T[] = [];
  /**
   * The frozen copy of {@link Table.#in_order} that `list` returns, or null if it has not been built since
   * the last change.
   */
  #values: readonly T[] | null = null;
  #sum = 0n;
  /** {@link Table.#sum} in hex, or null if it has not been formatted since the last change. */
  #hash: string | null = null;
  readonly #termsOf: (object: T) => readonly string[];
  /**
   * The keys of the objects that have each index term. They are sorted, because a result must not depend on
   * the order in which a node received its objects.
   */
  readonly #by_term = new Map<string, Keys>();
  /** The cached results of {@link Table.find}, for the terms whose objects have not changed since. */
  readonly #found = new Map<string, readonly T[]>();
  /** Returns an object's sort value for {@link Table.oldest}, or null if the object is not listed there. */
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

  /** Returns the digest of the object with this key. @throws TypeError if the object is not plain data */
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

  /**
   * Returns the objects that have this index term, in key order. The same array is returned until one of
   * these objects is changed, added or removed.
   */
  find(term: string): readonly T[] {
    const keys = this.#by_term.get(term);
    if (keys === undefined) return none;
    const found = this.#found.get(term) ?? Object.freeze(listOf(keys).map((key) => this.#objects.get(key)!));
    this.#found.set(term, found);
    return found;
  }

  /**
   * Invalidates the cached `find` results that contain this object, as if it had changed. It is called when
   * something that belongs to the object has changed, such as a disk of an instance.
   */
  touch(key: string): void {
    const object = this.#objects.get(key);
    if (object !== undefined) for (const term of this.#termsOf(object)) this.#found.delete(term);
  }

  keysOf(term: string): readonly string[] {
    return listOf(this.#by_term.get(term));
  }

  /** Returns the `count` keys with the lowest ranks, in ascending order. */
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
   * Adds changed objects to the hash, up to the given number, and returns how many it has processed. A large
   * object counts as several.
   */
  prepareHash(max_objects: number): number {
    let count = 0;
    for (const key of this.#unsummed) {
      if (count >= max_objects) break;
      count += 1 + Math.floor(this.#sumUp(key) / chars_per_object);
    }
    return Math.min(count, max_objects);
  }

  /** Returns the table's hash in hex. @throws TypeError if an object is not plain data */
  hash(): string {
    for (const key of this.#unsummed) this.#sumUp(key);
    this.#hash ??= this.#sum.toString(16).padStart(digest_hex_digits, '0');
    return this.#hash;
  }

  /**
   * Updates the indexes so that the object at `key` is found by `terms` and `rank`. Call it before the object
   * itself is replaced.
   */
  #index(key: string, terms: readonly string[], rank: number | null): void {
    const before = this.#objects.get(key);
    this.#ranking.move(key, before === undefined ? null : this.rankOf(before), rank);
    const had = before === undefined ? [] : this.#termsOf(before);
    for (const term of [...had, ...terms]) {
      this.#found.delete(term);
      if (had.includes(term) && terms.includes(term)) continue;
      const keys = listOf(this.#by_term.get(term));
      const at = position(keys, key);
      // An object may have the same term twice, so remove the key before inserting it.
      if (keys[at] === key) keys.splice(at, 1);
      if (terms.includes(term)) keys.splice(at, 0, key);
      if (keys.length === 0) this.#by_term.delete(term);
      else this.#by_term.set(interned(term), keys.length === 1 ? keys[0]! : keys);
    }
  }

  /**
   * Updates the sum for the object at `key`, which may have been written or deleted. Returns the number of
   * characters that were hashed.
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

/** Returns the index of `key` in the sorted list, or the index at which it would be inserted. */
function position(keys: readonly string[], key: string): number {
  const last = keys.at(-1);
  // A fast path, because the keys of new objects, such as jobs, usually sort last.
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
