/** The driver for disks that are sparse raw image files in a directory. A file needs no activation. */

import { constants } from 'node:fs';
import {
  isLocal,
  type PoolName,
  type TemplateName,
  templateOf,
  usesDiskGate,
} from '../../../config/disk-templates.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { type Capabilities, DriverError } from '../../types.ts';
import { anyAvailable } from '../any-pool.ts';
import { directorySpace } from '../directory-space.ts';
import { filesIn, isHanging, type OpenFile } from '../storage-files.ts';
import type { DiskSpec, PoolUsage, StorageDriver } from '../types.ts';
import { createVolumeIo, mappingImages, type WithVolume, withFencedWrites } from '../volume-io.ts';
import { createGenerationFiles, isGenerationFile } from './generation-files.ts';
import { copyBytes, makeEmpty, takeOver } from './image-content.ts';
import { checkFreeSpace, createImage, removeImage } from './image-lifecycle.ts';
import { codeOf, type ImagePath, imagePath, imageSize } from './image-path.ts';
import { isMarkerFile, marker_files } from './marker-files.ts';
import { createReflinkSnapshots } from './reflinks.ts';

export interface ImageFileOptions {
  /** The directories that may contain disks. It is called each time, because the configuration can change. */
  readonly allowedDirs: () => readonly string[];
  /** Those of them that are not named pools. The default is all of them. */
  readonly defaultDirs?: () => readonly string[];
}

export async function withImageFile<T>(
  where: ImagePath,
  flags: number,
  use: (file: OpenFile, path: string) => Promise<T>,
): Promise<T> {
  if ((await imageSize(where)) === null) throw new DriverError('not-found', `"${where.path}" does not exist`);
  return where.files.withFile(where.path, flags | constants.O_NOFOLLOW, (file) => use(file, where.path));
}

export function createImageFileDriver(
  template: TemplateName,
  { allowedDirs, defaultDirs = allowedDirs }: ImageFileOptions,
): StorageDriver {
  const label = `${template} storage directory`;
  const pathOf = (disk: DiskSpec): ImagePath => imagePath(disk, allowedDirs(), label);
  const dirsAt = (location?: string): readonly string[] => (location ? [location] : defaultDirs());

  const withImage: WithVolume = async (disk, flags, use) => await withImageFile(pathOf(disk), flags, use);

  const generations = usesDiskGate(template) ? createGenerationFiles(pathOf) : undefined;

  const driver: StorageDriver = {
    ...createVolumeIo(withImage),
    mapData: mappingImages(withImage),
    capabilities: () => capabilitiesOf(allowedDirs(), label),
    pools: (location) => Promise.all(dirsAt(location).map((dir) => usageOf(templateOf(template).pool!, dir))),
    list: async (location) =>
      (await Promise.all(dirsAt(location).map((dir) => filesIn(dir).filesUnder(dir))))
        .flat()
        .filter((path) => !isGenerationFile(path) && !isMarkerFile(path)),
    markers: marker_files,

    async info(disk) {
      const where = pathOf(disk);
      const size_bytes = await imageSize(where);
      return { exists: size_bytes !== null, size: (size_bytes ?? 0) / bytes_per_mib, path: where.path };
    },

    async create(disk) {
      const where = pathOf(disk);
      await createImage(where, disk.size, async (path, size_bytes) => {
        await checkFreeSpace(where, size_bytes);
        await makeEmpty(path, size_bytes);
      });
    },

    async copy(disk, source, options) {
      const where = pathOf(disk);
      await createImage(where, disk.size, async (path, size_bytes) => {
        if (options.may_share && source.kind === 'file' && (await takeOver(path, source.path, size_bytes)))
          return;
        await checkFreeSpace(where, size_bytes);
        await copyBytes(path, source, size_bytes, options);
      });
    },

    grow: (disk) =>
      withImage(disk, constants.O_WRONLY, async (file) => {
        await file.grow(disk.size * bytes_per_mib);
        await file.sync();
      }),

    remove: async (disk) => (generations ? generations.removeImage(disk) : removeImage(pathOf(disk))),
    ...(generations && { generations, rename: generations.renameImage }),
    activate: async (disk) => ({ kind: 'file', path: pathOf(disk).path }),
    deactivate: () => Promise.resolve(),
    snapshots: createReflinkSnapshots(pathOf),
  };
  return isLocal(template) ? driver : withFencedWrites(driver, withImage);
}

/**
 * A driver for images in a directory of this host that is not a storage pool, such as the one for backups.
 */
export function createImageStore(directory: string): StorageDriver {
  return createImageFileDriver('file', { allowedDirs: () => [directory] });
}

async function usageOf(pool: PoolName, location: string): Promise<PoolUsage> {
  try {
    return { pool, location, ...(await directorySpace(location)) };
  } catch (error) {
    const problem = codeOf(error) !== 'ENOENT' && { problem: (error as Error).message };
    return { pool, location, total_mib: 0, free_mib: 0, ...problem };
  }
}

async function capabilitiesOf(dirs: readonly string[], label: string): Promise<Capabilities> {
  if (dirs.length === 0) return { available: false, reason: `no ${label} is configured`, details: {} };
  return await anyAvailable(dirs.map((dir) => checkDirectory(dir, label)));
}

async function checkDirectory(dir: string, label: string): Promise<Capabilities> {
  try {
    await filesIn(dir).access(dir, constants.W_OK | constants.X_OK);
    const { bavail, bsize } = await filesIn(dir).statfs(dir);
    return {
      available: true,
      reason: '',
      details: { free_mib: { [dir]: Math.floor((bavail * bsize) / bytes_per_mib) } },
    };
  } catch (error) {
    const next = codeOf(error) === 'EROFS' ? '; mount it for writing' : '; create or mount it';
    const reason = `${label} "${dir}": ${(error as Error).message}${isHanging(error) ? '' : next}`;
    return { available: false, reason, details: { free_mib: {} } };
  }
}
