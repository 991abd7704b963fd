/** Copies a volume into an open file or block device. Reading, writing and syncing overlap. */

import { chunkOf, type Reader } from './copy-source.ts';
import type { Chunk, OpenFile } from './storage-files.ts';
import type { DiskCopyOptions } from './types.ts';

const chunk_bytes = 4 << 20;
/**
 * A sync begins after this many bytes, because much dirty data in the page cache would stall other writers.
 */
const unsynced_bytes = 128 << 20;
const zeros = Buffer.alloc(chunk_bytes);

export interface CopyIntoOptions extends Pick<DiskCopyOptions, 'signal' | 'progress' | 'pace'> {
  /** True if the target reads as zeros, as a new file or thin volume does, so that zeros are not written. */
  readonly zeroed?: boolean;
  readonly beforeWrite?: (bytes: number) => Promise<void>;
}

/** Marks a promise as handled, because it may reject before it is awaited. */
function begun<T>(work: Promise<T>): Promise<T> {
  work.catch(() => undefined);
  return work;
}

/** A source that has not been grown yet counts as zeros beyond its end. The caller must sync the target. */
export async function copyInto(
  to: OpenFile,
  from: Reader,
  size_bytes: number,
  { signal, progress, pace, zeroed = false, beforeWrite }: CopyIntoOptions,
): Promise<void> {
  async function chunkAt(at: number): Promise<Chunk | null> {
    if (at >= size_bytes) return null;
    const length = Math.min(chunk_bytes, size_bytes - at);
    const chunk = from.readChunk ? await from.readChunk(length, at) : chunkOf(await from.read(length, at));
    if (chunk.length > 0) return chunk;
    return zeroed ? null : chunkOf(zeros.subarray(0, length));
  }
  let [at, unsynced] = [0, 0];
  let syncing = Promise.resolve();
  signal.throwIfAborted();
  for (let chunk = await chunkAt(0); chunk !== null; ) {
    signal.throwIfAborted();
    const next = begun(chunkAt(at + chunk.length));
    const parts = zeroed ? chunk.data : [{ offset: 0, length: chunk.length }];
    const bytes = parts.reduce((sum, { length }) => sum + length, 0);
    if (bytes > 0) await beforeWrite?.(bytes);
    for (const part of parts) await chunk.write(to, part, at + part.offset);
    if (bytes > 0) await pace?.(bytes);
    at += chunk.length;
    unsynced += bytes;
    if (unsynced >= unsynced_bytes) {
      await syncing;
      [syncing, unsynced] = [begun(to.sync()), 0];
    }
    progress(at);
    chunk = await next;
  }
  await syncing;
}
