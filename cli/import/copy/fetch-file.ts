/** Copies a file or block device of the source to a local sparse file, and continues an earlier copy. */

import { createHash } from 'node:crypto';
import { createReadStream, statSync } from 'node:fs';
import { compose } from 'node:stream';
import { isDeepStrictEqual } from 'node:util';
import { createZstdDecompress } from 'node:zlib';
import * as z from 'zod';
import { bytes_per_mib } from '../../../src/text/quantities.ts';
import { ImportError, type SourceFile, type SourceHost } from '../types.ts';
import { SparseFile } from './sparse-file.ts';
import { readRecord, writeRecord } from './staging.ts';

/** From one MiB up to, but not including, another. */
export type Range = readonly [from: number, to: number];

interface Progress {
  readonly file: SourceFile;
  readonly done_mib: number;
}

export interface FetchEvents {
  advance(position_bytes: number): void;
  resume(kept_bytes: number): void;
}

const segment_mib = 512;
/** A shorter hole is read, because that is faster than starting another program. */
const least_hole_mib = 8;
const read_range = `dd if="$1" bs=${bytes_per_mib} skip="$2" count="$3"`;
const extent_list = z.array(z.object({ start: z.int().min(0), length: z.int().min(0), zero: z.boolean() }));

export const mibOf = (bytes: number): number => Math.ceil(bytes / bytes_per_mib);

const readThrough = (filter: string, { path }: SourceFile, [from, to]: Range): readonly string[] => [
  ...['sh', '-c', read_range + filter, 'sh'],
  ...[path, String(from), String(to - from)],
];

export const rangeArgv = (file: SourceFile, range: Range): readonly string[] => readThrough('', file, range);

/** Returns the ranges that are not holes, or null if the source cannot tell. It parses no image format. */
export async function dataRanges(host: SourceHost, file: SourceFile): Promise<readonly Range[] | null> {
  if (file.stamp === null) return null;
  if (mibOf(file.size_bytes) <= least_hole_mib) return [[0, mibOf(file.size_bytes)]];
  const text = await host.attempt(['qemu-img', 'map', '-U', '--output=json', '-f', 'raw', file.path]);
  if (text === null) return null;
  const ranges: Range[] = [];
  let from = 0;
  for (const { start, length, zero } of extent_list.parse(JSON.parse(text))) {
    if (!zero || length < least_hole_mib * bytes_per_mib) continue;
    ranges.push([from, mibOf(start)]);
    from = Math.floor((start + length) / bytes_per_mib);
  }
  return [...ranges, [from, mibOf(file.size_bytes)]];
}

export function* segments(ranges: readonly Range[], first_mib: number): Generator<Range> {
  for (const [from, to] of ranges)
    for (let at = Math.max(from, first_mib); at < to; at += segment_mib)
      yield [at, Math.min(to, at + segment_mib)];
}

export async function localHash(path: string, [from, to]: Range): Promise<string> {
  const hash = createHash('sha256');
  const part = { start: from * bytes_per_mib, end: to * bytes_per_mib - 1, highWaterMark: bytes_per_mib };
  for await (const chunk of createReadStream(path, part)) hash.update(chunk);
  return hash.digest('hex');
}

/** Returns how much of an earlier copy provably equals the source. A device proves it by checksums. */
async function unchangedMib(
  host: SourceHost,
  file: SourceFile,
  path: string,
  events: FetchEvents,
): Promise<number> {
  const before = readRecord<Progress>(`${path}.json`);
  if (before === null) return 0;
  if (statSync(path, { throwIfNoEntry: false })?.size !== file.size_bytes) return 0;
  if (file.stamp !== null) return isDeepStrictEqual(before.file, file) ? before.done_mib : 0;
  for (const range of segments([[0, before.done_mib]], 0)) {
    events.advance(range[0] * bytes_per_mib);
    const [there, here] = await Promise.all([
      host.attempt(readThrough(' | sha256sum', file, range)),
      localHash(path, range),
    ]);
    if (!there?.startsWith(here)) return range[0];
  }
  return before.done_mib;
}

/** Writes a stream to the bytes from `start` to `end`. @throws ImportError if it has another length */
export async function receive(
  chunks: AsyncIterable<Buffer>,
  target: SparseFile,
  [start, end]: readonly [number, number],
  what: string,
  advance: FetchEvents['advance'],
): Promise<void> {
  let at = start;
  for await (const chunk of chunks) {
    if (at + chunk.length > end) throw new ImportError(`${what} has more than the expected ${end} bytes`);
    await target.write(chunk, at);
    at += chunk.length;
    advance(at);
  }
  if (at < end) throw new ImportError(`${what} cannot be read beyond byte ${at}`);
}

/** Without this, the garbage collector would take more CPU time than the copy. */
async function* freedAfterUse(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void> {
  for await (const chunk of chunks) {
    yield chunk;
    if (chunk.buffer instanceof ArrayBuffer && chunk.length === chunk.buffer.byteLength)
      chunk.buffer.transfer(0);
  }
}

export async function fetchFile(
  host: SourceHost,
  file: SourceFile,
  path: string,
  events: FetchEvents,
): Promise<void> {
  const byteAt = (mib: number): number => Math.min(file.size_bytes, mib * bytes_per_mib);
  const record = (end: number): Promise<void> =>
    writeRecord(`${path}.json`, { file, done_mib: Math.floor(end / bytes_per_mib) } satisfies Progress);
  const kept_mib = await unchangedMib(host, file, path, events);
  if (kept_mib > 0) events.resume(byteAt(kept_mib));
  await record(byteAt(kept_mib));
  const ranges = (await dataRanges(host, file)) ?? [[0, mibOf(file.size_bytes)]];
  await using target = new SparseFile(path, file.size_bytes, byteAt(kept_mib), record);
  let has_zstd = host.destination === null ? false : undefined;
  let was_empty = false;
  for (const range of segments(ranges, kept_mib)) {
    // Thin volumes do not tell where their holes are, so compression keeps their zeros off the network.
    if (was_empty) has_zstd ??= (await host.attempt(['zstd', '--version'])) !== null;
    const chunks: AsyncIterable<Buffer> =
      was_empty && has_zstd
        ? compose(
            host.stream(readThrough(' | zstd -1', file, range)),
            createZstdDecompress({ chunkSize: 1 << 20 }),
          )
        : freedAfterUse(host.stream(rangeArgv(file, range)));
    const [start, end, written_before] = [byteAt(range[0]), byteAt(range[1]), target.written_bytes];
    await receive(chunks, target, [start, end], file.path, events.advance);
    was_empty = target.written_bytes - written_before < (end - start) / 2;
  }
}
