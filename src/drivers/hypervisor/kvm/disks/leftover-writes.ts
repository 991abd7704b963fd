/**
 * Syncs what a killed QEMU has left in the page cache of a primary replica. The next QEMU skips every flush
 * until it has written something itself. A resync would thus give the secondary data that the primary could
 * still lose, and a clean stop would then record the two as identical.
 */
import { setTimeout } from 'node:timers/promises';
import { syncReplica } from '../../../mirror/settle.ts';
import type { GuestDisk } from '../../types.ts';

/** After this long the guest starts, and the sync continues beside it. */
const max_delay_ms = 5_000;

/** QEMU must have opened the disks. Linux then reports a failure to it too, so errors are ignored here. */
export async function syncLeftoverWrites(disks: readonly GuestDisk[]): Promise<void> {
  const unclean = disks.filter(
    ({ mirror, mode, path }) => mirror && !mirror.even && mode === 'rw' && !path.startsWith('/dev/'),
  );
  await Promise.race([
    Promise.allSettled(unclean.map(({ path }) => syncReplica(path))),
    setTimeout(max_delay_ms, null, { ref: false }),
  ]);
}
