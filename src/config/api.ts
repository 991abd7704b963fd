/** The interfaces through which the rest of the program reads and changes the replicated state. */

import type { ApplyResult, Command } from './commands.ts';
import type { TableName, Tables } from './model.ts';
import type { TableReader } from './store/table-reader.ts';

export interface Change<T extends TableName = TableName> {
  readonly table: T;
  readonly key: string;
  /** The new value, or null if the object was removed. */
  readonly value: Tables[T] | null;
}

/** Read access to a consistent state. The returned objects are immutable, so callers may keep them. */
export interface StateView extends TableReader {
  /** Index of the last applied entry. */
  readonly index: number;
  /** Returns the result that the command would have if it were applied now. Changes nothing. */
  foresee(command: Command): ApplyResult;
  /**
   * Returns a view of the current state that later commands do not affect. Views that are derived from the
   * state do not have this method.
   */
  pin?(): PinnedState;
}

export interface PinnedState extends StateView {
  /**
   * Frees the view, which must not be read afterwards. The caller must call this, because until then the
   * state keeps old versions of objects for the view.
   */
  release(): void;
}

/**
 * The replicated state, with the methods that change it. The main tables have these keys:
 * - cluster and meta: the fixed keys `cluster` and `meta`
 * - groups, nodes, instances, disks and filters: the UUID
 * - jobs: the ID, padded to 12 digits
 * - steps: the result of `stepKey()`
 * - tokens and requests: the ID
 */
export interface State extends StateView {
  /**
   * Applies the command of the Raft log entry `index`. The result is deterministic. A refused command changes
   * nothing.
   */
  apply(index: number, command: Command): ApplyResult;
  /** Advances `index` past a Raft log entry that is not a command. */
  skip(index: number): void;
  /** Changes since the last call, each key once, oldest first. */
  takeChanges(): readonly Change[];
  /**
   * Returns the hash of all tables at `index`, in hex. It is maintained incrementally, so its cost does not
   * grow with the size of the state.
   */
  hash(): string;
  /**
   * Hashes at most this many changed objects in advance, so that the next call of `hash` is faster. Returns
   * whether no changed objects are left.
   */
  prepareHash(objects: number): boolean;
  tableHashes(): Readonly<Record<TableName, string>>;
  /**
   * Returns all objects for a snapshot, as they are at the time of the call. Later changes do not affect the
   * result.
   */
  entries(): Iterable<Change>;
  /** Replaces the whole state with these entries. */
  load(index: number, entries: Iterable<Change>): void;
}
