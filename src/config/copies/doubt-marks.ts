/** The marks of copies that were read from a doubtful replica (see doubt.ts). */

import * as z from 'zod';

/** These words are stored in backups, so none may change. */
export const doubt_kinds = ['failed', 'differs', 'recovered'] as const;
export const doubtKind = z.enum(doubt_kinds);
export type Doubt = (typeof doubt_kinds)[number];

/** The mark of an export on a node. */
export interface ExportDoubt {
  readonly name: string;
  readonly doubt: Doubt;
}

export const doubtOfExport = (marks: readonly ExportDoubt[] | undefined, name: string): Doubt | null =>
  marks?.find((mark) => mark.name === name)?.doubt ?? null;
