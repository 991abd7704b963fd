/**
 * The NBD server to which QEMU sends a guest's flushes of a mirrored disk, because QEMU's mirror job does not
 * forward them. A flush is answered when all earlier writes are durable on the secondary replica, or when the
 * guest may continue without that replica. No other request is served, and no error is ever sent.
 *
 * On a second connection, QEMU announces each flush before it syncs its own replica. That connection asks for
 * the export with `flushes_suffix`. An announcement looks like a flush, and is answered at once.
 *
 * The connections can be lent to the "fast path": native threads that replicate the disk's writes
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
  /**
   * Called when an announcement arrives here although the fast path serves the flushes. After a restart of
   * the gate, QEMU restores each connection only when it needs it.
   */
  onAnnouncementsMissed(): void;
}

interface Flush {
  readonly client: QemuClient;
  readonly handle: bigint;
}

/** The export holds no data, so its size is arbitrary. */
const size_bytes = 1 << 20;

const isAnnouncer = (client: QemuClient): boolean => client.forwards_flushes;

function reply(client: QemuClient, handle: bigint): void {
  if (!client.dropped && !client.socket.write(writeReply(handle, null))) client.socket.pause();
}

export class FlushServer {
  readonly server: Server;
  readonly #parts: FlushParts;
  /** A connection has a scanner once its handshake is complete. */
  readonly #clients = new Map<QemuClient, HeaderScanner | null>();
  #lent: readonly QemuClient[] = [];
  #waiting: Flush[] = [];

  constructor(parts: FlushParts) {
    this.#parts = parts;
    this.server = createServer((socket) => this.#serve(socket));
    this.server.maxConnections = 2 * gate_limits.max_waiting;
  }

  /** Answers the waiting flushes, if that is allowed. */
  answer(): void {
    // While the fast path has the connection, only it knows which writes are not yet durable.
    if (this.#lent.length > 0 || !this.#parts.mayAnswer()) return;
    for (const { client, handle } of this.#waiting.splice(0)) reply(client, handle);
  }

  /**
   * Returns QEMU's connection for flushes, followed by that for announcements if it has one, for the fast
   * path to serve. Returns null unless these are the only connections, and are idle.
   */
  lend(): readonly Socket[] | null {
    const all = [...this.#clients.keys()];
    const flushers = all.filter((client) => !isAnnouncer(client));
    if (flushers.length !== 1 || all.length > 2 || this.#waiting.length > 0) return null;
    if (!all.every((client) => this.#clients.get(client)?.is_idle && isDrained(client.socket))) return null;
    this.#lent = [...flushers, ...all.filter(isAnnouncer)];
    return this.#lent.map(({ socket }) => socket);
  }

  /**
   * Takes QEMU's connections back from the fast path.
   * @param has_unanswered whether the fast path left a flush unanswered. If so, that connection is closed,
   * and QEMU repeats its flushes on a new one.
   */
  takeBack(has_unanswered: boolean): void {
    for (const client of this.#lent) {
      if (has_unanswered && !isAnnouncer(client)) client.drop();
      else takeBack(client.socket);
    }
    this.#lent = [];
    this.answer();
  }

  async close(): Promise<void> {
    const down = new Promise((resolve) => this.server.close(resolve));
    for (const client of this.#clients.keys()) client.drop();
    await down;
  }

  #serve(socket: Socket): void {
    const client: QemuClient = new QemuClient(socket, () => client.drop());
    this.#clients.set(client, null);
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
      this.#clients.set(client, scanner);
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
    const handle = bytes.readBigUInt64BE(at + 8);
    if (isAnnouncer(client)) {
      if (this.#lent.length > 0) this.#parts.onAnnouncementsMissed();
      reply(client, handle);
      return 0;
    }
    if (this.#waiting.length >= gate_limits.max_in_flight) return new NbdFault('too many flushes in flight');
    this.#waiting.push({ client, handle });
    this.answer();
    return 0;
  }
}
