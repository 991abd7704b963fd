/**
 * Reserves disk space in a file. The file is deleted when the disk is full, so that one more segment and one
 * compaction still fit, and the cluster survives. It is written under another name, and renamed only when it
 * is complete.
 */
import { isDiskFull } from '../../errors/disk-full.ts';
import type { LogDisk } from '../types.ts';

export const reserve_file = 'reserve';
const building_file = 'reserve.new';
const chunk_bytes = 1024 * 1024;

/**
 * Creates the reserve file if it is missing. Returns false if `size` is 0 or there is not enough free space.
 */
export async function makeReserve(disk: LogDisk, names: readonly string[], size: number): Promise<boolean> {
  if (names.includes(building_file)) await disk.remove(building_file);
  if (names.includes(reserve_file)) return true;
  if (size === 0) return false;
  const zeros = new Uint8Array(Math.min(chunk_bytes, size));
  try {
    const file = await disk.open(building_file);
    try {
      for (let at = 0; at < size; at += chunk_bytes) {
        await file.write(at, zeros.subarray(0, size - at));
      }
      await file.sync();
    } finally {
      await file.close();
    }
    await disk.rename(building_file, reserve_file);
    await disk.syncDirectory();
    return true;
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    await disk.remove(building_file);
    return false;
  }
}

/** Deletes the reserve file, to free its space. */
export async function releaseReserve(disk: LogDisk): Promise<void> {
  await disk.remove(reserve_file);
  await disk.syncDirectory();
}
