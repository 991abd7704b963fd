/**
 * A file descriptor of a mirrored disk's replica, through which small writes are written or synced directly,
 * to lower their latency (docs/internals/mirror.md, "Small writes"). Any operation may be declined, and the
 * caller then does without it. Hung disks can therefore occupy the thread pool without delaying any other
 * disk.
 */
import fs from 'node:fs';
import { returnThread, takeThread } from './thread-pool.ts';

type Done = (error: NodeJS.ErrnoException | null) => void;

export class ReplicaFile {
  readonly #path: string;
  readonly #flags: number;
  #fd: number | null = null;
  /**
   * Only one operation runs at a time. Linux reports a writeback error once for each descriptor, so a
   * concurrent write could consume the error of another one, which would then appear to have succeeded.
   */
  #busy = false;
  #usable = true;
  #onIdle: (() => void) | null = null;
  #closed: Promise<void> | null = null;

  private constructor(path: string, flags: number) {
    this.#path = path;
    this.#flags = flags;
  }

  static forSyncing(path: string): ReplicaFile {
    return new ReplicaFile(path, fs.constants.O_RDONLY);
  }

  static forWriting(path: string): ReplicaFile {
    return new ReplicaFile(path, fs.constants.O_WRONLY | fs.constants.O_DSYNC);
  }

  /** Starts to write back the file. Linux also reports a failure to everyone else who has the file open. */
  startSync(): void {
    this.#withDescriptor(fs.fdatasync, () => undefined);
  }

  /**
   * Returns false if it declines. Otherwise it calls `done`, without an error only if the data is on stable
   * storage.
   */
  write(data: Buffer, offset: number, done: Done): boolean {
    return this.#withDescriptor((fd, finish) => {
      fs.write(fd, data, 0, data.length, offset, (error, written) => {
        if (error !== null || written === data.length) finish(error);
        else finish(Object.assign(new Error('short write'), { code: 'ENOSPC' }));
      });
    }, done);
  }

  /** Declines all further operations. Resolves when the last one has ended and the descriptor is closed. */
  close(): Promise<void> {
    this.#usable = false;
    this.#closed ??= new Promise((resolve) => {
      this.#onIdle = () => {
        this.#onIdle = null;
        if (this.#fd === null) resolve();
        else fs.close(this.#fd, () => resolve());
      };
      if (!this.#busy) this.#onIdle();
    });
    return this.#closed;
  }

  /** The first call only opens the file. After any error, the file is not used again. */
  #withDescriptor(operation: (fd: number, finish: Done) => void, done: Done): boolean {
    if (!this.#usable || this.#busy || !takeThread()) return false;
    this.#busy = true;
    const finish = (error: Error | null): void => {
      returnThread();
      this.#busy = false;
      if (error !== null) this.#usable = false;
      this.#onIdle?.();
    };
    if (this.#fd === null) {
      fs.open(this.#path, this.#flags, (error, fd) => {
        if (error === null) this.#fd = fd;
        finish(error);
      });
      return false;
    }
    operation(this.#fd, (error) => {
      done(error);
      finish(error);
    });
    return true;
  }
}
