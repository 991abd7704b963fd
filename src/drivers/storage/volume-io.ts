/** Reads, writes and hashes volumes that can be opened by a path, whether they are files or block devices. */

import { constants } from 'node:fs';
import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { DriverError } from '../types.ts';
import { blockHashes } from './block-hashes.ts';
import { mapImage } from './copy/map-image.ts';
import { withFencedWriter } from './fenced-writer.ts';
import type { OpenFile } from './storage-files.ts';
import type { DiskSpec, StorageDriver, VolumeIo } from './types.ts';

/** Opens the volume with the flags of `open(2)` for as long as `use` runs. */
export type WithVolume = <T>(
  disk: DiskSpec,
  flags: number,
  use: (file: OpenFile, path: string) => Promise<T>,
) => Promise<T>;

/**
 * A volume is synced after this many written bytes. A flush has a timeout, so the page cache must never hold
 * much of a volume.
 */
const max_unsynced_bytes = 256 << 20;

export function createVolumeIo(withVolume: WithVolume): VolumeIo {
  const unsynced = new Map<string, number>();

  function sync(disk: DiskSpec): Promise<void> {
    unsynced.delete(disk.uuid);
    return withVolume(disk, constants.O_WRONLY, (file) => file.sync());
  }

  async function write(disk: DiskSpec, offset: number, bytes: Uint8Array): Promise<void> {
    await withVolume(disk, constants.O_WRONLY, (file) => file.write(bytes, offset));
    const unsynced_bytes = (unsynced.get(disk.uuid) ?? 0) + bytes.length;
    unsynced.set(disk.uuid, unsynced_bytes);
    if (unsynced_bytes >= max_unsynced_bytes) await sync(disk);
  }

  const read: VolumeIo['read'] = (disk, offset, length) =>
    withVolume(disk, constants.O_RDONLY, async (file, path) => {
      const bytes = await file.read(length, offset);
      if (bytes.length !== length) throw shortRead(path, bytes.length, offset, length);
      return new Uint8Array(bytes.buffer, bytes.byteOffset, length);
    });

  return {
    read,
    write,
    sync,
    ...hashingAndPacking(read),
    // The helper hashes, so that the bytes neither pass through the agent nor hold up its event loop.
    hash: (disk, offset, length, block_bytes) =>
      withVolume(disk, constants.O_RDONLY, async (file, path) => {
        const hashes = await file.hash(length, offset, block_bytes);
        if (typeof hashes === 'number') throw shortRead(path, hashes, offset, length);
        return hashes;
      }),
  };
}

const shortRead = (path: string, bytes: number, offset: number, length: number): DriverError =>
  new DriverError(
    'failed',
    `short read from "${path}": got ${bytes} bytes at offset ${offset}, expected ${length}`,
  );

/** Returns {@link StorageDriver.mapData} for a driver of image files. */
export const mappingImages =
  (withImage: WithVolume): NonNullable<StorageDriver['mapData']> =>
  (disk, offset, end) =>
    withImage(disk, constants.O_RDONLY, (_file, path) => mapImage({ kind: 'file', path })(offset, end));

/** The part of {@link VolumeIo} that does not depend on how a volume is opened. */
export function hashingAndPacking(read: VolumeIo['read']): Pick<VolumeIo, 'hash' | 'packing'> {
  return {
    hash: async (disk, offset, length, block_bytes) =>
      blockHashes(await read(disk, offset, length), block_bytes),
    packing: {
      pack: (bytes) => promisify(gzip)(bytes, { level: 1 }),
      unpack: (packed, most_bytes) => promisify(gunzip)(packed, { maxOutputLength: most_bytes }),
    },
  };
}

/** Adds {@link StorageDriver.fenced}, which every driver needs whose disks another host can take over. */
export function withFencedWrites(driver: StorageDriver, withVolume: WithVolume): StorageDriver {
  return {
    ...driver,
    fenced: (fence, use) =>
      withFencedWriter(fence, (write) =>
        use({
          ...driver,
          write: (disk, offset, bytes) =>
            withVolume(disk, constants.O_RDONLY, (_file, path) => write(path, offset, bytes)),
        }),
      ),
  };
}
