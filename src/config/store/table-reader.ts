import type { TableName, Tables } from '../model.ts';
import type { Indexed, Term } from './index-keys.ts';

/**
 * The read methods of `StateView`. Code that is called by commands uses this type to avoid an import cycle,
 * because `StateView` depends on all commands.
 */
export interface TableReader {
  get<T extends TableName>(table: T, key: string): Tables[T] | undefined;
  /** Returns all objects of a table in key order. For jobs, that is the order of their IDs. */
  list<T extends TableName>(table: T): readonly Tables[T][];
  /**
   * Returns the objects that have this index term, in key order. The cost does not depend on the size of the
   * table. If the result is the same array as before, none of these objects has been changed, added or
   * removed. For instances, none of their disks has changed either.
   */
  find<T extends Indexed>(table: T, term: Term): readonly Tables[T][];
  /** Number of objects. */
  count(table: TableName): number;
}
