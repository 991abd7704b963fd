/**
 * Keeps the agent running when its data directory stops taking writes, so that its guests can migrate
 * (docs/internals/consensus.md, "A data directory that fails").
 *
 * The Raft member first becomes an observer, which promises nothing to anybody. Only then are the writes to
 * the stores that are wrapped here skipped. The disk thus stays as a crash at that moment would have left it,
 * and the agent restarts from it when it works again. Fencing promises are never skipped.
 */

import type { DiskLogStore, LogDisk, ReplicaApi } from '../../../consensus/index.ts';
import { isDiskFull } from '../../../errors/disk-full.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask, type Task } from '../../../runtime/task.ts';
import { within } from '../../../runtime/within.ts';
import type { Records } from '../host/host.ts';
import type { Image } from './image.ts';

const test_file = 'write-test';
const test_timeout_ms = 2_000;
const test_every_ms = 5_000;

export interface DataDirectoryDeps {
  readonly env: Env;
  restart(reason: string): void;
}

async function writeTestFile(disk: LogDisk): Promise<void> {
  const file = await disk.open(test_file);
  try {
    await file.write(0, Uint8Array.of(1));
    await file.sync();
  } finally {
    await file.close();
  }
  await disk.remove(test_file);
}

export class DataDirectory {
  readonly #deps: DataDirectoryDeps;
  readonly #disk: LogDisk;
  #replica: Pick<ReplicaApi, 'becomeObserver'> | null = null;
  #fault: string | null = null;
  #test: Promise<void> | null = null;
  #recovery: Task | null = null;

  constructor(deps: DataDirectoryDeps, disk: LogDisk) {
    this.#deps = deps;
    this.#disk = disk;
  }

  /** Why the node is degraded, as a clause, or null while everything is persisted. */
  get fault(): string | null {
    return this.#fault;
  }

  /** Until this is called, every failed write is passed on. */
  start(replica: Pick<ReplicaApi, 'becomeObserver'>): void {
    this.#replica = replica;
  }

  stop(): void {
    this.#replica = null;
    this.#recovery?.stop();
  }

  /** Runs the write, but skips it or ignores its error if the whole directory has failed. */
  unlessFailed(write: () => Promise<void>): Promise<void> {
    if (this.#fault !== null) return Promise.resolve();
    return write().catch(async (error: Error) => {
      // A full disk has its reserve, and a restart of the agent cures a single error.
      if (!isDiskFull(error) && this.#replica !== null && !(await this.#works())) this.#fail(error);
      if (this.#fault === null) throw error;
    });
  }

  wrapLog(log: DiskLogStore): DiskLogStore {
    return {
      initial: log.initial,
      append: (hard_state, entries) => this.unlessFailed(() => log.append(hard_state, entries)),
      compact: (meta, keep_entries) => this.unlessFailed(() => log.compact(meta, keep_entries)),
      reset: (meta, hard_state) => this.unlessFailed(() => log.reset(meta, hard_state)),
      underPressure: () => log.underPressure(),
      close: () => this.unlessFailed(() => log.close()),
    };
  }

  wrapImage(image: Image): Image {
    return {
      initial: image.initial,
      write: (meta, changes) => this.unlessFailed(() => image.write(meta, changes)),
      replace: (meta, objects) => this.unlessFailed(() => image.replace(meta, objects)),
      close: () => this.unlessFailed(() => image.close()),
    };
  }

  /** A step without its record runs again after a restart, as it does after a crash. */
  wrapJournal(records: Records): Records {
    return {
      ...records,
      write: (name, value) => this.unlessFailed(() => records.write(name, value)),
      remove: (name) => this.unlessFailed(() => records.remove(name)),
    };
  }

  /** Callers share one test, so that tests do not pile up on a disk that hangs. */
  #works(): Promise<boolean> {
    this.#test ??= writeTestFile(this.#disk).finally(() => {
      this.#test = null;
    });
    return within(this.#deps.env.after, this.#test, test_timeout_ms, 'a test write').then(
      () => true,
      () => false,
    );
  }

  #fail({ message }: Error): void {
    if (this.#fault !== null || !this.#replica?.becomeObserver()) return;
    const { env } = this.#deps;
    this.#fault = 'its data directory cannot be written, so it does not vote';
    env.log('error', 'the data directory has failed; this node continues without a vote', { error: message });
    this.#recovery = startTask(env, null, {
      every_ms: test_every_ms,
      run: async (signal) => {
        if (!(await this.#works()) || signal.aborted) return;
        this.stop();
        this.#deps.restart('the data directory can be written again');
      },
    });
  }
}
