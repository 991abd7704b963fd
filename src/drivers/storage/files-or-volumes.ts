/**
 * The driver of a template whose disks are either image files or logical volumes. A disk's `logical_id` says
 * which.
 */

import { type TemplateName, volumePath, volumeTemplate } from '../../config/disk-templates.ts';
import { withBlockDevice } from './block-device.ts';
import { all_data } from './copy/data-map.ts';
import { createImageFileDriver, type ImageFileOptions, withImageFile } from './file/image-file.ts';
import { imagePath } from './file/image-path.ts';
import type { DiskSpec, StorageDriver } from './types.ts';
import { createVolumeIo, type WithVolume, withFencedWrites } from './volume-io.ts';

/**
 * Creates the combined driver. Its pools, listing and capabilities are those of the file driver, because
 * another template's driver reports on the volume group.
 */
export function filesOrVolumes(
  template: TemplateName,
  options: ImageFileOptions,
  volumes: StorageDriver,
): StorageDriver {
  const files = createImageFileDriver(template, options);
  const isVolume = ({ logical_id }: DiskSpec): boolean => volumeTemplate(template, logical_id) !== template;
  const of = (disk: DiskSpec): StorageDriver => (isVolume(disk) ? volumes : files);
  const withImage: WithVolume = async (disk, flags, use) =>
    await withImageFile(imagePath(disk, options.allowedDirs(), `${template} storage directory`), flags, use);
  const withDevice = withBlockDevice(({ logical_id }) => volumePath(template, logical_id));
  const withVolume: WithVolume = (disk, ...rest) => (isVolume(disk) ? withDevice : withImage)(disk, ...rest);
  const driver: StorageDriver = {
    ...createVolumeIo(withVolume),
    mapData: (disk, offset, end) => of(disk).mapData?.(disk, offset, end) ?? all_data(offset, end),
    capabilities: () => files.capabilities(),
    pools: files.pools,
    list: files.list,
    info: (disk) => of(disk).info(disk),
    create: (disk) => of(disk).create(disk),
    copy: (disk, ...rest) => of(disk).copy(disk, ...rest),
    grow: (disk) => of(disk).grow(disk),
    remove: (disk) => of(disk).remove(disk),
    rename: (from, to) => of(from).rename!(from, to),
    activate: (disk, use) => of(disk).activate(disk, use),
    deactivate: (disk) => of(disk).deactivate(disk),
    async fit(disks, round) {
      const on_lvm = disks.filter(isVolume);
      const sizes = await volumes.fit?.(on_lvm, round);
      return disks.map((disk) => sizes?.[on_lvm.indexOf(disk)] ?? disk.size);
    },
    isThin: async (disk) => (await of(disk).isThin?.(disk)) ?? false,
    tag: async (disk) => await of(disk).tag?.(disk),
    generations: {
      read: (disk) => of(disk).generations!.read(disk),
      update: (disk, ...rest) => of(disk).generations!.update(disk, ...rest),
      activity: (disk) => of(disk).generations!.activity(disk),
      watchWrites: (disk) => of(disk).generations!.watchWrites(disk),
      fateOf: (disk, pid) => of(disk).generations!.fateOf(disk, pid),
      hide: (disk) => of(disk).generations!.hide(disk),
    },
    snapshots: {
      isPossible: async (pair) => (await of(pair.disk).snapshots?.isPossible(pair)) ?? false,
      create: (pair) => of(pair.disk).snapshots!.create(pair),
      finish: async (pair) => await of(pair.disk).snapshots!.finish?.(pair),
    },
  };
  return withFencedWrites(driver, withVolume);
}
