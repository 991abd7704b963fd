/**
 * Part of the disk gate, the process that replicates the writes of mirrored disks. It passes the requests of
 * QEMU's mirror job to the secondary's gate, and the replies back, for one connection. The secondary syncs
 * each of these writes. When the connection is idle and qualifies, it is handed over to native threads (the
 * fast path), with which the secondary caches writes until the guest flushes.
 */
import { ChecksumClient } from '../drivers/mirror/gate/checksums.ts';
import { TransmissionGuard } from '../drivers/mirror/gate/transmission-guard.ts';
import {
  FastPath,
  type FastPathStatus,
  fast_path_problem,
  fast_path_request,
  isDrained,
} from './fast-path.ts';
import type { FlushServer } from './flush-server.ts';
import { gate_limits } from './limits.ts';
import type { QemuClient } from './qemu-client.ts';
import { ReplicaFile } from './replica-file.ts';
import type { Link } from './replica-link.ts';
import { forward, resumeOnDrain } from './sockets.ts';
import type { UnsyncedRanges } from './unsynced-ranges.ts';

export interface RelayParts {
  readonly size_bytes: number;
  /** The record of the ranges that the secondary has not synced. It must be empty when the relay starts. */
  readonly unsynced: UnsyncedRanges;
  readonly flushes: FlushServer;
  /** Whether the secondary is being resynchronized, so that checksums are compared. */
  compares(): boolean;
  /** Returns the path of the primary replica, or null if the node's agent has not supplied it yet. */
  path(): string | null;
  /**
   * Returns whether the fast path may be started. It is false for some time after the fast path has failed.
   */
  mayTryFastPath(): boolean;
  onAsked(): void;
  /** @param more whether other requests are still unanswered */
  onAnswered(more: boolean): void;
  /** Called on a failure. The handler must close both connections. */
  onFault(reason: string, in_fast_path: boolean): void;
}

export class PrimaryRelay {
  readonly #client: QemuClient;
  readonly #link: Link;
  readonly #parts: RelayParts;
  /**
   * Tracks the unanswered NBD requests. It sees only QEMU's requests, so the exchange of checksums does not
   * count as progress. Otherwise a secondary that can be read but not written would never appear to be
   * stalled.
   */
  readonly #guard = new TransmissionGuard({ max_in_flight: gate_limits.max_in_flight, errors: 'refuse' });
  readonly #sums: ChecksumClient;
  #fast_path: FastPath | null = null;
  #file: ReplicaFile | null = null;
  #bytes_sent = 0;

  constructor(client: QemuClient, link: Link, parts: RelayParts) {
    this.#client = client;
    this.#link = link;
    this.#parts = parts;
    this.#sums = new ChecksumClient(() => link.sums && parts.compares(), link.sum);
    client.relay((chunk) => {
      this.#send(this.#guard.requests(chunk));
      if (this.#guard.in_flight > 0) parts.onAsked();
      this.#syncEarly();
      return this.#guard.fault;
    });
    link.socket.on('data', (chunk: Buffer) => {
      if (!client.dropped) this.#onReplies(chunk);
    });
    resumeOnDrain(client.socket, link.socket);
    link.socket.resume();
  }

  /** It is undefined unless the fast path has the connection. */
  get fast_path(): FastPathStatus | undefined {
    return this.#fast_path?.status;
  }

  get in_flight(): number {
    return this.fast_path?.in_flight ?? this.#guard.in_flight;
  }

  get bytes_sent(): number {
    return this.#bytes_sent + (this.fast_path?.bytes ?? 0);
  }

  get matched_bytes(): number {
    return this.#sums.matched_bytes;
  }

  /** Whether the fast path has the connection, or will get it after the next request. */
  get is_fast(): boolean {
    return this.#fast_path !== null || this.#mayCache();
  }

  closeFile(): void {
    void this.#file?.close();
    this.#file = null;
  }

  stop(): void {
    this.closeFile();
    if (this.#fast_path === null) return;
    const { flush_unanswered } = this.#fast_path.stopNow();
    // Load the ranges that the fast path left unsynced. They must be known before the gate answers flushes
    // again.
    this.#parts.unsynced.load();
    this.#parts.flushes.takeBack(flush_unanswered === 1);
  }

  #send(requests: readonly Buffer[]): void {
    const pieces = this.#sums.requests.push(requests);
    for (const { length } of pieces) this.#bytes_sent += length;
    forward(pieces, this.#client.socket, this.#link.socket);
  }

  #onReplies(chunk: Buffer): void {
    const guard = this.#guard;
    const before = guard.in_flight;
    const replies = this.#sums.replies.push([chunk]).flatMap((piece) => guard.replies(piece));
    forward(replies, this.#link.socket, this.#client.socket);
    if (guard.in_flight < before) this.#parts.onAnswered(guard.in_flight > 0);
    if (guard.fault !== null) this.#parts.onFault(`replica: ${guard.fault.message}`, false);
    else if (guard.is_idle && this.#mayCache()) this.#startFastPath();
    else this.#send([]);
  }

  /**
   * Returns whether the fast path may be used, with which the secondary caches writes. A resync copies data
   * that the guest has flushed long ago, so it is never cached. Without the primary replica's path, lost
   * writes could not be sent again.
   */
  #mayCache(): boolean {
    const { compares, path, mayTryFastPath } = this.#parts;
    const is_supported = this.#client.forwards_flushes && this.#link.fast_path && fast_path_problem === null;
    return is_supported && !compares() && path() !== null && mayTryFastPath();
  }

  #startFastPath(): void {
    const { unsynced, flushes, size_bytes, onFault } = this.#parts;
    const [link, writes] = [this.#link.socket, this.#client.socket];
    const flush_sockets = isDrained(link) && isDrained(writes) ? flushes.lend() : null;
    if (flush_sockets === null) return;
    try {
      link.write(fast_path_request);
      this.#fast_path = new FastPath(link, unsynced.open(), size_bytes, writes, ...flush_sockets);
      void this.#fast_path.ended.then(({ reason }) => this.#client.dropped || onFault(reason, true));
      this.closeFile();
    } catch (error) {
      flushes.takeBack(false);
      onFault((error as Error).message, true);
    }
  }

  /**
   * Starts to sync the primary replica while the secondary writes, to reduce the latency of small writes.
   * QEMU has already written its own replica, but syncs it only after the secondary has answered. A sync that
   * starts now leaves little for that one to do. No acknowledgement depends on it. It would not help with a
   * block device, whose page cache QEMU bypasses.
   */
  #syncEarly(): void {
    const path = this.#parts.path();
    const write = this.#guard.only_write;
    if (path === null || write === null || path.startsWith('/dev/')) return;
    if (write.length > gate_limits.max_small_write_bytes) return;
    this.#file ??= ReplicaFile.forSyncing(path);
    this.#file.startSync();
  }
}
