/**
 * Describes a table of the replicated state. `Draft` depends on the table declarations, so the files that
 * contain them must not import `Draft`.
 */

export interface TableDeclaration<T = unknown> {
  /** The feature level that introduced it. Its objects block a downgrade below that level. */
  readonly level: number;
  /** If set, a downgrade below `level` deletes the table's objects instead of being blocked by them. */
  readonly disposable?: true;
  /**
   * The rank of this table among the obstacles to a downgrade, of which the lowest is reported. By default
   * the table comes last.
   */
  readonly order?: number;
  /**
   * Set if the table belongs to feature level 1, but early versions do not have it. It is left out of the
   * state hash while it is empty.
   */
  readonly added_later?: true;
  /** The plural noun for the table's objects in messages. The default is the name of the table. */
  readonly what?: string;
  /** The number of objects at which `Draft.checkLimit` refuses. */
  readonly limit?: number;
  /** This property only carries the type of the table's objects, and is never set. */
  readonly object?: T;
}

export const table = <T>(declaration: TableDeclaration<never>): TableDeclaration<T> => declaration;
