/**
 * Keeps optional data, such as snapshots and scratch files, from filling a file system that guests or the
 * Raft log need.
 */

import { dirname } from 'node:path';
import { bytes_per_mib } from '../../text/quantities.ts';
import { DriverError } from '../types.ts';
import { reserveOf } from './reserve-size.ts';
import { filesFor } from './storage-files.ts';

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
