/**
 * A stand-in for QEMU's NBD client in tests. Like QEMU, it reconnects indefinitely, and then repeats its
 * unanswered requests.
 */
import { connect, type Socket } from 'node:net';
import { ClientHandshake } from '../../drivers/mirror/gate/client-handshake.ts';
import { request, type TestRequest } from '../../drivers/mirror/gate/testing/nbd-bytes.ts';

interface Open {
  readonly bytes: Buffer;
  readonly read_bytes: number;
  readonly answered: (answer: { readonly error: number; readonly data: Buffer }) => void;
}

const retry_ms = 20;

export class NbdClient {
  readonly #path: string;
  readonly #name: string;
  readonly #open = new Map<bigint, Open>();
  #socket: Socket | null = null;
  #ready = false;
  #next_handle = 1n;
  #closed = false;
  /** The number of NBD greetings that it has received. */
  greetings = 0;
  connections = 0;

  constructor(path: string, name: string) {
    this.#path = path;
    this.#name = name;
    this.#connect();
  }

  get ready(): boolean {
    return this.#ready;
  }

  /** Resolves with the NBD error code of the reply, which is 0 on success. */
  async write(offset: number, data: Buffer): Promise<number> {
    return (await this.#ask({ type: 'write', handle: this.#take(), offset, data })).error;
  }

  async zero(offset: number, length: number): Promise<number> {
    return (await this.#ask({ type: 'write_zeroes', handle: this.#take(), offset, length })).error;
  }

  async flush(): Promise<number> {
    return (await this.#ask({ type: 'flush', handle: this.#take() })).error;
  }

  async read(offset: number, length: number): Promise<Buffer> {
    return (await this.#ask({ type: 'read', handle: this.#take(), offset, length })).data;
  }

  close(): void {
    this.#closed = true;
    this.#socket?.destroy();
  }

  /** Sends arbitrary bytes, such as an invalid request. */
  raw(bytes: Buffer): void {
    this.#socket?.write(bytes);
  }

  #take(): bigint {
    return this.#next_handle++;
  }

  #ask(asked: TestRequest): Promise<{ readonly error: number; readonly data: Buffer }> {
    const bytes = request(asked);
    return new Promise((answered) => {
      const read_bytes = asked.type === 'read' ? (asked.length ?? 0) : 0;
      this.#open.set(asked.handle, { bytes, read_bytes, answered });
      if (this.#ready) this.#socket?.write(bytes);
    });
  }

  #connect(): void {
    if (this.#closed) return;
    const socket = connect(this.#path);
    const handshake = new ClientHandshake(this.#name);
    this.#socket = socket;
    let rest: Buffer = Buffer.alloc(0);
    socket.on('connect', () => {
      this.connections += 1;
    });
    socket.on('error', () => undefined);
    socket.on('close', () => {
      this.#ready = false;
      setTimeout(() => this.#connect(), retry_ms).unref();
    });
    socket.on('data', (chunk: Buffer) => {
      if (this.#ready) {
        rest = this.#takeReplies(Buffer.concat([rest, chunk]));
        return;
      }
      this.greetings += handshakeBegins(chunk);
      const step = handshake.push(chunk);
      socket.write(step.send);
      if (step.size_bytes === null) return;
      this.#ready = true;
      for (const { bytes } of this.#open.values()) socket.write(bytes);
    });
  }

  #takeReplies(bytes: Buffer): Buffer {
    for (let rest = bytes; ;) {
      if (rest.length < 16) return rest;
      const handle = rest.readBigUInt64BE(8);
      const open = this.#open.get(handle);
      if (open === undefined || rest.readUInt32BE(0) !== 0x67446698)
        throw new Error(`not a reply: ${rest.toString('hex', 0, 16)}`);
      const error = rest.readUInt32BE(4);
      const length = 16 + (error === 0 ? open.read_bytes : 0);
      if (rest.length < length) return rest;
      this.#open.delete(handle);
      open.answered({ error, data: Buffer.from(rest.subarray(16, length)) });
      rest = rest.subarray(length);
    }
  }
}

const handshakeBegins = (chunk: Buffer): number => (chunk.toString('latin1', 0, 8) === 'NBDMAGIC' ? 1 : 0);
