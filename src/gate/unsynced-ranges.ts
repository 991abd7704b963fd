/**
 * The ranges of a disk that the secondary replica may have only in its cache. QEMU's bitmap does not have them, so the
 * primary's gate must send them again if the connection ends before they are synced.
 *
 * They are also kept in a file, for the gate that follows if this one dies. That file is never synced. If the host
 * loses power, the guest ends too, and its next start compares the whole disk.
 */
import fs from 'node:fs';
import { gate_limits } from './limits.ts';

export interface Range {
  readonly offset: number;
  readonly length: number;
}

/** The file is a ring of slots. Each has an offset and a length as 64-bit floats, and the length 0 marks a free one. */
const slot_bytes = 16;
const slots = gate_limits.max_unsynced_writes;

export class UnsyncedRanges {
  readonly #path: string;
  readonly #ranges: (Range & { readonly slot: number })[] = [];
  readonly #slot = Buffer.alloc(slot_bytes);
  #fd: number | null = null;
  #next_slot = 0;
  #bytes = 0;
  #removed = 0;

  /** @throws if the file exists and cannot be read */
  constructor(path: string) {
    this.#path = path;
    if (!fs.existsSync(path)) return;
    const stored = fs.readFileSync(path);
    for (let slot = 0; (slot + 1) * slot_bytes <= stored.length; slot += 1) {
      const offset = stored.readDoubleLE(slot * slot_bytes);
      const length = stored.readDoubleLE(slot * slot_bytes + 8);
      if (length === 0) continue;
      this.#ranges.push({ offset, length, slot });
      this.#bytes += length;
    }
  }

  /** The oldest range comes first. */
  get ranges(): readonly Range[] {
    return this.#ranges;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** How many ranges have been removed so far. A range is durable once this has reached the `added` that followed it. */
  get removed(): number {
    return this.#removed;
  }

  get added(): number {
    return this.#removed + this.#ranges.length;
  }

  /**
   * Returns false if the range cannot be recorded, in which case its write must not be cached. The ranges of an earlier
   * gate must all have been removed before.
   */
  add(offset: number, length: number): boolean {
    if (this.#ranges.length >= slots || this.#bytes + length > gate_limits.max_unsynced_bytes) return false;
    const slot = this.#next_slot;
    this.#slot.writeDoubleLE(offset, 0);
    this.#slot.writeDoubleLE(length, 8);
    if (!this.#store(this.#slot, slot)) return false;
    this.#next_slot = (slot + 1) % slots;
    this.#ranges.push({ offset, length, slot });
    this.#bytes += length;
    return true;
  }

  /** Forgets the oldest ranges, which are durable now. If the file keeps one, it is merely sent once more. */
  remove(count: number): void {
    const gone = this.#ranges.splice(0, count);
    this.#removed += gone.length;
    let run = 0;
    for (const [at, { slot, length }] of gone.entries()) {
      this.#bytes -= length;
      run += 1;
      if (gone[at + 1]?.slot === slot + 1) continue;
      this.#store(Buffer.allocUnsafe(run * slot_bytes).fill(0), slot + 1 - run);
      run = 0;
    }
  }

  close(): void {
    if (this.#fd !== null) fs.closeSync(this.#fd);
    this.#fd = null;
  }

  /** The run directory is in memory, so this does not block. */
  #store(bytes: Buffer, slot: number): boolean {
    try {
      this.#fd ??= fs.openSync(this.#path, fs.constants.O_WRONLY | fs.constants.O_CREAT, 0o600);
      return fs.writeSync(this.#fd, bytes, 0, bytes.length, slot * slot_bytes) === bytes.length;
    } catch {
      return false;
    }
  }
}
