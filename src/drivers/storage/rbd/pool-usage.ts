/** The space of a Ceph pool, as its users can fill it: after replication, and within its quota. */

import { bytes_per_mib } from '../../../text/quantities.ts';
import { DriverError } from '../../types.ts';
import type { PoolUsage } from '../types.ts';
import { runCeph } from './ceph-command.ts';
import type { CephPool } from './image-name.ts';

interface PoolStats {
  readonly name: string;
  readonly stats: { readonly stored: number; readonly max_avail: number; readonly quota_bytes?: number };
}

/**
 * Returns the pool's total and free space. Returns null if Ceph has no figures for the pool, because it is
 * missing or new, or because no Ceph manager runs.
 */
async function spaceOf(where: CephPool): Promise<Pick<PoolUsage, 'total_mib' | 'free_mib'> | null> {
  const { pools }: { pools: readonly PoolStats[] } = JSON.parse(
    await runCeph('ceph', where, ['df', 'detail', '--format', 'json']),
  );
  const stats = pools.find(({ name }) => name === where.pool)?.stats;
  if (stats === undefined) return null;
  const total = Math.min(stats.stored + stats.max_avail, stats.quota_bytes || Infinity);
  return {
    total_mib: Math.floor(total / bytes_per_mib),
    free_mib: Math.max(0, Math.floor((total - stats.stored) / bytes_per_mib)),
  };
}

/** Returns the pool's usage. It never rejects, and reports a failure in the field `problem`. */
export async function usageOf(where: CephPool): Promise<PoolUsage> {
  const empty = { pool: 'ceph-pool', location: where.pool, total_mib: 0, free_mib: 0 } as const;
  try {
    const problem = `Ceph reports no space for pool ${where.pool}; check that the pool exists and that a Ceph manager runs`;
    return { ...empty, ...((await spaceOf(where)) ?? { problem }) };
  } catch (error) {
    return { ...empty, problem: (error as Error).message };
  }
}

/** Images take space only as they are written, so this catches only a disk that could never be filled. */
export async function checkFreeSpace(where: CephPool, more_mib: number): Promise<void> {
  const free_mib = (await spaceOf(where))?.free_mib ?? Infinity;
  if (more_mib <= free_mib) return;
  throw new DriverError(
    'no-space',
    `not enough space in Ceph pool ${where.pool}: ${more_mib} MiB are needed, ${free_mib} MiB are free`,
    'add OSDs, raise the quota of the pool, or use a smaller disk',
  );
}
