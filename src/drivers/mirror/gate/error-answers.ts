/**
 * Answers every NBD request with EIO, and never with anything else. The errors make QEMU stop mirroring, so that the
 * guest continues without its secondary replica. A request is answered when all of it has arrived, and its data is
 * discarded.
 */
import { HeaderScanner } from './header-scanner.ts';
import { command, errorReply, NbdFault, request_header_bytes, requestPayload } from './nbd-wire.ts';

export class ErrorAnswers {
  readonly #scanner: HeaderScanner;
  #next: Buffer | null = null;
  #answers: Buffer[] = [];
  #disconnecting = false;

  constructor() {
    this.#scanner = new HeaderScanner({
      header_bytes: request_header_bytes,
      onHeader: (bytes, at) => this.#onRequest(bytes, at),
      onEnd: () => {
        if (this.#next !== null) this.#answers.push(this.#next);
        this.#next = null;
      },
    });
  }

  get fault(): NbdFault | null {
    return this.#scanner.fault;
  }

  /** Returns one answer for each request that this chunk completes. The caller must check `fault` afterwards. */
  push(chunk: Buffer): readonly Buffer[] {
    this.#answers = [];
    this.#scanner.push(chunk);
    return this.#answers;
  }

  #onRequest(bytes: Buffer, at: number): number | NbdFault {
    if (this.#disconnecting) return new NbdFault('a request after the disconnect');
    const payload = requestPayload(bytes, at);
    if (typeof payload !== 'number') return payload;
    if (bytes.readUInt16BE(at + 6) === command.disconnect) this.#disconnecting = true;
    else this.#next = errorReply(bytes, at);
    return payload;
  }
}
