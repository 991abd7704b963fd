/**
 * Measures the space of a storage directory. Some quotas, such as those of btrfs, do not show in the figures
 * of the file system, so a directory also counts as full if its last test write has found no space.
 */
import { bytes_per_mib } from '../../text/quantities.ts';
import { steadyMs } from '../process/steady-clock.ts';
import { filesIn } from './storage-files.ts';
import type { PoolUsage } from './types.ts';

/** Pools are tested more often than this. Another directory may never be tested again. */
const verdict_lifetime_ms = 60_000;
const full_until_ms = new Map<string, number>();

export function noteTestWrite(directory: string, is_full: boolean): void {
  if (is_full) full_until_ms.set(directory, steadyMs() + verdict_lifetime_ms);
  else full_until_ms.delete(directory);
}

/** Rejects as `node:fs` does, or with a DriverError `timeout`. */
export async function directorySpace(
  directory: string,
  files = filesIn(directory),
): Promise<Pick<PoolUsage, 'total_mib' | 'free_mib'>> {
  const { blocks, bavail, bsize } = await files.statfs(directory);
  const toMib = (count: number): number => Math.floor((count * bsize) / bytes_per_mib);
  const is_full = steadyMs() < (full_until_ms.get(directory) ?? 0);
  return { total_mib: toMib(blocks), free_mib: is_full ? 0 : toMib(bavail) };
}
