/**
 * The replicated state: all tables, the Raft log index up to which they are current, and their hash.
 *
 * The same commands at the same indexes produce the same state and hash on every node. A refused command
 * changes nothing. `apply` never throws because of a bad command, but it does throw if its caller passes an
 * index that is not higher than the last one.
 */

import { hash } from 'node:crypto';
import type { Change, PinnedState, State } from '../api.ts';
import { type ApplyResult, type Command, checkCommand } from '../commands.ts';
import type { Disk, TableName, Tables } from '../model.ts';
import { table_names, tables } from '../tables.ts';
import { applyCommand } from './apply.ts';
import { sameData } from './canonical.ts';
import { isDecoded } from './codec.ts';
import { Draft, type TableSet } from './draft.ts';
import { type ByTable, type Indexed, rank_of, type Term, terms_of } from './index-keys.ts';
import { Pin } from './pinned-state.ts';
import { plainData } from './plain-data.ts';
import { Refused } from './refused.ts';
import { Table } from './table.ts';

/** An empty state at index 0. */
export function createState(): State {
  return new ClusterState();
}

function createTable<T extends TableName>(name: T): Table<Tables[T]> {
  const terms: ByTable<readonly Term[]> = terms_of;
  return new Table<Tables[T]>(name, terms[name], rank_of[name]);
}

const createTables = (): TableSet =>
  Object.fromEntries(table_names.map((name) => [name, createTable(name)])) as TableSet;

/**
 * Whether a table is part of the state hash even if it is empty. Tables that early versions lack are not, so
 * that the states of those versions keep their hashes.
 */
const isAlwaysHashed = (name: TableName): boolean => tables[name].level === 1 && !tables[name].added_later;

/**
 * Applies a command to the draft only. An error other than a refusal is a bug, and occurs on every node
 * alike. It is reported like a refusal, because an entry that crashed every agent that reads it would bring
 * down the cluster.
 */
function outcomeOf(draft: Draft, command: Command): ApplyResult {
  try {
    // A decoded command was checked during decoding, and has been frozen since.
    const checked = isDecoded(command) ? command : checkCommand(plainData(command));
    return { ok: true, value: applyCommand(draft, checked) };
  } catch (error) {
    if (error instanceof Refused) return { ok: false, error: error.refusal };
    return { ok: false, error: { code: 'invalid', message: `the command failed: ${String(error)}` } };
  }
}

class ClusterState implements State {
  #index = 0;
  #tables = createTables();
  /**
   * The changes that `takeChanges` has not returned yet, by table and key. An object that changes again moves
   * to the end.
   */
  #changes = new Map<string, Change>();
  /**
   * The cached result of {@link ClusterState.hash}, or null if it has not been computed since the last
   * change.
   */
  #hash: string | null = null;

  readonly #pins = new Set<Pin>();

  get index(): number {
    return this.#index;
  }

  get<T extends TableName>(table: T, key: string): Tables[T] | undefined {
    return this.#tables[table].get(key);
  }

  list<T extends TableName>(table: T): readonly Tables[T][] {
    return this.#tables[table].list();
  }

  find<T extends Indexed>(table: T, term: Term): readonly Tables[T][] {
    return this.#tables[table].find(term);
  }

  count(table: TableName): number {
    return this.#tables[table].size;
  }

  apply(index: number, command: Command): ApplyResult {
    this.#advance(index);
    const draft = new Draft(index, this.#tables);
    const result = outcomeOf(draft, command);
    if (result.ok) for (const write of draft.writes()) this.#write(write.table, write.key, write.value);
    return result;
  }

  foresee(command: Command): ApplyResult {
    return outcomeOf(new Draft(this.#index + 1, this.#tables), command);
  }

  pin(): PinnedState {
    const pin: Pin = new Pin(this.#index, this.#tables, () => this.#pins.delete(pin));
    this.#pins.add(pin);
    return pin;
  }

  skip(index: number): void {
    this.#advance(index);
  }

  takeChanges(): readonly Change[] {
    const changes = [...this.#changes.values()];
    this.#changes.clear();
    return changes;
  }

  hash(): string {
    this.#hash ??= hash(
      'sha256',
      table_names
        .filter((name) => this.#tables[name].size > 0 || isAlwaysHashed(name))
        .map((name) => `${name}=${this.#tables[name].hash()};`)
        .join(''),
    );
    return this.#hash;
  }

  prepareHash(objects: number): boolean {
    return table_names.reduce((left, name) => left - this.#tables[name].prepareHash(left), objects) > 0;
  }

  tableHashes(): Readonly<Record<TableName, string>> {
    const hashes = table_names.map((name) => [name, this.#tables[name].hash()] as const);
    return Object.fromEntries(hashes) as Record<TableName, string>;
  }

  entries(): Iterable<Change> {
    const found: Change[] = [];
    for (const table of table_names) {
      for (const key of this.#tables[table].keys())
        found.push({ table, key, value: this.#tables[table].get(key)! });
    }
    return found;
  }

  /**
   * Replaces the whole state. `takeChanges` then reports every difference from the old state, as if commands
   * had caused it.
   */
  load(index: number, entries: Iterable<Change>): void {
    const before = this.#tables;
    const after = createTables();
    for (const { table, key, value } of entries) {
      if (value !== null) (after[table] as Table<Tables[TableName]>).put(key, value);
    }
    for (const table of table_names) {
      for (const key of before[table].keys()) {
        if (after[table].get(key) === undefined) this.#note({ table, key, value: null });
      }
      for (const key of after[table].keys()) {
        if (after[table].digest(key) !== before[table].digest(key))
          this.#note({ table, key, value: after[table].get(key)! });
      }
    }
    this.#tables = after;
    // The views that `pin` has returned keep reading the old tables, which no longer change, so they need no
    // further updates.
    this.#pins.clear();
    this.#hash = null;
    this.#index = index;
  }

  #advance(index: number): void {
    if (!Number.isSafeInteger(index) || index <= this.#index) {
      throw new Error(`entry ${index} cannot follow entry ${this.#index}: indices only rise`);
    }
    this.#index = index;
  }

  #write(table: TableName, key: string, value: Tables[TableName] | null): void {
    const target = this.#tables[table] as Table<Tables[TableName]>;
    const before = target.get(key);
    for (const pin of this.#pins) pin.keep(table, key);
    if (value === null) {
      if (before === undefined) return;
      target.delete(key);
    } else {
      // An object that is written back unchanged is not reported as a change.
      if (sameData(before, value)) return;
      target.put(key, value);
    }
    if (table === 'disks')
      for (const disk of [before, value]) if (disk) this.#tables.instances.touch((disk as Disk).instance);
    this.#hash = null;
    this.#note({ table, key, value });
  }

  #note(change: Change): void {
    const id = `${change.table}/${change.key}`;
    this.#changes.delete(id);
    this.#changes.set(id, change);
  }
}
