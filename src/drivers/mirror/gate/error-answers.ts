/**
 * Answers NBD requests with EIO. The errors make QEMU stop mirroring a disk, so that the guest continues
 * without the disk's secondary replica. A request is answered when all of it has arrived, and its data is
 * discarded.
 *
 * Only a flush succeeds, and only after an error has stopped the mirror job. That success promises nothing,
 * because no write on this connection has succeeded. QEMU needs a successful flush to change the options of
 * the job's target.
 */
import { HeaderScanner } from './header-scanner.ts';
import {
  command,
  errorReply,
  NbdFault,
  request_header_bytes,
  requestPayload,
  writeReply,
} from './nbd-wire.ts';

export class ErrorAnswers {
  readonly #scanner: HeaderScanner;
  #next: Buffer | null = null;
  #answers: Buffer[] = [];
  #disconnecting = false;
  #has_failed = false;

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

  /**
   * Returns one answer for each request that this chunk completes. The caller must check `fault` afterwards.
   */
  push(chunk: Buffer): readonly Buffer[] {
    this.#answers = [];
    this.#scanner.push(chunk);
    return this.#answers;
  }

  #onRequest(bytes: Buffer, at: number): number | NbdFault {
    if (this.#disconnecting) return new NbdFault('a request after the disconnect');
    const payload = requestPayload(bytes, at);
    if (typeof payload !== 'number') return payload;
    const type = bytes.readUInt16BE(at + 6);
    if (type === command.disconnect) this.#disconnecting = true;
    else if (type === command.flush && this.#has_failed)
      this.#next = writeReply(bytes.readBigUInt64BE(at + 8), null);
    else this.#next = errorReply(bytes, at);
    this.#has_failed = true;
    return payload;
  }
}
