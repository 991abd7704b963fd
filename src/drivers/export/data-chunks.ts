/** Reads a raw disk or a dump in chunks, and finds out beforehand which of them are holes. */

import type { Extent } from '../nbd/nbd-connection.ts';
import { runCommand } from '../process/run-command.ts';
import { withSource } from '../storage/copy-source.ts';
import type { DiskAccess } from '../storage/types.ts';
import { uriFileName } from '../storage/uri/disk-uri.ts';
import { DriverError } from '../types.ts';
import { type ChunkReader, chunk_bytes, window_bytes } from './types.ts';

const map_timeout_ms = 300_000;
const zeros = Buffer.alloc(chunk_bytes);

/** @param bytes at most one chunk */
export const isZero = (bytes: Uint8Array): boolean => zeros.subarray(0, bytes.length).equals(bytes);

/**
 * Returns the offsets of the chunks between `start` and `end` that may hold data. Storage without holes
 * reports everything as data. A range that QEMU does not report also counts as data.
 */
async function mapWindow(source: DiskAccess, start: number, end: number): Promise<readonly number[]> {
  const found = new Set<number>();
  let judged = start;
  const dataUntil = (until: number): void => {
    for (; judged < until; judged = Math.min(until, judged - (judged % chunk_bytes) + chunk_bytes))
      found.add(judged - (judged % chunk_bytes));
  };
  const file = source.kind === 'uri' ? [uriFileName(source.uri)] : ['-f', 'raw', source.path];
  const range = [`--start-offset=${start}`, `--max-length=${end - start}`];
  await runCommand(['qemu-img', 'map', '--output=json', '--force-share', ...range, ...file], {
    timeout_ms: map_timeout_ms,
    max_output_bytes: 4_096,
    onLine(line, stream) {
      const json = stream === 'stdout' ? /\{.*\}/.exec(line)?.[0] : undefined;
      const extent = JSON.parse(json ?? '{}') as { start: number; length: number; zero?: boolean };
      if (extent.zero !== true) return;
      dataUntil(Math.min(end, extent.start));
      judged = extent.start + extent.length;
    },
  });
  dataUntil(end);
  return [...found];
}

async function chunksOf(extents: AsyncIterable<Extent>): Promise<readonly number[]> {
  const found = new Set<number>();
  for await (const { offset, length } of extents)
    for (let at = offset - (offset % chunk_bytes); at < offset + length; at += chunk_bytes) found.add(at);
  return [...found];
}

export function withChunks<T>(
  source: DiskAccess,
  size_bytes: number,
  signal: AbortSignal,
  use: (reader: ChunkReader) => Promise<T>,
): Promise<T> {
  return withSource(source, signal, (from) =>
    use({
      map(start) {
        const end = Math.min(size_bytes, start + window_bytes);
        return from.dataIn
          ? chunksOf(from.dataIn({ offset: start, length: end - start }))
          : mapWindow(source, start, end);
      },
      async read(offset) {
        const length = Math.min(chunk_bytes, size_bytes - offset);
        const bytes = await from.read(length, offset);
        if (bytes.length === length) return isZero(bytes) ? null : bytes;
        throw new DriverError('failed', `the data ends at ${offset + bytes.length} of ${size_bytes} bytes`);
      },
    }),
  );
}
