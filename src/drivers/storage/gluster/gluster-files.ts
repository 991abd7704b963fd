/**
 * The driver for image files on a Gluster volume. `logical_id` is [driver, path in the volume], as in Ganeti.
 * The agent always uses the FUSE mount; with `access=userspace`, QEMU connects by itself.
 */

import { basename, join } from 'node:path';
import type { Params } from '../../../config/model.ts';
import { DriverError } from '../../types.ts';
import { createImageFileDriver, withImageFile } from '../file/image-file.ts';
import { imagePath } from '../file/image-path.ts';
import { filesIn } from '../storage-files.ts';
import type { DiskSpec, PoolUsage, StorageDriver, StorageHost } from '../types.ts';
import { createVolumeIo, mappingImages, type WithVolume, withFencedWrites } from '../volume-io.ts';
import { createMounts, glusterVolume } from './mounts.ts';

/**
 * How long the volume's usage is cached. It is read for every heartbeat that the node sends, and each reading
 * may try to mount the volume.
 */
const usage_max_age_ms = 10_000;

export function createGlusterDriver(host: StorageHost): StorageDriver {
  const mounted = createMounts(join(host.directories?.run ?? '/run/skein', 'gluster'));
  const paramsOf = (disk?: DiskSpec): Params => ({ ...host.diskParams('gluster'), ...disk?.params });
  const filesAt = (directory: string): StorageDriver =>
    createImageFileDriver('gluster', { allowedDirs: () => [directory] });

  let usage: { readonly key: string; readonly at_ms: number; readonly value: Promise<PoolUsage> } | undefined;

  async function usageOf(params: Params): Promise<PoolUsage> {
    const empty = {
      pool: 'gluster-volume',
      location: String(params.volume),
      total_mib: 0,
      free_mib: 0,
    } as const;
    try {
      const [found] = await filesAt(await mounted(glusterVolume(params))).pools();
      return { ...empty, ...found, location: empty.location };
    } catch (error) {
      return { ...empty, problem: (error as Error).message };
    }
  }

  /**
   * Mounts the disk's Gluster volume, and calls `act` with a file driver for the mount and with the disk as
   * that driver expects it.
   */
  async function asFile<T>(
    disk: DiskSpec,
    act: (files: StorageDriver, image: DiskSpec, directory: string) => Promise<T>,
  ): Promise<T> {
    const path = String(disk.logical_id[1]);
    if (!/^ganeti\/\w[\w.-]*$/.test(path))
      throw new DriverError('invalid', `invalid Gluster disk ${JSON.stringify(path)}: expected ganeti/NAME`);
    const directory = await mounted(glusterVolume(paramsOf(disk)));
    // Ganeti names the file after the instance, and the file driver expects the disk's UUID in the name.
    const image = { ...disk, uuid: basename(path), logical_id: ['loop', join(directory, path)] };
    return await act(filesAt(directory), image, directory);
  }

  const withImage: WithVolume = (disk, flags, use) =>
    asFile(disk, (_files, image, directory) =>
      withImageFile(imagePath(image, [directory], 'Gluster volume'), flags, use),
    );

  const driver: StorageDriver = {
    ...createVolumeIo(withImage),
    mapData: mappingImages(withImage),
    // The driver always reports itself as available. Each disk can be on a different Gluster volume, so
    // `checkNew` tests the mount instead.
    capabilities: () => Promise.resolve({ available: true, reason: '', details: {} }),
    checkNew: (disk) => asFile(disk, () => Promise.resolve()),
    async pools() {
      const params = paramsOf();
      const key = JSON.stringify(params);
      if (usage?.key !== key || performance.now() - usage.at_ms > usage_max_age_ms)
        usage = { key, at_ms: performance.now(), value: usageOf(params) };
      return [await usage.value];
    },
    async list() {
      const directory = await mounted(glusterVolume(paramsOf()));
      return await filesIn(directory).filesUnder(join(directory, 'ganeti'));
    },
    info: (disk) => asFile(disk, (files, image) => files.info(image)),
    create: (disk) => asFile(disk, (files, image) => files.create(image)),
    copy: (disk, source, options) => asFile(disk, (files, image) => files.copy(image, source, options)),
    grow: (disk) => asFile(disk, (files, image) => files.grow(image)),
    remove: (disk) => asFile(disk, (files, image) => files.remove(image)),
    activate: (disk, use) =>
      asFile(disk, async (files, image) => {
        const params = paramsOf(disk);
        if (params.access !== 'userspace') return await files.activate(image, use);
        const { host: server, port, volume } = glusterVolume(params);
        const address = server.includes(':') ? `[${server}]` : server;
        return { kind: 'uri', uri: `gluster://${address}:${port}/${volume}/${disk.logical_id[1]}` };
      }),
    deactivate: () => Promise.resolve(),
  };
  return withFencedWrites(driver, withImage);
}
