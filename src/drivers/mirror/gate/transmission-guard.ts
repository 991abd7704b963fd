/**
 * Validates both directions of one NBD connection after its handshake. It tracks the requests that were
 * forwarded and not answered yet, and limits their number. A reply is forwarded only if it answers one of
 * them. With `errors: 'refuse'`, a reply that reports an error is never forwarded.
 */
import { HeaderScanner } from './header-scanner.ts';
import {
  command,
  fua_flag,
  hex,
  NbdFault,
  reply_header_bytes,
  request_header_bytes,
  requestPayload,
  simple_reply_magic,
} from './nbd-wire.ts';

export interface GuardOptions {
  readonly max_in_flight: number;
  /**
   * With `refuse`, an error reply is a fault of the connection. With `pass`, it is forwarded. The host with a
   * disk's secondary replica uses `pass`, and the guest's host then refuses the reply.
   */
  readonly errors: 'refuse' | 'pass';
}

export interface Write {
  readonly handle: bigint;
  readonly offset: number;
  readonly length: number;
}

export class TransmissionGuard {
  readonly #options: GuardOptions;
  /** For each unanswered request, by its handle, this is the number of data bytes in a successful reply. */
  readonly #in_flight = new Map<bigint, number>();
  readonly #requests: HeaderScanner;
  readonly #replies: HeaderScanner;
  #last_handle = 0n;
  /** The last request, if it was an ordinary write. */
  #last_write: Write | null = null;
  #disconnecting = false;
  #passed_error = false;

  constructor(options: GuardOptions) {
    this.#options = options;
    this.#requests = new HeaderScanner({
      header_bytes: request_header_bytes,
      onHeader: (bytes, at) => this.#onRequest(bytes, at),
      onEnd: () => undefined,
    });
    this.#replies = new HeaderScanner({
      header_bytes: reply_header_bytes,
      onHeader: (bytes, at) => this.#onReply(bytes, at),
      onEnd: () => undefined,
    });
  }

  /** The number of requests whose header has arrived and whose reply has not. */
  get in_flight(): number {
    return this.#in_flight.size;
  }

  /** Whether every request has been answered completely, and no other has begun. */
  get is_idle(): boolean {
    return this.in_flight === 0 && this.#requests.is_idle && this.#replies.is_idle;
  }

  /** Whether a reply that reports an error has been forwarded. */
  get passed_error(): boolean {
    return this.#passed_error;
  }

  /** The protocol violation that either side has committed, or null if there was none. */
  get fault(): NbdFault | null {
    return this.#requests.fault ?? this.#replies.fault;
  }

  /**
   * Whether every request that was forwarded completely has been answered. An incomplete request does not
   * count, because the server cannot execute it unless the rest follows.
   */
  get settled(): boolean {
    return this.complete_in_flight === 0;
  }

  /** The number of unanswered requests that have been forwarded with all their data. */
  get complete_in_flight(): number {
    const partial = this.#requests.inData && this.#in_flight.has(this.#last_handle) ? 1 : 0;
    return this.#in_flight.size - partial;
  }

  /**
   * The last request, if it is a write that has been forwarded with all its data and nothing else is in
   * flight. Otherwise null.
   */
  get only_write(): Write | null {
    const alone = this.#in_flight.size === 1 && this.#in_flight.has(this.#last_handle);
    return alone && !this.#requests.inData ? this.#last_write : null;
  }

  /** Records that the caller has answered a write in place of the server. */
  answered({ handle }: Pick<Write, 'handle'>): void {
    this.#in_flight.delete(handle);
  }

  /** Returns the parts of a chunk from the client that may be forwarded to the server. */
  requests(chunk: Buffer): readonly Buffer[] {
    return this.#requests.push(chunk);
  }

  /** Returns the parts of a chunk from the server that may be forwarded to the client. */
  replies(chunk: Buffer): readonly Buffer[] {
    return this.#replies.push(chunk);
  }

  #onRequest(bytes: Buffer, at: number): number | NbdFault {
    if (this.#disconnecting) return new NbdFault('a request after the disconnect');
    const payload = requestPayload(bytes, at);
    if (typeof payload !== 'number') return payload;
    const type = bytes.readUInt16BE(at + 6);
    this.#last_write = null;
    if (type === command.disconnect) {
      this.#disconnecting = true;
      return payload;
    }
    const handle = bytes.readBigUInt64BE(at + 8);
    if (this.#in_flight.has(handle))
      return new NbdFault(`request handle ${hex(handle)} is already in flight`);
    if (this.#in_flight.size >= this.#options.max_in_flight)
      return new NbdFault(`more than ${this.#options.max_in_flight} requests in flight`);
    this.#in_flight.set(handle, type === command.read ? bytes.readUInt32BE(at + 24) : 0);
    this.#last_handle = handle;
    if (type === command.write && (bytes.readUInt16BE(at + 4) & ~fua_flag) === 0)
      this.#last_write = { handle, offset: Number(bytes.readBigUInt64BE(at + 16)), length: payload };
    return payload;
  }

  #onReply(bytes: Buffer, at: number): number | NbdFault {
    const magic = bytes.readUInt32BE(at);
    if (magic !== simple_reply_magic)
      return new NbdFault(`reply magic is ${hex(magic)}, expected ${hex(simple_reply_magic)}`);
    const handle = bytes.readBigUInt64BE(at + 8);
    const payload = this.#in_flight.get(handle);
    if (payload === undefined) return new NbdFault(`reply to ${hex(handle)}, which matches no request`);
    if (this.#requests.inData && handle === this.#last_handle)
      return new NbdFault(`reply to ${hex(handle)} before its data was sent`);
    const error = bytes.readUInt32BE(at + 4);
    if (error !== 0 && this.#options.errors === 'refuse')
      return new NbdFault(`the export answered error ${error}`);
    if (error !== 0) this.#passed_error = true;
    this.#in_flight.delete(handle);
    return error === 0 ? payload : 0;
  }
}
