/**
 * Finds the headers in a stream of messages, each of which is a header followed by data. It never copies or
 * keeps the data.
 *
 * - What it forwards depends only on the bytes, and not on how they were split into chunks.
 * - It forwards no part of a header before the whole header has been checked.
 * - It also holds a header back until the first of its data has arrived. QEMU sends the two separately, and
 *   the receiver can do nothing with the header alone.
 * - After a fault it forwards nothing.
 */
import type { NbdFault } from './nbd-wire.ts';

export interface HeaderWatcher {
  readonly header_bytes: number;
  /** How many bytes of data follow the header at `at`, or what is wrong with it. */
  onHeader(bytes: Buffer, at: number): number | NbdFault;
  /** Called when all data that follows the last header has arrived. */
  onEnd(): void;
}

export class HeaderScanner {
  readonly #watcher: HeaderWatcher;
  /** The header that is held back, because it is incomplete or because none of its data has arrived. */
  readonly #held: Buffer;
  #held_bytes = 0;
  #data_left = 0;
  #fault: NbdFault | null = null;

  constructor(watcher: HeaderWatcher) {
    this.#watcher = watcher;
    this.#held = Buffer.alloc(watcher.header_bytes);
  }

  get fault(): NbdFault | null {
    return this.#fault;
  }

  /** Whether a complete header has arrived, but not yet all of its data. */
  get inData(): boolean {
    return this.#data_left > 0;
  }

  /** Whether the last message is complete, and the next one has not begun. */
  get is_idle(): boolean {
    return this.#held_bytes === 0 && this.#data_left === 0;
  }

  /**
   * Returns the bytes that may be forwarded now, which nearly always are the unchanged chunk. The caller must
   * check `fault` afterwards.
   */
  push(chunk: Buffer): readonly Buffer[] {
    if (this.#fault !== null) return [];
    const passed: Buffer[] = [];
    let at = 0;
    if (this.#held_bytes > 0) {
      if (this.#held_bytes < this.#held.length) {
        at = chunk.copy(this.#held, this.#held_bytes);
        this.#held_bytes += at;
        if (this.#held_bytes < this.#held.length || !this.#begin(this.#held, 0)) return passed;
      }
      if (this.#data_left > 0 && at === chunk.length) return passed;
      passed.push(Buffer.from(this.#held));
      this.#held_bytes = 0;
    }
    const from = at;
    while (at < chunk.length) {
      if (this.#data_left > 0) {
        const step = Math.min(this.#data_left, chunk.length - at);
        this.#data_left -= step;
        at += step;
        if (this.#data_left === 0) this.#watcher.onEnd();
      } else if (chunk.length - at < this.#held.length) {
        this.#held_bytes = chunk.copy(this.#held, 0, at);
        break;
      } else {
        if (!this.#begin(chunk, at)) break;
        if (this.#data_left > 0 && chunk.length - at === this.#held.length) {
          this.#held_bytes = chunk.copy(this.#held, 0, at);
          break;
        }
        at += this.#held.length;
      }
    }
    if (at > from) passed.push(at - from === chunk.length ? chunk : chunk.subarray(from, at));
    return passed;
  }

  #begin(bytes: Buffer, at: number): boolean {
    const found = this.#watcher.onHeader(bytes, at);
    if (typeof found !== 'number') {
      this.#fault = found;
      return false;
    }
    this.#data_left = found;
    if (found === 0) this.#watcher.onEnd();
    return true;
  }
}
