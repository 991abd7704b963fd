/**
 * Guests whose disks are full. QEMU answers a guest with no error then: it has it stand still, keeps the
 * write, and carries it out when it is told to go on. For other errors, see error-pause.ts.
 */

import type { GuestSpec } from '../../types.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import { deviceId, diskNames } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';

/** QEMU's run state of a guest that stands still because of its disks. */
export const io_error = 'io-error';

interface BlockDevice {
  /** The device's path in QEMU, which has its id in it. */
  readonly qdev?: string;
  readonly 'io-status'?: string;
}

/** Of a guest in {@link io_error}: which of its disks, by index, found no room. */
export function fullDisks(client: QmpClient, disks: GuestSpec['disks']): Promise<readonly number[]> {
  return disksWithStatus(client, disks, 'nospace');
}

export async function disksWithStatus(
  client: QmpClient,
  disks: GuestSpec['disks'],
  status: 'nospace' | 'failed',
): Promise<readonly number[]> {
  const devices = (await client.execute('query-block', undefined, command_timeout_ms)) as BlockDevice[];
  const found = devices.filter((device) => device['io-status'] === status);
  const ids = new Set(found.flatMap(({ qdev = '' }) => qdev.split('/')));
  return diskNames(disks).flatMap((name, index) => (ids.has(deviceId(name)) ? [index] : []));
}
