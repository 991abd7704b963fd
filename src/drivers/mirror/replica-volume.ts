/** Returns whether a replica is a block device. Otherwise it is an image file. */
import { deviceBytes } from '../storage/blockdev/device-size.ts';
import { filesFor } from '../storage/storage-files.ts';

export const isDevice = async (path: string): Promise<boolean> =>
  (await filesFor(path).stat(path)).is_block_device;

export async function replicaBytes(path: string): Promise<number> {
  const { size, is_block_device } = await filesFor(path).stat(path);
  return is_block_device ? await deviceBytes(path) : size;
}
