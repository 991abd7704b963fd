/**
 * The loop over the chunks of a disk, for copies and comparisons (docs/internals/copying.md). It skips the
 * chunks that are holes on all sides, so its cost follows the data.
 */

import { unlessAborted } from '../../../runtime/unless-aborted.ts';
import type { Extent } from '../../nbd/nbd-connection.ts';
import type { DataMap, MappedRange } from './data-map.ts';

export interface Visit extends Extent {
  /** For each map, whether the chunk may hold data there. */
  readonly has_data: readonly boolean[];
  /** Concurrent visits have different slots, counted from 0. A slot may stand for a buffer. */
  readonly slot: number;
}

/** How far the loop is, without the holes that it knows of. */
export interface Work {
  readonly done_bytes: number;
  readonly left_bytes: number;
}

export interface LoopControl {
  readonly signal?: AbortSignal | undefined;
  /**
   * Reports a position before which all chunks are finished. It may throw to cancel the loop. A later loop
   * can resume there, if the writes were durable.
   */
  readonly progress: (done_bytes: number, work?: Work) => void;
  /** Says what the loop is waiting for, while it cannot go on. */
  readonly waiting?: ((what: string) => void) | undefined;
  /** Awaited after each chunk that has cost any bytes, to limit the rate. */
  readonly pace?: ((bytes: number) => Promise<void>) | undefined;
}

export interface LoopOptions extends LoopControl {
  readonly size_bytes: number;
  /** Where to begin. Chunks are counted from here. */
  readonly from_bytes?: number;
  readonly chunk_bytes: number;
  readonly concurrency: number;
}

/** Follows one map, for offsets that never decrease. */
class Cursor {
  readonly #map: DataMap;
  readonly #size_bytes: number;
  #range: MappedRange = { end: 0, data: [] };
  #index = 0;
  /** The length of the extents from `#index` on. */
  #listed_bytes = 0;

  constructor(map: DataMap, size_bytes: number) {
    this.#map = map;
    this.#size_bytes = size_bytes;
  }

  /** Returns an offset up to which the volume is known to be a hole. It is `offset` if data may be there. */
  async holeEnd(offset: number): Promise<number> {
    if (offset >= this.#range.end) {
      this.#range = await this.#map(offset, this.#size_bytes);
      if (!(this.#range.end > offset)) throw new Error(`the map of the disk is empty at offset ${offset}`);
      this.#index = 0;
      this.#listed_bytes = this.#range.data.reduce((sum, { length }) => sum + length, 0);
    }
    const { data, end } = this.#range;
    for (let extent = data[this.#index]; extent !== undefined; extent = data[++this.#index]) {
      if (extent.offset + extent.length > offset) return Math.max(offset, extent.offset);
      this.#listed_bytes -= extent.length;
    }
    return end;
  }

  /** Returns how much may be data from this offset on. */
  dataLeft(offset: number): number {
    const { data, end } = this.#range;
    const passed_bytes = Math.max(0, offset - (data[this.#index]?.offset ?? offset));
    return Math.max(0, this.#listed_bytes - passed_bytes) + Math.max(0, this.#size_bytes - end);
  }
}

interface DataChunk extends Omit<Visit, 'slot'> {
  /** An estimate of the data after this chunk. */
  readonly left_bytes: number;
}

/** Yields the chunks that may hold data according to any of the maps, in order. */
export async function* chunksWithData(
  maps: readonly DataMap[],
  options: Pick<LoopOptions, 'size_bytes' | 'from_bytes' | 'chunk_bytes' | 'signal'>,
): AsyncGenerator<DataChunk> {
  const { size_bytes, chunk_bytes } = options;
  const cursors = maps.map((map) => new Cursor(map, size_bytes));
  for (let offset = options.from_bytes ?? 0; offset < size_bytes;) {
    options.signal?.throwIfAborted();
    const end = Math.min(offset + chunk_bytes, size_bytes);
    // A map changes nothing, so a canceled loop need not wait for that of a frozen host.
    const mapped = Promise.all(cursors.map((cursor) => cursor.holeEnd(offset)));
    const hole_ends = await unlessAborted(mapped, options.signal);
    const has_data = hole_ends.map((hole_end) => hole_end < end);
    if (has_data.includes(true)) {
      const left_bytes = Math.max(...cursors.map((cursor) => cursor.dataLeft(end)));
      yield { offset, length: end - offset, has_data, left_bytes };
      offset = end;
    } else offset += Math.max(1, Math.floor((Math.min(...hole_ends) - offset) / chunk_bytes)) * chunk_bytes;
  }
}

/**
 * Runs `work` on a few items at a time, and yields the results in order. When the generator ends, no call of
 * `work` is still running.
 */
export async function* overlapped<T, R>(
  items: AsyncIterable<T>,
  concurrency: number,
  work: (item: T, slot: number) => Promise<R>,
): AsyncGenerator<R> {
  const running: Promise<R>[] = [];
  let count = 0;
  try {
    for await (const item of items) {
      const result = work(item, count++ % concurrency);
      // Avoid an unhandled rejection. The error is thrown later, when this result is awaited.
      result.catch(() => undefined);
      if (running.push(result) >= concurrency) yield await running.shift()!;
    }
    while (running.length > 0) yield await running.shift()!;
  } finally {
    await Promise.allSettled(running);
  }
}

/**
 * Visits each chunk that may hold data. Even after a failure, no visit is still running when this ends.
 * @param visit Resolves to the number of bytes that count against the rate.
 * @returns The sum of those bytes.
 */
export async function visitChunks(
  maps: readonly DataMap[],
  options: LoopOptions,
  visit: (chunk: Visit) => Promise<number>,
): Promise<number> {
  let [cost_bytes, done_bytes, position] = [0, 0, 0];
  const visited = overlapped(chunksWithData(maps, options), options.concurrency, async (chunk, slot) => ({
    chunk,
    bytes: await visit({ ...chunk, slot }),
  }));
  for await (const { chunk, bytes } of visited) {
    cost_bytes += bytes;
    done_bytes += chunk.length;
    options.signal?.throwIfAborted();
    position = chunk.offset + chunk.length;
    options.progress(position, { done_bytes, left_bytes: chunk.left_bytes });
    if (bytes > 0) await options.pace?.(bytes);
  }
  options.signal?.throwIfAborted();
  if (position < options.size_bytes) options.progress(options.size_bytes, { done_bytes, left_bytes: 0 });
  return cost_bytes;
}
