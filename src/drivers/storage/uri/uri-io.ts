/** Reads, writes and copies volumes that have a URI and no path. */

import { createTurns } from '../../../runtime/turns.ts';
import { DriverError } from '../../types.ts';
import { copyExtents } from '../copy/copy-extents.ts';
import { all_data, no_data } from '../copy/data-map.ts';
import { type FillOptions, file_chunks } from '../copy/file-target.ts';
import { withSource } from '../copy/reader.ts';
import { pieceOf, writerTarget } from '../copy/volume-sides.ts';
import type { DiskAccess, DiskSpec, StorageDriver, VolumeIo } from '../types.ts';
import { hashingAndPacking } from '../volume-io.ts';
import { type OpenUri, openUri } from './open-uri.ts';

type UriOf = (disk: DiskSpec) => string | Promise<string>;

export interface UriIo extends VolumeIo {
  /**
   * A volume stays open for a moment after each call. Call this before it is deactivated, grown or removed.
   */
  close(disk: DiskSpec): Promise<void>;
}

interface Kept {
  readonly volume: OpenUri;
  readonly writable: boolean;
  timer?: NodeJS.Timeout;
}

/**
 * How long an idle volume stays open. Opening takes much longer than a request, and a copy makes many
 * requests in a row.
 */
const idle_ms = 2_000;

function keptOpen(open: (disk: DiskSpec, writable: boolean) => Promise<OpenUri>, keep_ms: number | null) {
  const kept = new Map<string, Kept>();
  const turns = createTurns();

  async function drop(uuid: string): Promise<void> {
    const found = kept.get(uuid);
    kept.delete(uuid);
    clearTimeout(found?.timer);
    await found?.volume.close();
  }
  const close = (uuid: string): Promise<void> => turns.take(uuid, () => drop(uuid));

  const using = <T>(disk: DiskSpec, writable: boolean, use: (volume: OpenUri) => Promise<T>): Promise<T> =>
    turns.take(disk.uuid, async () => {
      if (writable && kept.get(disk.uuid)?.writable === false) await drop(disk.uuid);
      const entry: Kept = kept.get(disk.uuid) ?? { volume: await open(disk, writable), writable };
      kept.set(disk.uuid, entry);
      clearTimeout(entry.timer);
      try {
        const result = await use(entry.volume);
        if (keep_ms !== null) entry.timer = setTimeout(() => void close(disk.uuid), keep_ms);
        return result;
      } catch (error) {
        await drop(disk.uuid);
        throw error;
      }
    });

  const read: VolumeIo['read'] = async (disk, offset, length) => {
    const bytes = await using(disk, false, (volume) => volume.read(length, offset));
    return new Uint8Array(bytes.buffer, bytes.byteOffset, length);
  };
  const io: VolumeIo = {
    ...hashingAndPacking(read),
    read,
    write: (disk, offset, bytes) => using(disk, true, (volume) => volume.write(bytes, offset)),
    // Each write is durable already.
    sync: () => Promise.resolve(),
  };
  return { io, close, closeAll: () => Promise.all([...kept.keys()].map(close)) };
}

export function createUriIo(uriOf: UriOf): UriIo {
  const { io, close } = keptOpen(async (disk, writable) => openUri(await uriOf(disk), { writable }), idle_ms);
  return { ...io, close: (disk) => close(disk.uuid) };
}

/**
 * Adds {@link StorageDriver.fenced}, which writes through a process that can be killed before another host
 * takes the disk over.
 * @param opened Runs after that process has opened a disk, and before it writes.
 */
export function withFencedUriWrites(
  driver: StorageDriver,
  uriOf: UriOf,
  opened?: (disk: DiskSpec) => Promise<void>,
): StorageDriver {
  return {
    ...driver,
    async fenced(fence, use) {
      const { io, closeAll } = keptOpen(async (disk) => {
        const volume = await openUri(await uriOf(disk), { ...fence, writable: true });
        await opened?.(disk).catch(async (error: unknown) => {
          await volume.close();
          throw error;
        });
        return volume;
      }, null);
      try {
        return await use({ ...driver, ...io });
      } finally {
        await closeAll();
      }
    },
  };
}

/** Durably copies `source` over the first `size_bytes` of an existing volume. */
export async function copyToUri(
  uri: string,
  source: DiskAccess,
  size_bytes: number,
  options: FillOptions & { readonly signal: AbortSignal },
): Promise<void> {
  await withSource(source, options.signal, async (from) => {
    // The writer gets no abort signal, because Ceph would keep the image locked for 30 s if its client were
    // killed.
    const to = await openUri(uri, { writable: true });
    try {
      if (to.size_bytes < size_bytes)
        throw new DriverError('invalid', `${uri} is smaller than ${size_bytes} bytes`);
      await copyExtents(
        { map: from.map, read: ({ offset, length }) => from.read(length, offset).then(pieceOf) },
        // Each write is durable already.
        writerTarget({
          map: options.zeroed ? no_data : all_data,
          write: to.write,
          sync: async () => undefined,
        }),
        { ...options, ...file_chunks, size_bytes },
      );
    } finally {
      await to.close();
    }
  });
}
