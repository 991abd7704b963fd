/**
 * Replaces or inserts messages in a stream in which each message is a header followed by data. All other bytes are
 * forwarded at once, without being buffered, and nothing is inserted in the middle of a message. It validates nothing,
 * because `TransmissionGuard` does that.
 */
import { command, reply_header_bytes, request_header_bytes, simple_reply_magic } from './nbd-wire.ts';

export interface Message {
  readonly data_bytes: number;
  /**
   * Receives the whole message, and returns what is forwarded instead. Without this function, the message is forwarded
   * unchanged.
   */
  readonly replace?: (whole: Buffer) => readonly Buffer[];
  /** Receives the whole message without a copy, and nothing is forwarded. The first piece has the whole header. */
  readonly consume?: (pieces: Buffer[]) => void;
}

export class MessageTap {
  readonly #header_bytes: number;
  readonly #look: (bytes: Buffer, at: number) => Message;
  /** The beginning of a header whose rest has not arrived yet. */
  #part: Buffer | null = null;
  #left_bytes = 0;
  #replace: Message['replace'];
  #consume: Message['consume'];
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

  /** Returns the bytes that can be forwarded now. */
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
        const { data_bytes, replace, consume } = this.#look(bytes, at);
        this.#left_bytes = this.#header_bytes + data_bytes;
        this.#replace = replace;
        this.#consume = consume;
      }
      const step = Math.min(this.#left_bytes, bytes.length - at);
      (this.#replace || this.#consume ? this.#taken : out).push(
        step === bytes.length ? bytes : bytes.subarray(at, at + step),
      );
      at += step;
      this.#left_bytes -= step;
      if (this.#left_bytes > 0) return;
      if (this.#replace) out.push(...this.#replace(Buffer.concat(this.#taken.splice(0))));
      this.#consume?.(this.#taken.splice(0));
      if (this.#inserted.length > 0) out.push(...this.#inserted.splice(0));
    }
  }
}

const no_data: Message = { data_bytes: 0 };

/**
 * Both gates intercept the requests and the replies of a connection. A `TransmissionGuard` has already validated the
 * requests.
 */
export abstract class Taps {
  /** How to treat the successful reply to each request, by its handle. A reply with an error is forwarded unchanged. */
  protected readonly expected = new Map<bigint, Message>();
  readonly requests = new MessageTap(request_header_bytes, (bytes, at) => {
    const type = bytes.readUInt16BE(at + 6);
    const data_bytes = bytes.readUInt32BE(at + 24);
    if (type === command.read) this.expected.set(bytes.readBigUInt64BE(at + 8), { data_bytes });
    const own = this.take(type, bytes.readUInt16BE(at + 4), data_bytes, bytes, at);
    return own ?? (type === command.write ? { data_bytes } : no_data);
  });
  readonly replies = new MessageTap(reply_header_bytes, (bytes, at) => {
    if (this.expected.size === 0) return no_data;
    const handle = bytes.readBigUInt64BE(at + 8);
    const good = bytes.readUInt32BE(at) === simple_reply_magic && bytes.readUInt32BE(at + 4) === 0;
    const message = good ? this.expected.get(handle) : undefined;
    this.expected.delete(handle);
    return message ?? no_data;
  });

  /** Says how to replace the request whose header is at the offset `at`. It returns null if the request is forwarded. */
  protected abstract take(
    type: number,
    flags: number,
    length: number,
    bytes: Buffer,
    at: number,
  ): Message | null;
}
