/**
 * The replicated state as the rest of the program sees it.
 */

import type { ApplyResult, Command } from './commands.ts';
import type { TableName, Tables } from './model.ts';
import type { TableReader } from './store/table-reader.ts';

export interface Change<T extends TableName = TableName> {
  readonly table: T;
  readonly key: string;
  /** null: removed. */
  readonly value: Tables[T] | null;
}

/** Reads of a consistent state. Objects are immutable and may be kept. */
export interface StateView extends TableReader {
  /** Index of the last applied entry. */
  readonly index: number;
  /** What would come of a command now. Changes nothing. */
  foresee(command: Command): ApplyResult;
  /**
   * The state as it is now, whatever is applied later. A view that is derived from the state does not have
   * this.
   */
  pin?(): PinnedState;
}

export interface PinnedState extends StateView {
  /**
   * Must be called, because the state keeps replaced objects for it until then. It must not be read
   * afterwards.
   */
  release(): void;
}

/**
 * Keys: cluster `cluster`; meta `meta`; groups, nodes, instances, disks `UUID`; jobs the id padded to 12
 * digits; steps `stepKey()`; tokens id; filters `UUID`; requests id.
 */
export interface State extends StateView {
  /** Applies one command at `index`; deterministic; a refused command changes nothing. */
  apply(index: number, command: Command): ApplyResult;
  /** Advances `index` past an entry that is no command. */
  skip(index: number): void;
  /** Changes since the last call, each key once, oldest first. */
  takeChanges(): readonly Change[];
  /** Hash over all tables at `index` (hex); maintained incrementally: no cost that grows with the state. */
  hash(): string;
  /**
   * Does the work of the next `hash` for at most this many changed objects. Returns whether that was all of
   * it.
   */
  prepareHash(objects: number): boolean;
  tableHashes(): Readonly<Record<TableName, string>>;
  /** All objects, as of the call, for a snapshot; later changes do not show in it. */
  entries(): Iterable<Change>;
  /** Replaces everything. */
  load(index: number, entries: Iterable<Change>): void;
}
