/** The remote calls (verbs) that check and mark the storage of pools. */

import type { Pool } from '../../config/storage/pools.ts';
import { verb } from './verb.ts';

export const pool_verbs = {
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
