/**
 * Syncs what a killed QEMU has left in the page cache of a primary replica. The next QEMU skips every flush
 * until it has written something itself. A resync would thus give the secondary data that the primary could
 * still lose, and a clean stop would then record the two as identical.
 */
import { setTimeout } from 'node:timers/promises';
import { syncReplica } from '../../../mirror/settle.ts';
import { DriverError } from '../../../types.ts';
import type { GuestDisk } from '../../types.ts';

/** This is shorter than the timeout of the sync, whose errors are ignored. */
const timeout_ms = 50_000;

/**
 * QEMU must have opened the disks. Linux then reports a failure to it too, so errors are ignored here.
 * @throws DriverError if the sync has not ended in time. The kernel continues it.
 */
export async function syncLeftoverWrites(disks: readonly GuestDisk[], limit_ms = timeout_ms): Promise<void> {
  const unclean = disks.filter(
    ({ mirror, mode, path }) => mirror && !mirror.even && mode === 'rw' && !path.startsWith('/dev/'),
  );
  const synced = await Promise.race([
    Promise.allSettled(unclean.map(({ path }) => syncReplica(path))),
    setTimeout(limit_ms, null, { ref: false }),
  ]);
  if (synced !== null) return;
  throw new DriverError(
    'timeout',
    `the storage has not stored the last writes of the previous guest within ${limit_ms / 1000} s`,
    'start the instance again, or fail it over if the storage hangs',
  );
}
