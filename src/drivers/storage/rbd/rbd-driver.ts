/**
 * The driver for disks that are Ceph RBD images, with Ganeti's names. A guest opens its image through QEMU or
 * through the kernel. The agent's own reads and writes always go through QEMU's tools.
 */

import { createTurns } from '../../../runtime/turns.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { type Capabilities, DriverError } from '../../types.ts';
import type { DiskSpec, StorageDriver, StorageHost } from '../types.ts';
import { copyToUri, createUriIo, withFencedUriWrites } from '../uri/uri-io.ts';
import { runCeph } from './ceph-command.ts';
import { osdGreets, probeCeph } from './ceph-probe.ts';
import { createImageClients } from './image-clients.ts';
import { type CephPool, type Image, imageOf, imageSpec, imageUri, poolIn } from './image-name.ts';
import { createImageSnapshots } from './image-snapshots.ts';
import { createImage, growImage, removeImage, sizeOf, temporaryOf } from './images.ts';
import { isOwnClient, mapImage, unmapImage } from './kernel-mapping.ts';
import { createMarkerKeys } from './marker-keys.ts';
import { usageOf } from './pool-usage.ts';
import { recentAnswers } from './recent-answers.ts';

/**
 * Checks only that Ceph can be reached, and not that the node's default pool exists, because a disk may be in
 * another pool.
 */
async function capabilitiesOf(where: () => CephPool): Promise<Capabilities> {
  try {
    await runCeph('rados', where(), ['lspools']);
    return { available: true, reason: '', details: {} };
  } catch (error) {
    const hint = error instanceof DriverError && error.hint !== '' ? `; ${error.hint}` : '';
    return { available: false, reason: `${(error as Error).message}${hint}`, details: {} };
  }
}

export function createRbdDriver(host: StorageHost): StorageDriver {
  const defaultPool = (): CephPool => poolIn(host.diskParams('rbd'));
  const poolAt = (pool?: string): CephPool => ({ ...defaultPool(), ...(pool && { pool }) });
  const imageFor = (disk: DiskSpec): Image => imageOf(disk, host.diskParams('rbd'));
  const uriOf = (disk: DiskSpec): string => imageUri(imageFor(disk));
  const { close, ...io } = createUriIo(uriOf);
  const clients = createImageClients(runCeph, { nodeUuid: () => host.nodeUuid() ?? '', isOwnClient });
  const usage = recentAnswers(usageOf);
  const turns = createTurns();
  const inTurn = <T>(disk: DiskSpec, act: (image: Image) => Promise<T>): Promise<T> =>
    turns.take(disk.uuid, () => act(imageFor(disk)));

  /**
   * Closes and unmaps the image on this host. That must precede blocklisting, because a blocklisted mapping
   * could never be used again.
   */
  async function release(disk: DiskSpec, image: Image): Promise<void> {
    await close(disk);
    if (!(await unmapImage(image)))
      throw new DriverError('failed', `RBD image ${imageSpec(image)} is in use on this node`);
  }

  async function remove(disk: DiskSpec, image: Image): Promise<void> {
    await release(disk, image);
    await clients.evictAttached(image);
    for (const each of [temporaryOf(image), image]) await removeImage(each);
    await clients.removeRecords(image);
  }

  const record = (disk: DiskSpec): Promise<void> => inTurn(disk, clients.record);
  const driver: StorageDriver = {
    ...io,
    capabilities: () => capabilitiesOf(defaultPool),
    pools: async (location) => [await usage(poolAt(location), true)],
    markers: createMarkerKeys(poolAt),

    async list() {
      const where = defaultPool();
      const args = ['ls', '--format', 'json', '--pool', where.pool, '--namespace', where.namespace];
      const names: readonly string[] = JSON.parse(await runCeph('rbd', where, args));
      return names.map((name) => imageSpec({ ...where, name }));
    },

    async info(disk) {
      const image = imageFor(disk);
      const size = await sizeOf(image);
      return { exists: size !== null, size: size ?? 0, path: imageSpec(image) };
    },

    create: (disk) => inTurn(disk, (image) => createImage(image, disk.size)),

    copy: (disk, source, options) =>
      inTurn(disk, (image) =>
        createImage(image, disk.size, (temporary) =>
          copyToUri(imageUri(temporary), source, disk.size * bytes_per_mib, { ...options, zeroed: true }),
        ),
      ),

    grow: (disk) => close(disk).then(() => inTurn(disk, (image) => growImage(image, disk.size))),

    remove: (disk) =>
      inTurn(disk, (image) => remove(disk, image)).catch((error: DriverError) => {
        // A pool that does not exist has no images.
        if (error.code !== 'not-found') throw error;
      }),

    async activate(disk) {
      if (!imageFor(disk).through_kernel) return { kind: 'uri', uri: uriOf(disk) };
      return { kind: 'block', path: await inTurn(disk, mapImage) };
    },

    async deactivate(disk) {
      await close(disk);
      await inTurn(disk, unmapImage);
      // Run this in the background, because a stop must not wait for Ceph. If it fails, the leftover record
      // only causes one unnecessary blocklist entry.
      inTurn(disk, clients.forgetClosed).catch(() => undefined);
    },

    snapshots: createImageSnapshots(imageFor),

    clients: {
      record,
      probe: () => probeCeph(runCeph, osdGreets, defaultPool),
      evict: (disk, confirm) =>
        inTurn(disk, (image) =>
          clients.evict(image, async () => {
            await confirm();
            await release(disk, image);
          }),
        ),
    },
  };
  return withFencedUriWrites(driver, uriOf, record);
}
