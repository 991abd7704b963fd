/**
 * The NBD server to which QEMU sends a guest's flushes of a mirrored disk, because QEMU's mirror job does not
 * forward them. A flush is answered when all earlier writes are durable on the secondary replica, or when the
 * guest may continue without that replica. No other request is served, and no error is ever sent.
 *
 * The connection can be lent to the "fast path": native threads that replicate the disk's writes
 * (fast-path.ts).
 */
import { createServer, type Server, type Socket } from 'node:net';
import { HeaderScanner } from '../drivers/mirror/gate/header-scanner.ts';
import {
  command,
  NbdFault,
  request_header_bytes,
  requestPayload,
  writeReply,
} from '../drivers/mirror/gate/nbd-wire.ts';
import { isDrained, takeBack } from './fast-path.ts';
import { gate_limits } from './limits.ts';
import { QemuClient } from './qemu-client.ts';

export interface FlushParts {
  /** The UUID of the disk, which is the name of the export. */
  readonly disk: string;
  /** Whether flushes may be answered now. */
  mayAnswer(): boolean;
  /**
   * Called with true when QEMU connects, and with false when its last connection has ended. A QEMU that waits
   * for a flush reconnects at once.
   */
  onGuest(runs: boolean): void;
}

interface Flush {
  readonly client: QemuClient;
  readonly handle: bigint;
}

/** The export holds no data, so its size is arbitrary. */
const size_bytes = 1 << 20;

export class FlushServer {
  readonly server: Server;
  readonly #parts: FlushParts;
  readonly #clients = new Set<QemuClient>();
  /** The newest connection whose handshake is complete. */
  #current: { readonly client: QemuClient; readonly scanner: HeaderScanner } | null = null;
  #lent: QemuClient | null = null;
  #waiting: Flush[] = [];

  constructor(parts: FlushParts) {
    this.#parts = parts;
    this.server = createServer((socket) => this.#serve(socket));
    this.server.maxConnections = gate_limits.max_waiting;
  }

  /** Answers the waiting flushes, if that is allowed. */
  answer(): void {
    // While the fast path has the connection, only it knows which writes are not yet durable.
    if (this.#lent !== null || !this.#parts.mayAnswer()) return;
    for (const { client, handle } of this.#waiting.splice(0))
      if (!client.dropped && !client.socket.write(writeReply(handle, null))) client.socket.pause();
  }

  /** Returns QEMU's connection for the fast path to serve, or null if there is no idle one. */
  lend(): Socket | null {
    if (this.#current === null || this.#clients.size > 1 || this.#waiting.length > 0) return null;
    const { client, scanner } = this.#current;
    if (!scanner.is_idle || !isDrained(client.socket)) return null;
    this.#lent = client;
    return client.socket;
  }

  /**
   * Takes QEMU's connection back from the fast path.
   * @param has_unanswered whether the fast path left a flush unanswered. If so, the connection is closed, and
   * QEMU repeats its flushes on a new one.
   */
  takeBack(has_unanswered: boolean): void {
    if (has_unanswered) this.#lent?.drop();
    else if (this.#lent !== null) takeBack(this.#lent.socket);
    this.#lent = null;
    this.answer();
  }

  async close(): Promise<void> {
    const down = new Promise((resolve) => this.server.close(resolve));
    for (const client of this.#clients) client.drop();
    await down;
  }

  #serve(socket: Socket): void {
    const client: QemuClient = new QemuClient(socket, () => client.drop());
    this.#clients.add(client);
    this.#parts.onGuest(true);
    // Every error is followed by `close`, whose handler cleans up.
    socket.on('error', () => undefined);
    socket.on('drain', () => socket.resume());
    socket.on('close', () => {
      this.#clients.delete(client);
      this.#waiting = this.#waiting.filter((flush) => flush.client !== client);
      if (this.#clients.size === 0) this.#parts.onGuest(false);
    });
    const scanner = new HeaderScanner({
      header_bytes: request_header_bytes,
      onHeader: (bytes, at) => this.#onRequest(client, bytes, at),
      onEnd: () => undefined,
    });
    client.greet({ name: this.#parts.disk, size_bytes }, () => {
      this.#current = { client, scanner };
      client.relay((chunk) => {
        scanner.push(chunk);
        return scanner.fault;
      });
    });
  }

  #onRequest(client: QemuClient, bytes: Buffer, at: number): number | NbdFault {
    const payload = requestPayload(bytes, at);
    const type = bytes.readUInt16BE(at + 6);
    if (typeof payload !== 'number' || type === command.disconnect) return payload;
    if (type !== command.flush) return new NbdFault(`command is ${type}, expected a flush`);
    if (this.#waiting.length >= gate_limits.max_in_flight) return new NbdFault('too many flushes in flight');
    this.#waiting.push({ client, handle: bytes.readBigUInt64BE(at + 8) });
    this.answer();
    return 0;
  }
}
