/**
 * How a subject declares a table. `Draft` depends on these declarations, so their files must not import it.
 */

export interface TableDeclaration<T = unknown> {
  /** The feature level that introduced it. Its objects block a downgrade below that level. */
  readonly level: number;
  /** Such a downgrade deletes its objects instead. */
  readonly disposable?: true;
  /** The place of that refusal among the obstacles to a downgrade. By default it comes last. */
  readonly order?: number;
  /** It has level 1, but early versions lack it. */
  readonly added_later?: true;
  /** What messages call its objects. The default is the name of the table. */
  readonly what?: string;
  /** The number of objects at which `Draft.checkLimit` refuses. */
  readonly limit?: number;
  /** It only carries the type, and is never set. */
  readonly object?: T;
}

export const table = <T>(declaration: TableDeclaration<never>): TableDeclaration<T> => declaration;
