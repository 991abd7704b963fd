/** The remote calls (verbs) that check, measure and mark the storage of pools. */

import type { Pool } from '../../config/storage/pools.ts';
import { verb } from './verb.ts';

export interface FreeSpace {
  readonly location: string;
  readonly total_mib: number;
  readonly free_mib: number;
  /** How much of the free space the node keeps from new data. */
  readonly reserve_mib?: number;
  /** Directories with the same value share their space. It is comparable between nodes. */
  readonly file_system?: string;
  readonly problem?: string;
}

export const pool_verbs = {
  /** Measures a pool now, or the directory of the image catalog if `pool` is null. */
  'space.measure': verb<{ pool: Pool | null }, FreeSpace>({ lease: false, read_only: true }),
  /** Says why this node's storage cannot be the pool, and whether it has the pool's marker. */
  'pool.check': verb<{ pool: Pool }, { problem: string | null; marked: boolean }>({
    lease: false,
    read_only: true,
  }),
  /** Says which named pool one of these directories overlaps on this node. */
  'pool.overlap': verb<{ directories: readonly string[] }, { problem: string | null }>({
    lease: false,
    read_only: true,
  }),
  'pool.mark': verb<{ pool: Pool }>({ lease: false }),
  /** Removes the marker, unless the pool still needs it. A failure is only logged. */
  'pool.unmark': verb<{ pool: Pool }>({ lease: false }),
};
