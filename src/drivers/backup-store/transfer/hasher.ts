/** Hashes a large file in other threads, so that the main thread keeps the disks busy. */

import { Worker } from 'node:worker_threads';
import { type BlockChecksum, readRecords } from '../../nbd/block-checksums.ts';
import { createTaskRunner, type HashTask } from './hash-tasks.ts';
import { hash_threads, type Piece } from './pipelining.ts';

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

/** Starts a runner of hashing tasks that suits a file of this size. */
export const startRunner = (size_bytes: number): Runner =>
  size_bytes < threaded_from_bytes ? createTaskRunner() : startThread();

/**
 * Computes the checksums of blocks on several cores. Shared buffers are not copied, so they must not change
 * until the call has resolved.
 */
export class Hasher {
  readonly #size_bytes: number;
  readonly #runners: { readonly run: Runner; tasks: number }[] = [];

  constructor(size_bytes: number) {
    this.#size_bytes = size_bytes;
  }

  async checksumsOf(pieces: readonly Piece[]): Promise<BlockChecksum[]> {
    const runners = this.#runners;
    // A thread costs memory, so another one starts only when all are busy.
    if (runners.length < hash_threads && runners.every(({ tasks }) => tasks > 0))
      runners.push({ run: startRunner(this.#size_bytes), tasks: 0 });
    const runner = runners.reduce((best, each) => (each.tasks < best.tasks ? each : best));
    runner.tasks++;
    const records = await runner.run({ kind: 'blocks', pieces });
    runner.tasks--;
    return readRecords(Buffer.from(records));
  }
}
