/**
 * The ranges of a mirrored disk that the secondary replica may have had only in its cache when the fast path
 * ended. The fast path consists of native threads that replicate writes without syncing each one. QEMU's
 * dirty bitmap does not have these ranges, so the primary's disk gate (the replicating process) must send
 * them again.
 *
 * The fast path records them in a file, which also outlives the gate. That file is never synced. If the host
 * loses power, the guest ends too, and its next start compares the whole disk.
 */
import fs from 'node:fs';

export interface Range {
  readonly offset: number;
  readonly length: number;
}

/** The size of `struct range` in native/primary.c. */
const slot_bytes = 16;
/** Larger ranges are divided, so that sending them shows progress even on a slow link. */
export const max_range_bytes = 1 << 20;

export class UnsyncedRanges {
  readonly #path: string;
  /**
   * The descriptor of the file of ranges. It stays open, so that the ranges can be read even if the gate has
   * run out of descriptors.
   */
  #fd: number | null = null;
  #ranges: Range[] = [];

  /** @throws if the file exists and cannot be read */
  constructor(path: string) {
    this.#path = path;
    if (fs.existsSync(path)) this.load();
  }

  get ranges(): readonly Range[] {
    return this.#ranges;
  }

  /**
   * Returns a path for the fast path to write, which names the file that `load` reads even if that is
   * deleted.
   */
  open(): string {
    this.load();
    return `/proc/self/fd/${this.#fd}`;
  }

  /** Reads the file, and creates it if necessary. */
  load(): void {
    this.#fd ??= fs.openSync(this.#path, fs.constants.O_RDWR | fs.constants.O_CREAT, 0o600);
    const stored = Buffer.alloc(fs.fstatSync(this.#fd).size);
    fs.readSync(this.#fd, stored, 0, stored.length, 0);
    this.#ranges = [];
    for (let at = 0; at + slot_bytes <= stored.length; at += slot_bytes) {
      const length = Number(stored.readBigUInt64LE(at + 8));
      const offset = Number(stored.readBigUInt64LE(at));
      for (let done = 0; done < length; done += max_range_bytes)
        this.#ranges.push({ offset: offset + done, length: Math.min(max_range_bytes, length - done) });
    }
  }

  /** Forgets the first ranges, which are durable now. The file keeps them until all are. */
  remove(count: number): void {
    this.#ranges.splice(0, count);
    if (this.#ranges.length === 0 && this.#fd !== null) fs.ftruncateSync(this.#fd);
  }

  close(): void {
    if (this.#fd !== null) fs.closeSync(this.#fd);
    this.#fd = null;
  }
}
