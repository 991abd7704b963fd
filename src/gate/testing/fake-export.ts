/**
 * An in-memory NBD export for tests. It can delay or fail requests on demand, which qemu-storage-daemon
 * cannot.
 */
import { createServer, type Server, type Socket } from 'node:net';
import { HeaderScanner } from '../../drivers/mirror/gate/header-scanner.ts';
import {
  command,
  NbdFault,
  request_header_bytes,
  requestPayload,
} from '../../drivers/mirror/gate/nbd-wire.ts';
import { ServerHandshake } from '../../drivers/mirror/gate/server-handshake.ts';
import { reply } from '../../drivers/mirror/gate/testing/nbd-bytes.ts';

export interface Held {
  readonly type: number;
  readonly handle: bigint;
  readonly offset: number;
  readonly length: number;
  /** Sends the reply. A non-zero `error` is sent as the NBD error code. */
  answer(error?: number): void;
}

export class FakeExport {
  readonly #server: Server;
  readonly content: Buffer;
  readonly sockets = new Set<Socket>();
  /** The number of connections that have completed the handshake. */
  sessions = 0;
  /**
   * How requests are handled. With `hold`, they wait in `held`. With a number, they fail with that error
   * code.
   */
  behaviour: 'answer' | 'hold' | number = 'answer';
  /** If true, the export does not read from its sockets. */
  deaf = false;
  readonly held: Held[] = [];

  private constructor(size_bytes: number, name: string) {
    this.content = Buffer.alloc(size_bytes);
    this.#server = createServer((socket) => this.#serve(socket, name));
  }

  static async start(path: string, size_bytes: number, name = 'e'): Promise<FakeExport> {
    const made = new FakeExport(size_bytes, name);
    await new Promise<void>((resolve) => made.#server.listen(path, resolve));
    return made;
  }

  async close(): Promise<void> {
    const down = new Promise((resolve) => this.#server.close(resolve));
    for (const socket of this.sockets) socket.destroy();
    await down;
  }

  #serve(socket: Socket, name: string): void {
    const handshake = new ServerHandshake({ name, size_bytes: this.content.length });
    this.sockets.add(socket);
    socket.on('close', () => this.sockets.delete(socket)).on('error', () => socket.destroy());
    socket.write(ServerHandshake.greeting());
    let onData = (chunk: Buffer): void => {
      const { send, end } = handshake.push(chunk);
      socket.write(send);
      if (end !== 'go') return;
      this.sessions += 1;
      onData = this.#transmission(socket);
      if (this.deaf) socket.pause();
    };
    socket.on('data', (chunk: Buffer) => {
      try {
        onData(chunk);
      } catch (error) {
        if (!(error instanceof NbdFault)) throw error;
        socket.destroy();
      }
    });
  }

  /**
   * Returns the handler for a connection's requests. The scanner keeps no payload, so the data of writes is
   * collected here.
   */
  #transmission(socket: Socket): (chunk: Buffer) => void {
    let last: Held | null = null;
    let data: Buffer[] = [];
    const scanner = new HeaderScanner({
      header_bytes: request_header_bytes,
      onHeader: (bytes, at) => {
        last = {
          type: bytes.readUInt16BE(at + 6),
          handle: bytes.readBigUInt64BE(at + 8),
          offset: Number(bytes.readBigUInt64BE(at + 16)),
          length: bytes.readUInt32BE(at + 24),
          answer: () => undefined,
        };
        return requestPayload(bytes, at);
      },
      onEnd: () => undefined,
    });
    return (chunk) => {
      // Headers are scanned one byte at a time. That is slow but simple, because each request then ends at
      // the end of a piece.
      for (let at = 0; at < chunk.length;) {
        const step = scanner.inData && last !== null ? last.length - lengthOf(data) : 1;
        const piece = chunk.subarray(at, at + step);
        const was_in_data = scanner.inData;
        at += piece.length;
        scanner.push(piece);
        if (was_in_data) data.push(piece);
        if (last === null || scanner.inData) continue;
        this.#take(socket, last, Buffer.concat(data));
        last = null;
        data = [];
      }
    };
  }

  #take(socket: Socket, request: Held, data: Buffer): void {
    const { type, handle, offset, length } = request;
    if (type === command.disconnect) return void socket.end();
    const answer = (error = 0): void => {
      if (error === 0) data.copy(this.content, offset);
      if (error === 0 && type === command.write_zeroes) this.content.fill(0, offset, offset + length);
      const read = error === 0 && type === command.read;
      socket.write(
        reply(handle, error, read ? this.content.subarray(offset, offset + length) : Buffer.alloc(0)),
      );
    };
    if (this.behaviour === 'hold') this.held.push({ ...request, answer });
    else answer(this.behaviour === 'answer' ? 0 : this.behaviour);
  }
}

const lengthOf = (list: readonly Buffer[]): number => list.reduce((sum, { length }) => sum + length, 0);
