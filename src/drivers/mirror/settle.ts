/**
 * Prepares a mirrored disk's replica for a comparison with the other replica. Reads must return what is
 * really on the disk, because blocks that compare as equal are not written again.
 */

import { runCommand } from '../process/run-command.ts';
import { unwritable } from './free-space.ts';

const timeout_ms = 60_000;

/**
 * Flushes what a killed guest has left in the page cache, and then drops the cache, because Linux keeps pages
 * that it failed to write as if they had been written. A flush through the NBD export would not work, because
 * QEMU skips a flush until it has written something itself.
 * @param path A replica that no process is writing to.
 */
export const settleCopy = (path: string): Promise<void> => syncReplica(path, 'oflag=nocache');

/** @param operands Additional operands for `dd`. */
export async function syncReplica(path: string, ...operands: readonly string[]): Promise<void> {
  const how = ['count=0', 'conv=nocreat,notrunc,fdatasync', ...operands, 'status=none'];
  await runCommand(['dd', 'if=/dev/null', `of=${path}`, ...how], { timeout_ms }).catch((error: Error) => {
    throw unwritable(path, error);
  });
}
