/** Declares the table of the replicated state that holds instance snapshots. */

import type { Doubt } from '../copies/doubt-marks.ts';
import { table } from '../store/declare-table.ts';
import type { Infer } from '../table-schema.ts';
import type { CopyStatus, consistency, newSnapshot } from './snapshot-schemas.ts';

export const snapshot_tables = {
  snapshots: table<Snapshot>({ level: 3, order: 23 }),
};

export interface Snapshot extends Infer<typeof newSnapshot> {
  readonly ctime: number;
  /**
   * The index of the Raft log entry that added the snapshot, from feature level 5 on. Unlike `ctime`, it
   * gives the right order even if a clock was wrong.
   */
  readonly log_index?: number;
  readonly status: 'creating' | 'ready' | 'removing';
  /** The status of the copy on each node that may have the snapshot's volumes, by node UUID. */
  readonly copies: Readonly<Record<string, CopyStatus>>;
  /** `consistency` and `paused_ms` are set when the snapshot becomes ready. */
  readonly consistency?: Infer<typeof consistency>;
  readonly paused_ms?: number;
  /**
   * Set if the snapshot was started at feature level 4 or higher, where every node copies a running guest's
   * disks as they were at one instant.
   */
  readonly one_instant?: true;
  /** Set if the snapshot was read from a doubtful replica, from feature level 7 on. */
  readonly doubt?: Doubt;
}
