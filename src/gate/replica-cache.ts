/**
 * Writes a secondary replica through the page cache, for one connection. A sync succeeds only if every write that was
 * accepted before it is on stable storage. Linux reports a failed writeback only once and then drops the data, so after
 * any error, all further operations fail.
 */
import fs from 'node:fs';
import { gate_limits } from './limits.ts';
import { returnThreads, takeThreads } from './thread-pool.ts';

type Done = (error: NodeJS.ErrnoException | null) => void;

interface Write {
  readonly pieces: readonly Buffer[];
  readonly offset: number;
  readonly length: number;
  readonly done: Done;
}

/** One thread writes, and one syncs. They are kept until the data is synced, because a sync cannot be declined. */
const threads = 2;

export class ReplicaCache {
  #fd: number | null = null;
  /** The writes and syncs that have not begun, in the order of their arrival. */
  readonly #queue: (Write | Done)[] = [];
  /** The size of the writes that were accepted and have not ended. */
  #accepted_bytes = 0;
  #has_threads = false;
  #opening = false;
  #writing = false;
  #syncing = false;
  /** A write has begun since the last sync began. */
  #dirty = false;
  #error: NodeJS.ErrnoException | null = null;
  #closed: Promise<void> | null = null;

  get failed(): boolean {
    return this.#error !== null;
  }

  /** Writes are declined until the file is open, and for good if it cannot be opened. */
  open(path: string): void {
    if (this.#opening || !takeThreads(1)) return;
    this.#opening = true;
    fs.open(path, fs.constants.O_WRONLY, (error, fd) => {
      returnThreads(1);
      if (error !== null) return;
      if (this.#closed === null) this.#fd = fd;
      else fs.close(fd, () => undefined);
    });
  }

  /** Whether a write of this size will be taken. If so, {@link write} must follow, unless the connection ends. */
  accept(length: number): boolean {
    if (this.#fd === null || this.failed || this.#closed !== null) return false;
    if (this.#accepted_bytes + length > gate_limits.max_unsynced_bytes) return false;
    this.#has_threads ||= takeThreads(threads);
    if (this.#has_threads) this.#accepted_bytes += length;
    return this.#has_threads;
  }

  write(write: Write): void {
    this.#queue.push(write);
    this.#advance();
  }

  sync(done: Done): void {
    this.#queue.push(done);
    this.#advance();
  }

  /**
   * Resolves when all writes have ended and were synced, or have failed. Whoever uses the replica next may then rely on
   * what it reads, unless {@link failed} is set.
   */
  close(): Promise<void> {
    this.#closed ??= new Promise((resolve) => {
      this.sync(() => {
        this.#returnThreads();
        if (this.#fd === null) resolve();
        else fs.close(this.#fd, () => resolve());
      });
    });
    return this.#closed;
  }

  #advance(): void {
    while (!this.#writing && this.#queue.length > 0) {
      const next = this.#queue[0]!;
      if (typeof next === 'function' && this.#syncing) return;
      this.#queue.shift();
      if (typeof next === 'function') this.#startSync(next);
      else this.#startWrite(next);
    }
    if (!this.#dirty && !this.#syncing && this.#accepted_bytes === 0) this.#returnThreads();
  }

  #startWrite({ pieces, offset, length, done }: Write): void {
    this.#writing = true;
    this.#dirty = true;
    fs.writev(this.#fd!, pieces, offset, (error, written) => {
      this.#error ??= error;
      if (written !== length) this.#error ??= Object.assign(new Error('short write'), { code: 'ENOSPC' });
      this.#accepted_bytes -= length;
      this.#writing = false;
      this.#advance();
      done(this.#error);
    });
  }

  #startSync(done: Done): void {
    const finish = (error: NodeJS.ErrnoException | null): void => {
      this.#error ??= error;
      this.#syncing = false;
      done(this.#error);
      this.#advance();
    };
    this.#syncing = true;
    if (this.#dirty) fs.fdatasync(this.#fd!, finish);
    else queueMicrotask(() => finish(null));
    this.#dirty = false;
  }

  #returnThreads(): void {
    if (this.#has_threads) returnThreads(threads);
    this.#has_threads = false;
  }
}
