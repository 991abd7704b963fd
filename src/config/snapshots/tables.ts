/** Snapshots as the state holds them. */

import { table } from '../store/declare-table.ts';
import type { Infer } from '../table-schema.ts';
import type { CopyStatus, consistency, newSnapshot } from './snapshot-schemas.ts';

export const snapshot_tables = {
  snapshots: table<Snapshot>({ level: 3, order: 23 }),
};

export interface Snapshot extends Infer<typeof newSnapshot> {
  readonly ctime: number;
  /**
   * The index of the log entry that added it, from feature level 5 on. Unlike `ctime`, it always gives the
   * order.
   */
  readonly log_index?: number;
  readonly status: 'creating' | 'ready' | 'removing';
  /** By the uuid of each node that may have its volumes. */
  readonly copies: Readonly<Record<string, CopyStatus>>;
  /** These two are known when it is ready. */
  readonly consistency?: Infer<typeof consistency>;
  readonly paused_ms?: number;
  /**
   * It was begun at feature level 4 or above, where every node copies a running guest's disks at one instant.
   */
  readonly one_instant?: true;
}
