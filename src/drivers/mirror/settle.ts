/** Before a copy is compared: what is read of it has to be what its disk has, since what is the same is not written again. */
import { runCommand } from '../process/run-command.ts';
import { DriverError } from '../types.ts';

const timeout_ms = 60_000;

/**
 * Writes what a guest that was killed left in the page cache, and empties that: Linux keeps pages that it could not write, as if it
 * had. (A flush through the export would not do: QEMU leaves it out until it has written something itself.)
 * @param path of a file that nobody writes
 */
export async function settleCopy(path: string): Promise<void> {
  const how = ['count=0', 'conv=nocreat,notrunc,fdatasync', 'oflag=nocache', 'status=none'];
  await runCommand(['dd', 'if=/dev/null', `of=${path}`, ...how], { timeout_ms }).catch((error: Error) => {
    throw new DriverError('failed', `"${path}" cannot be written: ${error.message}`);
  });
}
