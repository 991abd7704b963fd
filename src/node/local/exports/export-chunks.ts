/**
 * Helpers that move the data of disks and of exported disk files (dumps) between hosts in chunks, a few
 * chunks at a time.
 */

import { type ChunkReader, chunk_bytes, window_bytes } from '../../../drivers/export/types.ts';
import { copyExtents } from '../../../drivers/storage/copy/copy-extents.ts';
import { type DataMap, no_data, RangeBuilder } from '../../../drivers/storage/copy/data-map.ts';
import { chunksWithData, type LoopControl, overlapped } from '../../../drivers/storage/copy/visit-chunks.ts';
import { pieceOf, volume_chunks, writerTarget } from '../../../drivers/storage/copy/volume-sides.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import type { AskNode, PackedChunk } from '../../base/peer-calls.ts';
import type { ActionContext, ActionWorld } from '../../base/steps/types.ts';
import { askAgain } from '../disks/disk-copy.ts';

export interface Chunk {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** Returns the offsets of the chunks that may hold data in the window that begins at `start`. */
export async function offsetsIn(reader: ChunkReader, start: number, size_bytes: number): Promise<number[]> {
  const window = { from_bytes: start, size_bytes: Math.min(size_bytes, start + window_bytes), chunk_bytes };
  const offsets: number[] = [];
  for await (const { offset } of chunksWithData([reader.map], window)) offsets.push(offset);
  return offsets;
}

/** Turns the answers of another host's {@link offsetsIn} into a map. */
export const mapOfOffsets =
  (askFor: (start: number) => Promise<readonly number[]>): DataMap =>
  async (offset, end) => {
    const builder = new RangeBuilder(offset);
    for (const at of await askFor(offset)) {
      builder.holeUntil(at);
      builder.dataUntil(Math.min(end, at + chunk_bytes));
    }
    builder.holeUntil(Math.min(end, offset + window_bytes));
    return builder.range;
  };

/** Copies the chunks that are not all zeros to a target that reads as zeros. */
export async function copyChunks(
  reader: ChunkReader,
  size_bytes: number,
  target: { write(bytes: Uint8Array, offset: number): Promise<unknown>; sync(): Promise<void> },
  control: LoopControl,
): Promise<void> {
  await copyExtents(
    { map: reader.map, read: ({ offset }) => reader.read(offset).then((bytes) => bytes && pieceOf(bytes)) },
    writerTarget({ ...target, map: no_data }),
    { ...control, ...volume_chunks, chunk_bytes, size_bytes },
  );
}

/** Yields the chunks that are not all zeros, in order, for a reader that needs a stream. */
export async function* dataChunks(
  reader: ChunkReader,
  size_bytes: number,
  { progress, pace }: LoopControl,
): AsyncGenerator<Chunk> {
  const chunks = chunksWithData([reader.map], { size_bytes, chunk_bytes });
  const read = async ({ offset }: { offset: number }) => ({ offset, bytes: await reader.read(offset) });
  for await (const { offset, bytes } of overlapped(chunks, volume_chunks.concurrency, read)) {
    progress(offset);
    if (bytes === null) continue;
    yield { offset, bytes };
    await pace?.(bytes.length);
  }
  progress(size_bytes);
}

/** Cuts a stream into chunks. */
export async function* cutIntoChunks(stream: AsyncIterable<Uint8Array>): AsyncGenerator<Chunk> {
  let bytes = new Uint8Array(chunk_bytes);
  let offset = 0;
  let filled = 0;
  for await (const part of stream)
    for (let at = 0; at < part.length;) {
      const length = Math.min(part.length - at, chunk_bytes - filled);
      bytes.set(part.subarray(at, at + length), filled);
      at += length;
      filled += length;
      if (filled < chunk_bytes) continue;
      yield { offset, bytes };
      [bytes, offset, filled] = [new Uint8Array(chunk_bytes), offset + chunk_bytes, 0];
    }
  if (filled > 0) yield { offset, bytes: bytes.subarray(0, filled) };
}

/** Turns chunks back into a stream of `size_bytes` bytes, and fills the gaps between them with zeros. */
export async function* joinChunks(
  chunks: AsyncIterable<Chunk>,
  size_bytes: number,
): AsyncGenerator<Uint8Array> {
  const zeros = new Uint8Array(chunk_bytes);
  let done = 0;
  function* zerosUntil(end: number): Generator<Uint8Array> {
    for (; done < end; done += chunk_bytes) yield zeros.subarray(0, Math.min(chunk_bytes, end - done));
  }
  for await (const { offset, bytes } of chunks) {
    yield* zerosUntil(offset);
    yield bytes;
    done = offset + bytes.length;
  }
  yield* zerosUntil(size_bytes);
}

type Packer = Pick<Drivers, 'backup'>;

export async function packChunk(
  { backup }: Packer,
  bytes: Uint8Array,
  compress: boolean,
): Promise<PackedChunk> {
  const packed = compress ? await backup.images.packing?.pack(bytes) : undefined;
  return packed && packed.length < bytes.length ? { bytes: packed, gzip: true } : { bytes, gzip: false };
}

export async function unpackChunk({ backup }: Packer, { bytes, gzip }: PackedChunk): Promise<Uint8Array> {
  return gzip ? await backup.images.packing!.unpack(bytes, chunk_bytes) : bytes;
}

/**
 * Returns a function that calls another node, and retries if that node is briefly unreachable. The retries
 * end when the job step is aborted.
 */
export function patientAsk(world: ActionWorld, ctx: ActionContext): AskNode {
  return (node, method, params) => askAgain(world.env, ctx.signal, () => world.ask(node, method, params));
}
