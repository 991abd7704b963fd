/** Opens the source of a copy, which may be a file, a block device or a URI. */

import { constants } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { type DiskExport, DiskReader } from '../nbd/disk-reader.ts';
import type { Extent } from '../nbd/nbd-connection.ts';
import { dataExtents } from './data-extents.ts';
import { holesBy, readHoles } from './holes.ts';
import { type Chunk, filesFor, type OpenFile } from './storage-files.ts';
import type { DiskAccess } from './types.ts';
import { openUri } from './uri/open-uri.ts';

export interface Reader extends Pick<OpenFile, 'read'>, Partial<Pick<OpenFile, 'readChunk'>> {
  /**
   * Yields the parts of a range that may hold data. Only the reader of a capture (a point-in-time view of a
   * running guest's disk) has this method, because no other program can query a capture's holes.
   */
  dataIn?(range: Extent): AsyncIterable<Extent>;
}

const zeros = Buffer.alloc(8 << 20);
/**
 * Holes are not skipped within the first bytes of a source, because reading this little is faster than
 * looking for holes.
 */
const always_read_bytes = 16 << 20;
const capture_timeout_ms = 120_000;

export function chunkOf(bytes: Buffer, data = dataExtents(bytes)): Chunk {
  return {
    length: bytes.length,
    data,
    write: (to, { offset, length }, at) => to.write(bytes.subarray(offset, offset + length), at),
  };
}

/**
 * Opens the source and runs `use` with a reader. The reader returns zeros for holes without reading them. The
 * caller must not modify the buffers that it gets.
 */
export function withSource<T>(
  source: DiskAccess,
  signal: AbortSignal,
  use: (from: Reader) => Promise<T>,
): Promise<T> {
  if (source.kind === 'uri' && source.capture) return withCapturedSource(source.capture, signal, use);
  const isHole = holesBy(readHoles(source, signal));
  async function holeAt(length: number, offset: number): Promise<Buffer | null> {
    const skips = offset >= always_read_bytes && length <= zeros.length && (await isHole(offset, length));
    // A long run of holes must not keep the event loop from its other work.
    return skips ? setImmediate(zeros.subarray(0, length)) : null;
  }
  return withOpenSource(source, signal, ({ read, readChunk }) =>
    use({
      read: async (length, offset) => (await holeAt(length, offset)) ?? read(length, offset),
      ...(readChunk && {
        async readChunk(length, offset) {
          const hole = await holeAt(length, offset);
          return hole === null ? readChunk(length, offset) : chunkOf(hole, []);
        },
      }),
    }),
  );
}

/**
 * Runs `use` with a reader of a capture. Each range is released once it has been read, and cannot be read
 * again.
 */
async function withCapturedSource<T>(
  source: DiskExport,
  signal: AbortSignal,
  use: (from: Reader) => Promise<T>,
): Promise<T> {
  const disk = await DiskReader.open(source, { signal, timeout_ms: capture_timeout_ms });
  async function read(asked: number, offset: number): Promise<Buffer> {
    const range = { offset, length: Math.max(0, Math.min(asked, disk.size_bytes - offset)) };
    const extents: Extent[] = [];
    for await (const extent of disk.wanted(range)) extents.push(extent);
    if (extents.length === 0 && range.length <= zeros.length) return zeros.subarray(0, range.length);
    const bytes = Buffer.alloc(range.length);
    const partOf = (extent: Extent): Buffer =>
      bytes.subarray(extent.offset - offset).subarray(0, extent.length);
    await Promise.all(extents.map((extent) => disk.read(partOf(extent), extent.offset)));
    await disk.release(range);
    return bytes;
  }
  try {
    return await use({ read, dataIn: (range) => disk.wanted(range) });
  } finally {
    disk.close();
  }
}

async function withOpenSource<T>(
  source: DiskAccess,
  signal: AbortSignal,
  use: (from: Reader) => Promise<T>,
): Promise<T> {
  if (source.kind !== 'uri') {
    // Symbolic links are refused only for files, because the path of a block device is usually a link.
    const flags = constants.O_RDONLY | (source.kind === 'file' ? constants.O_NOFOLLOW : 0);
    return filesFor(source.path).withFile(source.path, flags, use);
  }
  const volume = await openUri(source.uri, { writable: false, signal });
  try {
    return await use({
      read: (length, offset) =>
        volume.read(Math.max(0, Math.min(length, volume.size_bytes - offset)), offset),
    });
  } finally {
    await volume.close();
  }
}
