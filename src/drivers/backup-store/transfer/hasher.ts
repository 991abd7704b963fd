/** Hashes a large file in other threads, so that the main thread keeps the disks busy. */

import { Worker } from 'node:worker_threads';
import { type BlockChecksum, readRecords } from '../../nbd/block-checksums.ts';
import { createTaskRunner, type HashTask } from './hash-tasks.ts';
import type { Piece } from './pipelining.ts';

type Runner = (task: HashTask) => Uint8Array | Promise<Uint8Array>;

/**
 * Only files of at least this size are hashed in threads. A smaller file is hashed in less time than a thread
 * needs to start.
 */
export const threaded_from_bytes = 64 << 20;
const entry = new URL(
  import.meta.url.endsWith('.ts') ? './hash-thread.ts' : './backup-hash-thread.mjs',
  import.meta.url,
);

/**
 * Starts a hashing thread. It needs no timeout, because it ends with the transfer process, which the agent
 * kills if it stalls. Its queue is bounded by the number of batches in flight.
 */
function startThread(): Runner {
  const waiting: PromiseWithResolvers<Uint8Array>[] = [];
  let failure: Error | undefined;
  const thread = new Worker(entry)
    .on('message', (answer: Uint8Array) => waiting.shift()?.resolve(answer))
    .on('error', (error: Error) => {
      failure = new Error(`the thread that computes checksums failed: ${error.message}`);
      for (const { reject } of waiting.splice(0)) reject(failure);
    });
  return (task) => {
    if (failure) throw failure;
    thread.postMessage(task);
    const answer = Promise.withResolvers<Uint8Array>();
    waiting.push(answer);
    return answer.promise;
  };
}

/**
 * Computes the checksums of a file and of its blocks. Shared buffers are not copied, so they must not change
 * until the call has resolved.
 */
export class Hasher {
  readonly #start: () => Runner;
  readonly #runForFile: Runner;
  /** Computes the checksums of blocks. It is started on demand, because a restore does not need them. */
  #runForBlocks: Runner | undefined;

  constructor(size_bytes: number) {
    this.#start = size_bytes < threaded_from_bytes ? createTaskRunner : startThread;
    this.#runForFile = this.#start();
  }

  /** Adds to the sum of the file, in the order of the calls. */
  async update(bytes: Buffer): Promise<void> {
    await this.#runForFile({ kind: 'update', bytes });
  }

  /** The SHA-256 sum of the file, in hexadecimal. */
  async digest(): Promise<string> {
    return Buffer.from(await this.#runForFile({ kind: 'digest' })).toString('hex');
  }

  async checksumsOf(pieces: readonly Piece[]): Promise<BlockChecksum[]> {
    this.#runForBlocks ??= this.#start();
    const records = pieces.map((piece) => this.#runForBlocks!({ kind: 'blocks', ...piece }));
    return readRecords(Buffer.concat(await Promise.all(records)));
  }
}
