/**
 * A command's view of the state while the command is applied. Reads see what the command has written so far,
 * but nothing reaches the state until the whole command is accepted. A refused command is undone simply by
 * discarding its draft.
 */

import { cluster_key, jobKey, meta_key } from '../keys.ts';
import type {
  Cluster,
  Disk,
  Instance,
  Job,
  Meta,
  Network,
  Node,
  NodeGroup,
  Stamps,
  TableName,
  Tables,
} from '../model.ts';
import { tables } from '../tables.ts';
import { type Indexed, type Term, terms_of } from './index-keys.ts';
import { byRank } from './ranking.ts';
import { refuse } from './refused.ts';
import type { Table } from './table.ts';

export type TableSet = { readonly [T in TableName]: Table<Tables[T]> };

export interface DraftWrite {
  readonly table: TableName;
  readonly key: string;
  readonly value: Tables[TableName] | null;
}

export class Draft {
  readonly index: number;
  readonly #tables: TableSet;
  readonly #writes = new Map<TableName, Map<string, Tables[TableName] | null>>();
  #terms: Map<object, readonly Term[]> | undefined;

  constructor(index: number, tables: TableSet) {
    this.index = index;
    this.#tables = tables;
  }

  get<T extends TableName>(table: T, key: string): Tables[T] | undefined {
    const written = this.#writes.get(table)?.get(key);
    if (written === null) return undefined;
    return (written as Tables[T] | undefined) ?? this.#tables[table].get(key);
  }

  /**
   * Returns the table's objects: first those that existed before the command, in key order, and then those
   * that the command has added.
   */
  values<T extends TableName>(table: T): Iterable<Tables[T]> {
    const writes = this.#writes.get(table);
    return writes === undefined ? this.#tables[table].list() : this.#withWrites(table, writes);
  }

  /** Returns the objects that have this index term, in the same order as {@link Draft.values}. */
  find<T extends Indexed>(table: T, term: Term): readonly Tables[T][] {
    const before = this.#tables[table];
    const writes = this.#writes.get(table);
    if (writes === undefined) return before.find(term);
    const changed = [...writes.keys()].filter((key) => before.get(key) !== undefined);
    const keys = new Set([...[...before.keysOf(term), ...changed].sort(), ...writes.keys()]);
    return [...keys]
      .map((key) => this.get(table, key))
      .filter(
        (object): object is Tables[T] => object !== undefined && terms_of[table](object).includes(term),
      );
  }

  /**
   * Returns the keys of the `count` oldest objects. Requests are ordered by their Raft log index, and
   * finished jobs by their end time. Ties are ordered by key.
   */
  oldest<T extends 'jobs' | 'requests'>(table: T, count: number): readonly string[] {
    const before = this.#tables[table];
    const written = new Set(this.#writes.get(table)?.keys());
    const found = before.oldest(count + written.size).filter(([, key]) => !written.has(key));
    for (const key of written) {
      const object = this.get(table, key);
      const rank = object === undefined ? null : before.rankOf(object);
      if (rank !== null) found.push([rank, key]);
    }
    return found
      .sort(byRank)
      .slice(0, count)
      .map(([, key]) => key);
  }

  /**
   * Returns the object that has a unique index term, such as a name, a MAC address or the location of a
   * shared disk.
   */
  holder<T extends 'instances' | 'disks'>(table: T, term: Term): Tables[T] | undefined {
    const writes = this.#writes.get(table) as ReadonlyMap<string, Tables[T] | null> | undefined;
    for (const object of writes?.values() ?? [])
      if (object !== null && this.#termsOf(table, object).includes(term)) return object;
    // Skip the objects that this command has rewritten or deleted. The loop above has shown that they no
    // longer have the term.
    return this.#tables[table].find(term).find(({ uuid }) => !writes?.has(uuid));
  }

  /**
   * Returns an object's index terms, and caches them because a command that adds many objects needs them
   * repeatedly.
   */
  #termsOf<T extends Indexed>(table: T, object: Tables[T]): readonly Term[] {
    this.#terms ??= new Map();
    const terms = this.#terms.get(object) ?? terms_of[table](object);
    this.#terms.set(object, terms);
    return terms;
  }

  *#withWrites<T extends TableName>(
    table: T,
    writes: ReadonlyMap<string, Tables[TableName] | null>,
  ): IterableIterator<Tables[T]> {
    for (const key of this.#tables[table].keys()) {
      const value = this.get(table, key);
      if (value !== undefined) yield value;
    }
    for (const [key, value] of writes) {
      if (value !== null && this.#tables[table].get(key) === undefined) yield value as Tables[T];
    }
  }

  count(table: TableName): number {
    let count = this.#tables[table].size;
    for (const [key, value] of this.#writes.get(table) ?? []) {
      const before = this.#tables[table].get(key) !== undefined;
      if (value === null && before) count -= 1;
      if (value !== null && !before) count += 1;
    }
    return count;
  }

  /** Refuses if the table is at its declared limit. A command calls it before it adds an object. */
  checkLimit(table: TableName): void {
    const { limit = Infinity, what = table } = tables[table];
    if (this.count(table) >= limit)
      refuse('full', `the limit of ${limit} ${what} is reached; remove some first`);
  }

  /** Keys that begin with `prefix`. */
  keysUnder(table: TableName, prefix: string): readonly string[] {
    const found = this.#tables[table].keysUnder(prefix).filter((key) => this.get(table, key) !== undefined);
    for (const [key, value] of this.#writes.get(table) ?? []) {
      if (value !== null && key.startsWith(prefix) && this.#tables[table].get(key) === undefined)
        found.push(key);
    }
    return found;
  }

  put<T extends TableName>(table: T, key: string, value: Tables[T]): void {
    this.#write(table, key, value);
  }

  delete(table: TableName, key: string): void {
    this.#write(table, key, null);
  }

  /** Returns a draft with the same content. Later writes to either draft do not affect the other. */
  copy(): Draft {
    const copy = new Draft(this.index, this.#tables);
    for (const [table, writes] of this.#writes) copy.#writes.set(table, new Map(writes));
    return copy;
  }

  writtenKeys(table: TableName): Iterable<string> {
    return this.#writes.get(table)?.keys() ?? [];
  }

  /** What was written, each key once. */
  *writes(): IterableIterator<DraftWrite> {
    for (const [table, writes] of this.#writes) {
      for (const [key, value] of writes) yield { table, key, value };
    }
  }

  // ---- Lookups of required objects. Except for `meta`, they refuse the command if the object is missing.

  cluster(): Cluster {
    return (
      this.get('cluster', cluster_key) ??
      refuse('no-cluster', 'there is no cluster yet; run skein cluster init first')
    );
  }

  meta(): Meta {
    return this.get('meta', meta_key) ?? { next_member: 1, next_job: 1 };
  }

  group(uuid: string): NodeGroup {
    return this.get('groups', uuid) ?? refuse('not-found', `there is no node group ${uuid}`);
  }

  node(uuid: string): Node {
    return this.get('nodes', uuid) ?? refuse('not-found', `there is no node ${uuid}`);
  }

  instance(uuid: string): Instance {
    return this.get('instances', uuid) ?? refuse('not-found', `there is no instance ${uuid}`);
  }

  disk(uuid: string): Disk {
    return this.get('disks', uuid) ?? refuse('not-found', `there is no disk ${uuid}`);
  }

  network(uuid: string): Network {
    return this.get('networks', uuid) ?? refuse('not-found', `there is no network ${uuid}`);
  }

  job(id: number): Job {
    return this.get('jobs', jobKey(id)) ?? refuse('not-found', `there is no job ${id}`);
  }

  #write(table: TableName, key: string, value: Tables[TableName] | null): void {
    let writes = this.#writes.get(table);
    if (writes === undefined) {
      writes = new Map();
      this.#writes.set(table, writes);
    }
    writes.set(key, value);
  }
}

/**
 * Returns the serial number and timestamps for a new object. An imported object keeps those that the command
 * lists in `kept`, and any other starts at serial number 1.
 */
export function born(
  { kept, time }: { readonly kept?: Readonly<Record<string, Stamps>>; readonly time: number },
  uuid: string,
): Stamps {
  if (kept !== undefined && Object.hasOwn(kept, uuid)) return kept[uuid]!;
  return { serial_no: 1, ctime: time, mtime: time };
}

/**
 * Returns the next version of an object, with its serial number raised by one and `mtime` set to the
 * command's time.
 */
export function touched<T extends { readonly serial_no: number; readonly mtime: number }>(
  object: T,
  time: number,
): T {
  return { ...object, serial_no: object.serial_no + 1, mtime: time };
}
