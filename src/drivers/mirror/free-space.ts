/**
 * Checks whether a replica that could not be written is worth another attempt. The primary's agent, which can
 * be of another release, matches the text of these errors (src/node/local/mirror/write-problem.ts), so it
 * must not change.
 */
import { constants } from 'node:fs';
import { bytes_per_mib } from '../../text/quantities.ts';
import { filesFor } from '../storage/storage-files.ts';
import { DriverError } from '../types.ts';

/** With less free space, each attempt would stall the guest and copy almost nothing. */
const least_bytes = 16 * bytes_per_mib;

/**
 * @throws DriverError if the file cannot be written, or if less than {@link least_bytes} is free and that is
 * too little to fill its holes
 */
export async function checkFreeSpace(path: string): Promise<void> {
  const { access, stat, statfs } = filesFor(path);
  await access(path, constants.W_OK).catch((error: Error) => {
    throw new DriverError('failed', `"${path}" cannot be written: ${error.message}`);
  });
  const { size, blocks, is_block_device } = await stat(path);
  if (is_block_device) return;
  const { bavail, bsize } = await statfs(path);
  const [missing, free] = [size - 512 * blocks, bavail * bsize];
  if (free < Math.min(missing, least_bytes))
    throw new DriverError(
      'no-space',
      `no room for "${path}": ${Math.floor(free / bytes_per_mib)} MiB are free`,
      'free some space',
    );
}
