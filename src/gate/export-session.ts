/**
 * On the secondary node, this relays one connection from the primary's gate to the local NBD export of the replica.
 *
 * Once `cut` has resolved with true, no request from this connection can reach the disk any more. Requests that the
 * export has begun cannot be canceled, so `cut` waits for their replies. An incomplete request is discarded with the
 * connection. Cacheable writes, and a small write that is the only request in flight, are written directly to the
 * file. `cut` waits for them and syncs them, even if the export has ended.
 */
import { connect, type Socket } from 'node:net';
import { ChecksumServer } from '../drivers/mirror/gate/checksums.ts';
import { ClientHandshake } from '../drivers/mirror/gate/client-handshake.ts';
import { type Message, MessageTap } from '../drivers/mirror/gate/message-tap.ts';
import {
  cached_flag,
  command,
  ping_flag,
  request_header_bytes,
  writeReply,
} from '../drivers/mirror/gate/nbd-wire.ts';
import { TransmissionGuard } from '../drivers/mirror/gate/transmission-guard.ts';
import { gate_limits } from './limits.ts';
import { ReplicaCache } from './replica-cache.ts';
import { ReplicaFile } from './replica-file.ts';
import { forward, resumeOnDrain } from './sockets.ts';

export interface OpenExport {
  /** The socket is paused. Its handshake is complete, so requests may be sent. */
  readonly socket: Socket;
  readonly size_bytes: number;
}

/**
 * Connects to the export and performs the handshake. It rejects if the export is unsuitable, or does not answer in
 * time.
 */
export async function openExport(at: {
  readonly socket: string;
  readonly name: string;
}): Promise<OpenExport> {
  const socket = connect(at.socket);
  try {
    const size_bytes = await new Promise<number>((resolve, reject) => {
      const handshake = new ClientHandshake(at.name);
      socket.on('error', reject);
      socket.once('close', () => reject(new Error('the export closed the connection')));
      socket.setTimeout(gate_limits.export_timeout_ms, () =>
        reject(new Error(`no answer within ${gate_limits.export_timeout_ms / 1000} s`)),
      );
      socket.on('data', (chunk: Buffer) => {
        try {
          const step = handshake.push(chunk);
          socket.write(step.send);
          if (step.size_bytes !== null) resolve(step.size_bytes);
        } catch (error) {
          reject(error as Error);
        }
      });
    });
    socket.setTimeout(0).removeAllListeners('data').pause();
    return { socket, size_bytes };
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

export class ExportSession {
  readonly epoch: number;
  readonly #link: Socket;
  readonly #socket: Socket;
  readonly #guard = new TransmissionGuard({ max_in_flight: gate_limits.max_in_flight, errors: 'pass' });
  readonly #onCut: (reason: string, in_flight: number) => void;
  readonly #ended = Promise.withResolvers<boolean>();
  readonly #sums = new ChecksumServer();
  readonly #cache = new ReplicaCache();
  readonly #cacheable = new MessageTap(request_header_bytes, (bytes, at) => this.#takeCacheable(bytes, at));
  readonly #size_bytes: number;
  /** Data of an incomplete write. The export cannot begin it yet, and TLS delivers only 16 KiB at a time. */
  readonly #collected: Buffer[] = [];
  #collected_bytes = 0;
  #file: ReplicaFile | null = null;
  #write_failed = false;
  #export_gone = false;
  #cut_reason: string | null = null;
  #bytes_received = 0;

  /** @param onCut is called once, when the session stops accepting requests */
  constructor(
    epoch: number,
    link: Socket,
    opened: OpenExport,
    onCut: (reason: string, in_flight: number) => void,
  ) {
    this.epoch = epoch;
    this.#link = link;
    this.#socket = opened.socket;
    this.#onCut = onCut;
    const socket = this.#socket;
    this.#size_bytes = opened.size_bytes;
    link.on('data', (chunk: Buffer) => {
      if (this.#cut_reason !== null) return;
      this.#bytes_received += chunk.length;
      this.#onRequests(chunk);
      this.#checkFault('primary');
    });
    socket.on('data', (chunk: Buffer) => {
      const replies = this.#guard.replies(chunk);
      if (this.#cut_reason === null) forward(this.#sums.replies.push(replies), socket, link);
      this.#checkFault('export');
      this.#endIfSettled();
    });
    link.on('close', () => void this.cut('the primary closed the connection'));
    socket.on('close', () => {
      void this.#end();
      void this.cut('the export closed the connection');
    });
    resumeOnDrain(link, socket);
    socket.resume();
    link.resume();
  }

  get in_flight(): number {
    return this.#guard.in_flight;
  }

  get bytes_received(): number {
    return this.#bytes_received;
  }

  /** A request has failed. */
  get failed(): boolean {
    return this.#guard.passed_error || this.write_failed;
  }

  /** A write that bypassed the export has failed. */
  get write_failed(): boolean {
    return this.#write_failed || this.#cache.failed;
  }

  get alive(): boolean {
    return this.#cut_reason === null;
  }

  /** @param path the file that the export writes */
  useFile(path: string): void {
    if (!this.alive) return;
    this.#file ??= ReplicaFile.forWriting(path);
    this.#cache.open(path);
  }

  /**
   * Accepts no more requests from the primary. It resolves with true when the export has answered all that it has
   * received. It resolves with false if the export closed the connection before that, in which case it may still
   * execute a write. Until one of the two happens, it does not resolve.
   */
  cut(reason: string): Promise<boolean> {
    if (this.#cut_reason === null) {
      this.#cut_reason = reason;
      this.#onCut(reason, this.#guard.in_flight);
      this.#link.destroy();
      // Backpressure from the destroyed link may have paused this socket, but the remaining replies must be read.
      this.#socket.resume();
      this.#endIfSettled();
    }
    return this.#ended.promise;
  }

  /** The export is known to be gone, so its answers are not waited for. */
  abandon(reason: string): void {
    void this.cut(reason);
    this.#socket.destroy();
    this.#export_gone = true;
    void this.#end();
  }

  #onRequests(chunk: Buffer): void {
    const complete = this.#guard.complete_in_flight;
    const pieces = this.#cacheable.push(this.#guard.requests(chunk));
    this.#collected.push(...pieces);
    for (const { length } of pieces) this.#collected_bytes += length;
    const incomplete = this.#guard.complete_in_flight === complete && this.#guard.in_flight > complete;
    if (incomplete && this.#collected_bytes < gate_limits.max_collected_bytes) return;
    const requests = this.#collected.splice(0);
    if (!this.#writeDirectly(requests, this.#collected_bytes))
      forward(this.#sums.requests.push(requests), this.#link, this.#socket);
    this.#collected_bytes = 0;
  }

  /** Saves four of the six thread wake-ups of a write through the export. Returns false if the export must do it. */
  #writeDirectly(pieces: readonly Buffer[], bytes: number): boolean {
    const write = this.#guard.only_write;
    if (this.#file === null || write === null || this.failed) return false;
    const { handle, offset, length } = write;
    // With fewer bytes, the export already has the beginning of this write.
    if (bytes !== request_header_bytes + length) return false;
    if (length > gate_limits.max_small_write_bytes || offset + length > this.#size_bytes) return false;
    const request = pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces);
    return this.#file.write(request.subarray(request_header_bytes), offset, (error) => {
      this.#write_failed ||= error !== null;
      this.#answer(handle, error);
    });
  }

  /** Takes the requests for the cache out of the stream. All others go to the export, which syncs every write. */
  #takeCacheable(bytes: Buffer, at: number): Message {
    const flags = bytes.readUInt16BE(at + 4);
    const type = bytes.readUInt16BE(at + 6);
    const data_bytes = type === command.write ? bytes.readUInt32BE(at + 24) : 0;
    if (flags !== cached_flag && flags !== ping_flag) return { data_bytes };
    const handle = bytes.readBigUInt64BE(at + 8);
    const done = (error: NodeJS.ErrnoException | null): void => this.#answer(handle, error);
    if (type === command.flush) {
      // No request may be answered before the rest of its chunk has been handled.
      const ping = (): void => queueMicrotask(() => done(null));
      return { data_bytes, consume: flags === ping_flag ? ping : () => this.#cache.sync(done) };
    }
    const offset = Number(bytes.readBigUInt64BE(at + 16));
    const is_valid = flags === cached_flag && data_bytes > 0 && offset + data_bytes <= this.#size_bytes;
    if (!is_valid || !this.#cache.accept(data_bytes)) {
      bytes.writeUInt16BE(0, at + 4);
      return { data_bytes };
    }
    const consume = (pieces: Buffer[]): void => {
      pieces[0] = pieces[0]!.subarray(request_header_bytes);
      this.#cache.write({ pieces, offset, length: data_bytes, done });
    };
    return { data_bytes, consume };
  }

  /** Answers a request in place of the export. */
  #answer(handle: bigint, error: NodeJS.ErrnoException | null): void {
    this.#guard.answered({ handle });
    if (this.#cut_reason === null) {
      this.#sums.replies.insert(writeReply(handle, error));
      forward(this.#sums.replies.push([]), this.#socket, this.#link);
    }
    this.#endIfSettled();
  }

  async #end(): Promise<void> {
    await Promise.all([this.#file?.close(), this.#cache.close()]);
    this.#ended.resolve(this.#export_gone || this.#guard.settled);
  }

  #checkFault(who: string): void {
    if (this.#guard.fault !== null) void this.cut(`${who}: ${this.#guard.fault.message}`);
  }

  /**
   * The connection to the export is closed only after its last reply. If it were closed earlier, the export would still
   * execute its requests, and the gate could not tell when they had ended.
   */
  #endIfSettled(): void {
    if (this.#cut_reason !== null && this.#guard.settled) this.#socket.destroy();
  }
}
