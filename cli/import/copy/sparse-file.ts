/** Writes a local file in which zeros take no space. Its memory use does not depend on the file's size. */

import * as fs from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { dataExtents } from '../../../src/drivers/storage/data-extents.ts';
import { needSpace } from './staging.ts';

const datasync = promisify(fs.fdatasync);
/** Much unwritten data would delay the other writers of the disk, such as the Raft log. */
const sync_every_bytes = 128 << 20;
const space_step_bytes = 16 << 20;

export class SparseFile implements AsyncDisposable {
  /** The bytes that were not zeros. */
  written_bytes = 0;
  readonly #fd: number;
  readonly #dir: string;
  readonly #onDurable: (end: number) => Promise<void>;
  #end: number;
  #synced_bytes = 0;
  #checked_bytes = 0;
  #syncing: Promise<void> = Promise.resolve();

  /**
   * @param keep_bytes The part of an existing file that stays. The rest reads as zeros.
   * @param onDurable Gets the end of the last write that would survive a power cut.
   */
  constructor(
    path: string,
    size_bytes: number,
    keep_bytes = 0,
    onDurable: (end: number) => Promise<void> = () => Promise.resolve(),
  ) {
    this.#fd = fs.openSync(path, fs.constants.O_WRONLY | fs.constants.O_CREAT);
    this.#dir = dirname(path);
    this.#end = keep_bytes;
    this.#onDurable = onDurable;
    // The unprivileged parser must be able to read it. The staging directory keeps other users out.
    fs.fchmodSync(this.#fd, 0o644);
    fs.ftruncateSync(this.#fd, keep_bytes);
    fs.ftruncateSync(this.#fd, size_bytes);
  }

  /** Each range may be written only once, because zeros are skipped. */
  async write(bytes: Buffer, position: number): Promise<void> {
    for (const { offset, length } of dataExtents(bytes)) {
      if (this.written_bytes >= this.#checked_bytes) {
        needSpace(this.#dir, space_step_bytes);
        this.#checked_bytes = this.written_bytes + space_step_bytes;
      }
      for (let at = offset; at < offset + length;)
        at += fs.writeSync(this.#fd, bytes, at, offset + length - at, position + at);
      this.written_bytes += length;
    }
    this.#end = position + bytes.length;
    if (this.written_bytes - this.#synced_bytes >= sync_every_bytes) await this.#beginSync();
  }

  async #beginSync(): Promise<void> {
    await this.#syncing;
    const end = this.#end;
    this.#synced_bytes = this.written_bytes;
    this.#syncing = datasync(this.#fd).then(() => this.#onDurable(end));
    // The next sync reports a failure.
    this.#syncing.catch(() => undefined);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.#beginSync();
      await this.#syncing;
    } finally {
      fs.closeSync(this.#fd);
    }
  }
}
