/**
 * The type of a subject, which declares the default list columns and the job success messages for one area,
 * such as backups or networks.
 */
import type { OpInput } from '../../src/config/model.ts';
import type { QueryKind } from '../../src/node/services/api/api-types.ts';

/**
 * Returns a text that says what an opcode has done. It returns null if the job's log says that better, or if
 * the opcode's input is not enough to know it.
 */
type Outcome = (input: OpInput, result: unknown) => string | null;

export interface Subject {
  /**
   * The default columns of the subject's lists. For objects that Ganeti also has, they must match Ganeti's.
   */
  readonly columns: Partial<Record<QueryKind, readonly string[]>>;
  /** The text for the last line of a successful job, keyed by opcode. */
  readonly outcomes: Readonly<Record<string, Outcome>>;
}

export const toNode = (node: unknown): string => (typeof node === 'string' ? ` to ${node}` : '');

/** Returns a text such as `tag a` or `tags a, b`. */
export function named(noun: string, given: unknown): string {
  const names = [...new Set([given].flat())];
  return `${noun}${names.length === 1 ? '' : 's'} ${names.join(', ')}`;
}
