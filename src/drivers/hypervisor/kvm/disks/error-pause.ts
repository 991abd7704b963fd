/** Finds the mirrored disks whose errors have paused a guest ({@link GuestDisk.pauses_on_error}). */

import type { GuestDisk } from '../../types.ts';
import { command_timeout_ms, queryStatus } from '../guest-monitor.ts';
import type { QmpClient } from '../qmp.ts';
import { disksWithStatus, io_error } from './full-disks.ts';

/**
 * The run states in which a disk may have a failed request. Besides `io-error`, a request can fail while the
 * guest is being paused or migrated.
 */
const paused_states = [io_error, 'paused', 'postmigrate'];

/**
 * Returns the UUIDs of the disks whose errors have paused the guest. QEMU keeps the failed requests, and
 * marks their devices. A mark can outlast the retry, so it counts only while the guest is paused.
 * @param status the guest's run state, if the caller has just queried it
 */
export async function pausingDisks(
  client: QmpClient,
  disks: readonly GuestDisk[],
  status?: string,
): Promise<readonly string[]> {
  if (!disks.some(({ pauses_on_error }) => pauses_on_error)) return [];
  if (!paused_states.includes(status ?? (await queryStatus(client, command_timeout_ms)))) return [];
  return (await disksWithStatus(client, disks, 'failed')).map((index) => disks[index]!.uuid);
}
