/** Lets reading, hashing and writing overlap, in a fixed amount of memory. */

import { availableParallelism } from 'node:os';
import type { Extent } from '../../nbd/nbd-connection.ts';
import { allocateShared } from '../../storage/shared-buffer.ts';
import type { ClusterMap } from './cluster-map.ts';

export const batch_bytes = 2 << 20;
/** The limit leaves most cores of a large host to its guests. The main thread could not feed more threads. */
export const hash_threads = Math.min(availableParallelism(), 8);
/** Each thread has one batch to hash and one that waits. The others are being read or written. */
export const batches_in_flight = 2 * hash_threads + 8;
const flush_bytes = 128 << 20;

/** A range of the disk, and the part of a buffer that holds its data. */
export interface Piece {
  readonly offset: number;
  readonly bytes: Buffer;
}

export function piecesOf(buffer: Buffer, extents: readonly Extent[]): readonly Piece[] {
  let used = 0;
  return extents.map(({ offset, length }) => {
    used += length;
    return { offset, bytes: buffer.subarray(used - length, used) };
  });
}

/** Marks a promise as handled, so that its rejection is reported only when it is awaited later. */
export function forLater<T>(work: Promise<T>): Promise<T> {
  work.catch(() => undefined);
  return work;
}

/**
 * Calls `work` for each batch of the map's data, in order. Up to `batches_in_flight` calls run at the same
 * time.
 */
export async function forEachBatch(
  map: ClusterMap,
  work: (buffer: Buffer, pieces: readonly Piece[]) => Promise<void>,
): Promise<void> {
  const memory = allocateShared(batches_in_flight * batch_bytes);
  const running: Promise<Buffer>[] = [];
  for (const { extents, bytes } of map.batches(batch_bytes)) {
    const buffer =
      running.length < batches_in_flight
        ? memory.subarray(running.length * batch_bytes, (running.length + 1) * batch_bytes)
        : await running.shift()!;
    running.push(forLater(work(buffer.subarray(0, bytes), piecesOf(buffer, extents)).then(() => buffer)));
  }
  await Promise.all(running);
}

/**
 * Returns a function that runs tasks one after the other, in the order of the calls. A task also waits for
 * its `after` promise. After a failure, all later tasks fail too.
 */
export function inOrder(): (task: () => Promise<void>, after?: Promise<unknown>) => Promise<void> {
  let last = Promise.resolve();
  return (task, after) => {
    last = Promise.all([last, after]).then(task);
    return last;
  };
}

/** Flushes in the background, so that little is ever in the page cache and the last flush is short. */
export class Flusher {
  readonly #flush: () => Promise<void>;
  #running = Promise.resolve();
  #unflushed_bytes = 0;

  constructor(flush: () => Promise<void>) {
    this.#flush = flush;
  }

  async wrote(bytes: number): Promise<void> {
    this.#unflushed_bytes += bytes;
    if (this.#unflushed_bytes < flush_bytes) return;
    this.#unflushed_bytes = 0;
    const previous = this.#running;
    this.#running = forLater(previous.then(this.#flush));
    await previous;
  }

  finish(): Promise<void> {
    return this.#running.then(this.#flush);
  }
}
