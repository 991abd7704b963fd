/** Declares the table of the replicated state that holds projects. */

import type { Stamps } from '../cluster/tables.ts';
import { table } from '../store/declare-table.ts';
import type { Infer } from '../table-schema.ts';
import type * as schemas from './project-schemas.ts';

export const project_tables = {
  /** The key is the name, which never changes. */
  projects: table<Project>({ level: 4, limit: 1_000, order: 1 }),
};

export interface Project extends Infer<typeof schemas.project>, Stamps {
  /** The quota reservations of opcodes. Only those of opcodes that are still running count. */
  readonly holds?: readonly QuotaHold[];
}

/** The part of a quota that an opcode of a running job has reserved for a change that it will commit. */
export interface QuotaHold {
  readonly job: number;
  readonly op: number;
  readonly amount: schemas.Usage;
  /** The MiB in each storage pool that has a quota. */
  readonly pools?: Readonly<Record<string, number>>;
}
