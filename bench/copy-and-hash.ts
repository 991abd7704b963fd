/**
 * A peer for backups: all cores copy a file durably, and hash each block of 64 KiB once with SHA-256. The
 * copy bypasses the page cache where the file system allows that, because that takes the least CPU time.
 */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, constants, fdatasyncSync, openSync, readSync, writeSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { isMainThread, Worker, workerData } from 'node:worker_threads';
import { allocateShared } from '../src/drivers/storage/shared-buffer.ts';

interface Copy {
  readonly from: number;
  readonly to: number;
  /** Its only element is the number of the next piece that no thread has taken. */
  readonly next: Int32Array;
}

const block_bytes = 1 << 16;
const piece_bytes = 2 << 20;
/** One thread can hash while the other waits for the disk. */
const threads_per_core = 2;

function copyPieces({ from, to, next }: Copy): void {
  const piece = allocateShared(piece_bytes);
  for (;;) {
    const offset = Atomics.add(next, 0, 1) * piece_bytes;
    const length = readSync(from, piece, 0, piece_bytes, offset);
    if (length === 0) return;
    for (let at = 0; at < length; at += block_bytes) hash('sha256', piece.subarray(at, at + block_bytes));
    if (writeSync(to, piece, 0, length, offset) < length) throw new Error('the copy is incomplete');
  }
}

function openDirect(path: string, flags: number): number {
  try {
    return openSync(path, flags | constants.O_DIRECT);
  } catch {
    return openSync(path, flags);
  }
}

/** Resolves to the duration of the copy in ms. */
export async function copyAndHash(source: string, destination: string): Promise<number> {
  const started_ms = performance.now();
  const copy: Copy = {
    from: openDirect(source, constants.O_RDONLY),
    to: openDirect(destination, constants.O_WRONLY | constants.O_CREAT),
    next: new Int32Array(new SharedArrayBuffer(4)),
  };
  const runThread = () => once(new Worker(new URL(import.meta.url), { workerData: { copy } }), 'exit');
  await Promise.all(Array.from({ length: threads_per_core * availableParallelism() }, runThread));
  fdatasyncSync(copy.to);
  for (const file of [copy.from, copy.to]) closeSync(file);
  return performance.now() - started_ms;
}

if (!isMainThread && workerData?.copy) copyPieces(workerData.copy);
