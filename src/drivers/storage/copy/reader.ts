/** Opens the source of a copy, which may be a file, a block device or a URI. */

import { constants } from 'node:fs';
import { type DiskExport, DiskReader } from '../../nbd/disk-reader.ts';
import type { Extent } from '../../nbd/nbd-connection.ts';
import { filesFor, type OpenFile } from '../storage-files.ts';
import type { DiskAccess } from '../types.ts';
import { openUri } from '../uri/open-uri.ts';
import { all_data, type DataMap, mapOfExtents } from './data-map.ts';
import { mapImage } from './map-image.ts';

export interface Reader extends Pick<OpenFile, 'read'>, Partial<Pick<OpenFile, 'readChunk'>> {
  readonly map: DataMap;
}

const zeros = Buffer.alloc(8 << 20);
const capture_timeout_ms = 120_000;

/** Opens the source and runs `use` with a reader. The caller must not modify the buffers that it gets. */
export function withSource<T>(
  source: DiskAccess,
  signal: AbortSignal,
  use: (from: Reader) => Promise<T>,
): Promise<T> {
  if (source.kind === 'uri')
    return source.capture ? withExport(source.capture, signal, use) : withUri(source.uri, signal, use);
  // Symbolic links are refused only for files, because the path of a block device is usually a link.
  const flags = constants.O_RDONLY | (source.kind === 'file' ? constants.O_NOFOLLOW : 0);
  return filesFor(source.path).withFile(source.path, flags, ({ read, readChunk }) =>
    use({ map: mapImage(source, signal), read, readChunk }),
  );
}

/**
 * Runs `use` with a reader of an NBD export. If that is a capture, each range is released once it has been
 * read, and cannot be read again.
 */
export async function withExport<T>(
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
  // What lies beyond the end is no hole, so that a reader notices a capture that is too short.
  const inside = mapOfExtents((range) => disk.wanted(range));
  const map: DataMap = (offset, end) =>
    offset < disk.size_bytes ? inside(offset, Math.min(end, disk.size_bytes)) : all_data(offset, end);
  try {
    return await use({ read, map });
  } finally {
    disk.close();
  }
}

async function withUri<T>(uri: string, signal: AbortSignal, use: (from: Reader) => Promise<T>): Promise<T> {
  const volume = await openUri(uri, { writable: false, signal });
  try {
    return await use({
      map: all_data,
      read: (length, offset) =>
        volume.read(Math.max(0, Math.min(length, volume.size_bytes - offset)), offset),
    });
  } finally {
    await volume.close();
  }
}
