/**
 * Keeps optional data, such as snapshots and scratch files, from filling a file system that guests or the
 * Raft log need.
 */

import { dirname } from 'node:path';
import { bytes_per_mib } from '../../text/quantities.ts';
import { DriverError } from '../types.ts';
import { filesFor } from './storage-files.ts';

const max_reserve_bytes = 2_048 * bytes_per_mib;

/** Returns the space that must stay free: 2 GiB, or a tenth of the file system if that is less. */
export const reserveOf = (total_bytes: number): number => Math.min(max_reserve_bytes, total_bytes / 10);

/** Rejects unless the reserve would still be free after `bytes` were written to the file at `path`. */
export async function needReserve(path: string, bytes: number): Promise<void> {
  const directory = dirname(path);
  const { bavail, blocks, bsize } = await filesFor(path).statfs(directory);
  const reserve_bytes = reserveOf(blocks * bsize);
  if (bavail * bsize - bytes >= reserve_bytes) return;
  throw new DriverError(
    'no-space',
    `the copy was stopped, because it would leave less than ${Math.ceil(reserve_bytes / bytes_per_mib)} MiB free for the guests in "${directory}"`,
    'free some space there',
  );
}
