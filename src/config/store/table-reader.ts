import type { TableName, Tables } from '../model.ts';
import type { Indexed, Term } from './index-keys.ts';

/**
 * The reads of `StateView`. Code that commands use takes this type, because `StateView` depends on all
 * commands.
 */
export interface TableReader {
  get<T extends TableName>(table: T, key: string): Tables[T] | undefined;
  /** In key order (jobs: by id). */
  list<T extends TableName>(table: T): readonly Tables[T][];
  /**
   * Those that have a term, in key order; the size of the table does not matter. Whoever is given the same
   * array as before knows that none of them has changed, come or gone; nor, of instances, any of their disks.
   */
  find<T extends Indexed>(table: T, term: Term): readonly Tables[T][];
  /** Number of objects. */
  count(table: TableName): number;
}
