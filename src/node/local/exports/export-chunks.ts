/**
 * Helpers that move the data of disks and of exported disk files (dumps) between hosts in chunks, a few
 * chunks at a time.
 */

import { type ChunkReader, chunk_bytes, window_bytes } from '../../../drivers/export/types.ts';
import type { Drivers } from '../../base/host/drivers.ts';
import type { AskNode, PackedChunk } from '../../base/peer-calls.ts';
import type { ActionContext, ActionWorld } from '../../base/steps/types.ts';
import { copying } from '../disks/disk.ts';
import { askAgain } from '../disks/disk-copy.ts';

export interface Chunk {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

const max_concurrent = 4;

/**
 * Runs `work` on a few items at a time, and yields the results in order. When the generator ends, no call of
 * `work` is still running.
 */
export async function* overlapped<T, R>(
  items: AsyncIterable<T>,
  work: (item: T) => Promise<R>,
): AsyncGenerator<R> {
  const running: Promise<R>[] = [];
  try {
    for await (const item of items) {
      const result = work(item);
      // Avoid an unhandled rejection. The error is thrown later, when this result is awaited.
      result.catch(() => undefined);
      if (running.push(result) >= max_concurrent) yield await running.shift()!;
    }
    while (running.length > 0) yield await running.shift()!;
  } finally {
    await Promise.allSettled(running);
  }
}

/**
 * Yields the chunks that are not all zeros, in order.
 * @param progress Is also called for skipped zeros. It can throw to cancel the reading.
 */
export async function* dataChunks(
  reader: ChunkReader,
  size_bytes: number,
  progress: (done_bytes: number) => void,
): AsyncGenerator<Chunk> {
  async function* offsets(): AsyncGenerator<number> {
    for (let start = 0; start < size_bytes; start += window_bytes) yield* await reader.map(start);
  }
  const read = async (offset: number) => ({ offset, bytes: await reader.read(offset) });
  for await (const { offset, bytes } of overlapped(offsets(), read)) {
    progress(offset);
    if (bytes !== null) yield { offset, bytes };
  }
  progress(size_bytes);
}

/** Cuts a stream into chunks. */
export async function* cutIntoChunks(stream: AsyncIterable<Uint8Array>): AsyncGenerator<Chunk> {
  let bytes = new Uint8Array(chunk_bytes);
  let offset = 0;
  let filled = 0;
  for await (const part of stream)
    for (let at = 0; at < part.length; ) {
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
  const waiting = copying(world, ctx, '', 0);
  return (node, method, params) => {
    const ask = () => {
      ctx.signal.throwIfAborted();
      return world.ask(node, method, params);
    };
    return askAgain(waiting, ask, () => ctx.signal.aborted);
  };
}
