/**
 * Leads the copy of a moving disk through the relay, which can cut off a new volume that hangs
 * (docs/internals/destinations.md). QEMU opens that volume itself only when the copy is complete.
 */
import { isDiskUri } from '../../../storage/uri/disk-uri.ts';
import { type Destination, relayedNode } from '../destinations/destinations.ts';
import { isBlockDevice } from '../hardware/guest-devices.ts';
import { takesDirectIo } from '../profile/disk-access.ts';
import type { QmpClient } from '../qmp.ts';
import { deleteNodes, graphOf, io_timeout_ms, type MovingDisk, namesOf, newFile } from './moving-disk.ts';

/**
 * The copy leaves nothing in the page cache, because a long flush could not be told from a hang. It takes no
 * lock, because the guest's QEMU opens the volume before the daemon has closed it.
 */
export async function destinationOf(moving: MovingDisk): Promise<Destination> {
  const { path, shared } = moving.target;
  const direct = shared === true || isDiskUri(path) || isBlockDevice(path) || (await takesDirectIo(path));
  const local = !isDiskUri(path) && { aio: 'threads', locking: 'off' };
  const file = { ...newFile(moving), ...local, cache: { direct } };
  return { name: namesOf(moving).relayed, file, writethrough: !direct };
}

/**
 * Returns whether QEMU may have written to the new volumes. They never get a second relay then, because a
 * late write of the first one could damage the copy.
 */
export async function hasBegun(client: QmpClient, all: readonly MovingDisk[]): Promise<boolean> {
  const graph = await graphOf(client);
  return all.map(namesOf).some(({ relayed, files }) => graph.has(relayed) || graph.has(files.new));
}

/** Returns the disks whose new volumes QEMU has not opened itself. */
export async function unopened(
  client: QmpClient,
  all: readonly MovingDisk[],
): Promise<readonly MovingDisk[]> {
  const graph = await graphOf(client);
  return all.filter((moving) => !graph.has(namesOf(moving).files.new));
}

export async function connectRelay(client: QmpClient, all: readonly MovingDisk[]): Promise<void> {
  const graph = await graphOf(client);
  for (const { relayed, files } of all.map(namesOf))
    if (!graph.has(relayed) && !graph.has(files.new))
      await client.execute('blockdev-add', relayedNode(client, relayed), io_timeout_ms);
}

export const disconnectRelay = (client: QmpClient, all: readonly MovingDisk[]): Promise<void> =>
  deleteNodes(client, ...all.map((moving) => namesOf(moving).relayed));
