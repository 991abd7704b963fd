/**
 * Grows a disk of a running guest. QEMU's command would also shrink a disk, so it is never sent with a
 * smaller size.
 */

import { DriverError } from '../../../types.ts';
import type { GuestDisk } from '../../types.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import { diskName } from '../hardware/guest-devices.ts';
import type { QmpClient } from '../qmp.ts';

interface BlockNode {
  readonly 'node-name': string;
  readonly image: { readonly 'virtual-size': number };
}

export async function growDisk(
  client: QmpClient,
  disks: readonly GuestDisk[],
  uuid: string,
  size_bytes: number,
): Promise<void> {
  const index = disks.findIndex((disk) => disk.uuid === uuid);
  // The running guest does not have this disk yet. It gets the disk, with the new size, at its next start.
  if (index < 0) return;
  // A disk with a role holds UEFI variables or TPM state. Only a fixed part of it is used, so it is not
  // resized.
  if (disks[index]?.role) return;
  const node = diskName(disks, index);
  const all = (await client.execute(
    'query-named-block-nodes',
    { flat: false },
    command_timeout_ms,
  )) as BlockNode[];
  const now = all.find((one) => one['node-name'] === node);
  if (now === undefined) throw new DriverError('not-found', `the guest has no disk ${uuid}`);
  if (now.image['virtual-size'] >= size_bytes) return;
  await client.execute('block_resize', { 'node-name': node, size: size_bytes }, command_timeout_ms);
}
