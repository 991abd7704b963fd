/**
 * The trace of a simulation run, as short lines. Only the last lines are kept, so memory stays bounded. All
 * lines go into a hash, so two runs that differ in any line have different hashes.
 */
import { crc32 } from 'node:zlib';

export class Trace {
  readonly #keep: number;
  readonly #sink: ((line: string) => void) | null;
  readonly #ring: string[] = [];
  #a = 0;
  #b = 0x9e3779b9;
  #count = 0;

  /**
   * @param keep The number of lines to keep, at least 1.
   * @param sink Called with each new line.
   */
  constructor(keep = 200, sink: ((line: string) => void) | null = null) {
    this.#keep = keep;
    this.#sink = sink;
  }

  /**
   * @param at_ms The virtual time.
   * @param who The member or component that the line is about.
   * @param what A short text, which must be the same in every run of the seed.
   */
  add(at_ms: number, who: string, what: string): void {
    const line = `${at_ms.toFixed(0).padStart(7)} ${who} ${what}`;
    // Two 32-bit hashes give 64 bits, so that the many runs of a long soak test do not collide by chance.
    this.#a = crc32(line, this.#a);
    this.#b = Math.imul(this.#b ^ this.#a, 0x01000193) >>> 0;
    this.#ring[this.#count % this.#keep] = line;
    this.#count++;
    this.#sink?.(line);
  }

  /** The number of lines added so far. */
  get count(): number {
    return this.#count;
  }

  /** The hash of all lines in order, as 16 hexadecimal digits. */
  get hash(): string {
    return this.#a.toString(16).padStart(8, '0') + this.#b.toString(16).padStart(8, '0');
  }

  /** The last lines, oldest first; at most as many as are kept. */
  last(count: number): readonly string[] {
    const from = Math.max(0, this.#count - Math.min(count, this.#keep));
    return Array.from({ length: this.#count - from }, (_, i) => this.#ring[(from + i) % this.#keep]!);
  }
}
