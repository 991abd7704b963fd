/**
 * A peer for backups: all cores copy a file durably, and hash each block of 64 KiB once with SHA-256.
 */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, constants, fdatasyncSync, openSync, readSync, rmSync, writeSync } from 'node:fs';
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

/** A file system without direct I/O gets the page cache. */
function openFile(path: string, flags: number, is_direct: boolean): number {
  try {
    return openSync(path, is_direct ? flags | constants.O_DIRECT : flags);
  } catch {
    return openSync(path, flags);
  }
}

async function timeCopy(source: string, destination: string, is_direct: boolean): Promise<number> {
  const started_ms = performance.now();
  const copy: Copy = {
    from: openFile(source, constants.O_RDONLY, is_direct),
    to: openFile(destination, constants.O_WRONLY | constants.O_CREAT, is_direct),
    next: new Int32Array(new SharedArrayBuffer(4)),
  };
  const runThread = () => once(new Worker(new URL(import.meta.url), { workerData: { copy } }), 'exit');
  await Promise.all(Array.from({ length: threads_per_core * availableParallelism() }, runThread));
  fdatasyncSync(copy.to);
  for (const file of [copy.from, copy.to]) closeSync(file);
  const took_ms = performance.now() - started_ms;
  rmSync(destination);
  return took_ms;
}

/**
 * Copies the file with direct I/O and then through the page cache, because either can be faster. Resolves to
 * the shorter time in ms. The copies are removed.
 */
export const copyAndHash = async (source: string, destination: string): Promise<number> =>
  Math.min(await timeCopy(source, destination, true), await timeCopy(source, destination, false));

if (!isMainThread && workerData?.copy) copyPieces(workerData.copy);
