/** Reads a raw disk or a dump in chunks, and finds out beforehand which of them are holes. */

import { mapImage } from '../storage/copy/map-image.ts';
import { withSource } from '../storage/copy/reader.ts';
import { isZero } from '../storage/data-extents.ts';
import type { DiskAccess } from '../storage/types.ts';
import { DriverError } from '../types.ts';
import { type ChunkReader, chunk_bytes } from './types.ts';

export function withChunks<T>(
  source: DiskAccess,
  size_bytes: number,
  signal: AbortSignal,
  use: (reader: ChunkReader) => Promise<T>,
): Promise<T> {
  return withSource(source, signal, (from) =>
    use({
      map: source.kind === 'uri' && !source.capture ? mapImage(source, signal) : from.map,
      async read(offset) {
        const length = Math.min(chunk_bytes, size_bytes - offset);
        const bytes = await from.read(length, offset);
        if (bytes.length === length) return isZero(bytes) ? null : bytes;
        throw new DriverError('failed', `the data ends at ${offset + bytes.length} of ${size_bytes} bytes`);
      },
    }),
  );
}
