/**
 * Part of the disk gate, the process that replicates the writes of mirrored disks. On the secondary node,
 * this relays one connection from the primary's gate to the local NBD server (the export) of the replica.
 *
 * Once `cut` has resolved with true, no request from this connection can reach the disk any more. Requests
 * that the export has begun cannot be canceled, so `cut` waits for their replies. An incomplete request is
 * discarded with the connection. A small write that is the only request in flight is written directly to the
 * file, and `cut` waits for it even if the export has ended. The same holds for all writes once the
 * connection has been handed over to native threads (the fast path).
 */
import { connect, type Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { keyedSum, sha256_sum } from '../drivers/mirror/gate/block-sums.ts';
import { ChecksumServer } from '../drivers/mirror/gate/checksums.ts';
import { ClientHandshake } from '../drivers/mirror/gate/client-handshake.ts';
import { request_header_bytes, writeReply } from '../drivers/mirror/gate/nbd-wire.ts';
import { TransmissionGuard } from '../drivers/mirror/gate/transmission-guard.ts';
import { FastPath, fast_path_request } from './fast-path.ts';
import { HoleFilter } from './hole-filter.ts';
import { gate_limits } from './limits.ts';
import { ReplicaFile } from './replica-file.ts';
import { forward, resumeOnDrain } from './sockets.ts';

export interface OpenExport {
  /** The socket is paused. Its handshake is complete, so requests may be sent. */
  readonly socket: Socket;
  readonly size_bytes: number;
}

/**
 * Connects to the export and performs the handshake. It rejects if the export is unsuitable, or does not
 * answer in time.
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
  readonly #link: TLSSocket;
  readonly #socket: Socket;
  readonly #guard = new TransmissionGuard({ max_in_flight: gate_limits.max_in_flight, errors: 'pass' });
  readonly #onCut: (reason: string, in_flight: number) => void;
  readonly #ended = Promise.withResolvers<boolean>();
  readonly #sums: ChecksumServer;
  readonly #size_bytes: number;
  /**
   * The data of a write that has not arrived completely. It is collected so that it can be passed on in fewer
   * pieces: TLS delivers only 16 KiB at a time, and the export cannot begin the write yet anyway.
   */
  readonly #collected: Buffer[] = [];
  #collected_bytes = 0;
  #file: ReplicaFile | null = null;
  #holes: HoleFilter | null = null;
  #path: string | null = null;
  #fast_path: FastPath | null = null;
  #write_failed = false;
  #export_gone = false;
  #cut_reason: string | null = null;
  #bytes_received = 0;

  /** @param onCut is called once, when the session stops accepting requests */
  constructor(
    epoch: number,
    link: TLSSocket,
    opened: OpenExport,
    onCut: (reason: string, in_flight: number) => void,
  ) {
    this.epoch = epoch;
    this.#link = link;
    this.#socket = opened.socket;
    this.#onCut = onCut;
    this.#sums = new ChecksumServer(
      [keyedSum(link), sha256_sum],
      (zeros) => this.#holes?.take(zeros) ?? false,
    );
    const socket = this.#socket;
    this.#size_bytes = opened.size_bytes;
    link.on('data', (chunk: Buffer) => {
      if (this.#cut_reason !== null) return;
      if (this.#guard.is_idle && chunk.equals(fast_path_request)) return this.#startFastPath();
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
    return this.#bytes_received + (this.#fast_path?.status.bytes ?? 0);
  }

  /** Whether any request has failed. */
  get failed(): boolean {
    return this.#guard.passed_error || this.#write_failed;
  }

  /** A write that bypassed the export has failed. */
  get write_failed(): boolean {
    return this.#write_failed;
  }

  get alive(): boolean {
    return this.#cut_reason === null;
  }

  /**
   * Lets this session write directly to the replica's file, bypassing the export.
   * @param path the file that the export writes
   */
  useFile(path: string): void {
    this.#path = path;
    if (this.alive) this.#file ??= ReplicaFile.forWriting(path);
  }

  /**
   * Makes the session answer write-zeroes requests at once if their range is already a hole in the sparse
   * file. Use it only if the replica's content is all on stable storage.
   */
  skipHoles(path: string): void {
    this.#holes = new HoleFilter(path, (in_holes, others) => {
      const { requests, replies } = this.#sums;
      requests.insert(...others);
      for (const request of in_holes) {
        if (this.failed) requests.insert(request);
        else replies.insert(writeReply(this.#withhold(request), null));
      }
      forward(requests.push([]), this.#link, this.#socket);
      forward(replies.push([]), this.#socket, this.#link);
    });
  }

  /** Records that the export will not get this request, and returns its handle. */
  #withhold(request: Buffer): bigint {
    const handle = request.readBigUInt64BE(8);
    this.#guard.answered({ handle });
    return handle;
  }

  /**
   * Accepts no more requests from the primary. It resolves with true when the export has answered all that it
   * has received. It resolves with false if the export closed the connection before that, in which case it
   * may still execute a write. Until one of the two happens, it does not resolve.
   */
  cut(reason: string): Promise<boolean> {
    if (this.#cut_reason === null) {
      this.#cut_reason = reason;
      this.#onCut(reason, this.#guard.in_flight);
      this.#fast_path?.interrupt();
      for (const zeros of [...(this.#holes?.cancel() ?? []), ...this.#sums.requests.withdraw()])
        this.#withhold(zeros);
      this.#link.destroy();
      // Backpressure from the destroyed link may have paused this socket, but the remaining replies must be
      // read.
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

  #startFastPath(): void {
    try {
      if (this.#path === null || this.failed) throw new Error('the fast path was not offered');
      this.#fast_path = new FastPath(this.#link, this.#path, this.#size_bytes);
      void this.#fast_path.ended.then(({ reason }) => this.cut(reason));
    } catch (error) {
      void this.cut((error as Error).message);
    }
  }

  #onRequests(chunk: Buffer): void {
    const complete = this.#guard.complete_in_flight;
    const pieces = this.#guard.requests(chunk);
    this.#collected.push(...pieces);
    for (const { length } of pieces) this.#collected_bytes += length;
    const incomplete = this.#guard.complete_in_flight === complete && this.#guard.in_flight > complete;
    if (incomplete && this.#collected_bytes < gate_limits.max_collected_bytes) return;
    const requests = this.#collected.splice(0);
    if (!this.#writeDirectly(requests, this.#collected_bytes))
      forward(this.#sums.requests.push(requests), this.#link, this.#socket);
    this.#collected_bytes = 0;
  }

  /**
   * Starts a small write directly to the file, which takes two thread wake-ups instead of the export's six.
   * It returns false if the export must do the write.
   */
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
      this.#guard.answered(write);
      if (this.#cut_reason !== null) return this.#endIfSettled();
      this.#sums.replies.insert(writeReply(handle, error));
      forward(this.#sums.replies.push([]), this.#socket, this.#link);
    });
  }

  async #end(): Promise<void> {
    await this.#file?.close();
    if ((await this.#fast_path?.ended)?.replica_failed) this.#write_failed = true;
    this.#ended.resolve(this.#export_gone || this.#guard.settled);
  }

  #checkFault(who: string): void {
    if (this.#guard.fault !== null) void this.cut(`${who}: ${this.#guard.fault.message}`);
  }

  /**
   * The connection to the export is closed only after its last reply. If it were closed earlier, the export
   * would still execute its requests, and the gate could not tell when they had ended.
   */
  #endIfSettled(): void {
    if (this.#cut_reason !== null && this.#guard.settled) this.#socket.destroy();
  }
}
