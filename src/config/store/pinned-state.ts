/**
 * A view of the state at one Raft log index, for a reader that runs while later entries are applied. It is
 * copy-on-write: nothing is copied at first, and the state passes each object to the view just before that
 * object first changes.
 */

import type { PinnedState } from '../api.ts';
import type { TableName, Tables } from '../model.ts';
import type { TableSet } from './draft.ts';
import { type Indexed, type Term, terms_of } from './index-keys.ts';

export class Pin implements PinnedState {
  readonly index: number;
  readonly release: () => void;
  readonly #tables: TableSet;
  /**
   * The old versions of the objects that have changed since the view was created, by table and key. The value
   * is undefined for an object that did not exist then.
   */
  readonly #former = new Map<TableName, Map<string, unknown>>();
  readonly #lists = new Map<string, readonly unknown[]>();

  constructor(index: number, tables: TableSet, release: () => void) {
    this.index = index;
    this.#tables = tables;
    this.release = release;
  }

  /** Saves the current version of the object at `key`. Call it before that object changes. */
  keep(table: TableName, key: string): void {
    const former = this.#former.get(table) ?? new Map<string, unknown>();
    this.#former.set(table, former);
    if (!former.has(key)) former.set(key, this.#tables[table].get(key));
  }

  get<T extends TableName>(table: T, key: string): Tables[T] | undefined {
    const former = this.#former.get(table);
    return former?.has(key) ? (former.get(key) as Tables[T] | undefined) : this.#tables[table].get(key);
  }

  list<T extends TableName>(table: T): readonly Tables[T][] {
    const now = this.#tables[table];
    return this.#former.has(table) ? this.#restored(table, '', now.keys(), () => true) : now.list();
  }

  find<T extends Indexed>(table: T, term: Term): readonly Tables[T][] {
    const now = this.#tables[table];
    // Do not return the state's own array if any disk has changed. Caches treat that array as proof that the
    // instances' disks are the current ones too.
    if (!this.#former.has(table) && !this.#former.has('disks')) return now.find(term);
    const termsOf = terms_of[table] as (object: Tables[T]) => readonly Term[];
    return this.#restored(table, term, now.keysOf(term), (object) => termsOf(object).includes(term));
  }

  count(table: TableName): number {
    return this.#former.has(table) ? this.list(table).length : this.#tables[table].size;
  }

  foresee(): never {
    throw new Error('an earlier state cannot judge a command');
  }

  #restored<T extends TableName>(
    table: T,
    term: string,
    present_keys: readonly string[],
    belongs: (object: Tables[T]) => boolean,
  ): readonly Tables[T][] {
    const id = `${table} ${term}`;
    let objects = this.#lists.get(id);
    if (objects === undefined) {
      const former = this.#former.get(table);
      const keys = present_keys.filter((key) => !former?.has(key));
      for (const [key, object] of former ?? [])
        if (object !== undefined && belongs(object as Tables[T])) keys.push(key);
      objects = Object.freeze(keys.sort().map((key) => this.get(table, key)));
      this.#lists.set(id, objects);
    }
    return objects as readonly Tables[T][];
  }
}
