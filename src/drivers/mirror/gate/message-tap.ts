/**
 * Replaces or inserts messages in a stream in which each message is a header followed by data. All other
 * bytes are forwarded at once, without being buffered, and nothing is inserted in the middle of a message. It
 * validates nothing, because `TransmissionGuard` does that.
 */

export interface Message {
  readonly data_bytes: number;
  /**
   * Receives the whole message, and returns what is forwarded instead. Without this function, the message is
   * forwarded unchanged.
   */
  readonly replace?: (whole: Buffer) => readonly Buffer[];
  /**
   * Like `replace`, for a large message. It receives the pieces in which the message arrived, which saves a
   * copy.
   */
  readonly replacePieces?: (pieces: readonly Buffer[]) => readonly Buffer[];
}

export class MessageTap {
  readonly #header_bytes: number;
  readonly #look: (bytes: Buffer, at: number) => Message;
  /** The beginning of a header whose rest has not arrived yet. */
  #part: Buffer | null = null;
  #left_bytes = 0;
  #replace: Message['replacePieces'];
  readonly #taken: Buffer[] = [];
  readonly #inserted: Buffer[] = [];

  /** @param look inspects the header at the offset `at`, and says how its message is treated */
  constructor(header_bytes: number, look: (bytes: Buffer, at: number) => Message) {
    this.#header_bytes = header_bytes;
    this.#look = look;
  }

  /** Queues a whole message. A later {@link push} returns it between two other messages. */
  insert(...pieces: readonly Buffer[]): void {
    this.#inserted.push(...pieces);
  }

  /** Removes the inserted pieces that {@link push} has not returned yet, and returns them. */
  withdraw(): readonly Buffer[] {
    return this.#inserted.splice(0);
  }

  /** Returns the bytes that can be forwarded now. */
  push(chunks: readonly Buffer[]): readonly Buffer[] {
    const out = this.#left_bytes === 0 ? this.#inserted.splice(0) : [];
    for (const chunk of chunks) this.#scan(this.#part ? Buffer.concat([this.#part, chunk]) : chunk, out);
    return out;
  }

  #scan(bytes: Buffer, out: Buffer[]): void {
    this.#part = null;
    for (let at = 0; at < bytes.length;) {
      if (this.#left_bytes === 0) {
        if (bytes.length - at < this.#header_bytes) {
          this.#part = bytes.subarray(at);
          return;
        }
        const { data_bytes, replace, replacePieces } = this.#look(bytes, at);
        this.#left_bytes = this.#header_bytes + data_bytes;
        this.#replace = replace ? (pieces) => replace(Buffer.concat(pieces)) : replacePieces;
      }
      const step = Math.min(this.#left_bytes, bytes.length - at);
      (this.#replace ? this.#taken : out).push(step === bytes.length ? bytes : bytes.subarray(at, at + step));
      at += step;
      this.#left_bytes -= step;
      if (this.#left_bytes > 0) return;
      if (this.#replace) out.push(...this.#replace(this.#taken.splice(0)));
      if (this.#inserted.length > 0) out.push(...this.#inserted.splice(0));
    }
  }
}
