/** How a subject declares what the command line shows of its objects and its jobs. */
import type { OpInput } from '../../src/config/model.ts';
import type { QueryKind } from '../../src/node/services/api/api-types.ts';

/**
 * Says what an opcode has done. It returns null if the job's log says that better, or if the input does not
 * tell.
 */
type Outcome = (input: OpInput, result: unknown) => string | null;

export interface Subject {
  /** The default columns of its lists. Those of Ganeti's objects must stay as in Ganeti. */
  readonly columns: Partial<Record<QueryKind, readonly string[]>>;
  /** By opcode, for the last line of a job that has succeeded. */
  readonly outcomes: Readonly<Record<string, Outcome>>;
}

export const toNode = (node: unknown): string => (typeof node === 'string' ? ` to ${node}` : '');

/** `tag a`, or `tags a, b`. */
export function named(noun: string, given: unknown): string {
  const names = [...new Set([given].flat())];
  return `${noun}${names.length === 1 ? '' : 's'} ${names.join(', ')}`;
}
