/**
 * Takes some messages out of a stream of header, data, header, data … and puts others in. Guarantees: the rest passes as
 * it comes, without being kept; nothing is put into the middle of a message. It checks nothing: that is the guard's.
 */

export interface Message {
  readonly data_bytes: number;
  /** Is given the whole message, and answers what goes on in its place. Absent: it passes. */
  readonly replace?: (whole: Buffer) => readonly Buffer[];
}

export class MessageTap {
  readonly #header_bytes: number;
  readonly #look: (bytes: Buffer, at: number) => Message;
  /** The beginning of a header. */
  #part: Buffer | null = null;
  #left_bytes = 0;
  #replace: Message['replace'];
  readonly #taken: Buffer[] = [];
  readonly #inserted: Buffer[] = [];

  /** @param look at the header at `at` */
  constructor(header_bytes: number, look: (bytes: Buffer, at: number) => Message) {
    this.#header_bytes = header_bytes;
    this.#look = look;
  }

  /** A whole message, to go out with a later {@link push}. */
  insert(...pieces: readonly Buffer[]): void {
    this.#inserted.push(...pieces);
  }

  /** What goes on now. */
  push(chunks: readonly Buffer[]): readonly Buffer[] {
    const out = this.#left_bytes === 0 ? this.#inserted.splice(0) : [];
    for (const chunk of chunks) this.#scan(this.#part ? Buffer.concat([this.#part, chunk]) : chunk, out);
    return out;
  }

  #scan(bytes: Buffer, out: Buffer[]): void {
    this.#part = null;
    for (let at = 0; at < bytes.length; ) {
      if (this.#left_bytes === 0) {
        if (bytes.length - at < this.#header_bytes) {
          this.#part = bytes.subarray(at);
          return;
        }
        const { data_bytes, replace } = this.#look(bytes, at);
        this.#left_bytes = this.#header_bytes + data_bytes;
        this.#replace = replace;
      }
      const step = Math.min(this.#left_bytes, bytes.length - at);
      (this.#replace ? this.#taken : out).push(step === bytes.length ? bytes : bytes.subarray(at, at + step));
      at += step;
      this.#left_bytes -= step;
      if (this.#left_bytes > 0) return;
      if (this.#replace) out.push(...this.#replace(Buffer.concat(this.#taken.splice(0))));
      if (this.#inserted.length > 0) out.push(...this.#inserted.splice(0));
    }
  }
}
