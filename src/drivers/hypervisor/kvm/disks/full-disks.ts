/**
 * Finds the disks of a guest whose storage is full. QEMU does not report this error to the guest. It pauses
 * the guest, keeps the write, and retries the write when the guest is resumed. For other errors, see
 * error-pause.ts.
 */

import type { GuestSpec } from '../../types.ts';
import { deviceId, diskNames } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';
import { blockDevices } from './later-errors.ts';

/** QEMU's run state for a guest that was paused by a disk error. */
export const io_error = 'io-error';

/** Returns the indexes of the disks that ran out of space, for a guest in the state {@link io_error}. */
export function fullDisks(client: QmpClient, disks: GuestSpec['disks']): Promise<readonly number[]> {
  return disksWithStatus(client, disks, 'nospace');
}

export async function disksWithStatus(
  client: QmpClient,
  disks: GuestSpec['disks'],
  status: 'nospace' | 'failed',
): Promise<readonly number[]> {
  const found = (await blockDevices(client)).filter((device) => device['io-status'] === status);
  const ids = new Set(found.flatMap(({ qdev = '' }) => qdev.split('/')));
  return diskNames(disks).flatMap((name, index) => (ids.has(deviceId(name)) ? [index] : []));
}
