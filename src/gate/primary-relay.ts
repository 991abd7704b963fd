/** Passes the requests of QEMU's mirror job to the secondary's gate, and the replies back, for one connection. */
import { ChecksumClient } from '../drivers/mirror/gate/checksums.ts';
import { TransmissionGuard } from '../drivers/mirror/gate/transmission-guard.ts';
import { CachedWrites, type CachedWritesParts } from './cached-writes.ts';
import { gate_limits } from './limits.ts';
import type { QemuClient } from './qemu-client.ts';
import { ReplicaFile } from './replica-file.ts';
import type { Link } from './replica-link.ts';
import { forward, resumeOnDrain } from './sockets.ts';

export interface RelayParts extends Omit<CachedWritesParts, 'mayCache' | 'hasRequests' | 'send'> {
  /** Whether the secondary is being resynchronized, so that checksums are compared. */
  compares(): boolean;
  /** The primary replica, if the agent has named it. */
  path(): string | null;
  onSent(bytes: number): void;
  onAsked(): void;
  /** @param more whether other requests are still unanswered */
  onAnswered(more: boolean): void;
  /** The secondary has answered with an error, or has violated the protocol. Both connections must be closed. */
  onFault(reason: string): void;
}

export class PrimaryRelay {
  readonly #client: QemuClient;
  readonly #link: Link;
  readonly #parts: RelayParts;
  /**
   * It sees only QEMU's requests, so the exchange of checksums does not count as progress. Otherwise a secondary that
   * can be read but not written would never appear to be stalled.
   */
  readonly #guard = new TransmissionGuard({ max_in_flight: gate_limits.max_in_flight, errors: 'refuse' });
  readonly #cached: CachedWrites;
  readonly #sums: ChecksumClient;
  #file: ReplicaFile | null = null;

  constructor(client: QemuClient, link: Link, parts: RelayParts) {
    this.#client = client;
    this.#link = link;
    this.#parts = parts;
    this.#sums = new ChecksumClient(() => link.sums && parts.compares());
    this.#cached = new CachedWrites({
      ...parts,
      mayCache: () => this.caches,
      hasRequests: () => this.in_flight > 0,
      send: () => this.#send([]),
    });
    client.relay((chunk) => {
      this.#send(this.#guard.requests(chunk));
      if (this.in_flight > 0) parts.onAsked();
      this.#syncEarly();
      return this.#guard.fault;
    });
    link.socket.on('data', (chunk: Buffer) => {
      if (!client.dropped) this.#onReplies(chunk);
    });
    resumeOnDrain(client.socket, link.socket);
    link.socket.resume();
  }

  get in_flight(): number {
    return this.#guard.in_flight;
  }

  /**
   * Whether the secondary may cache writes. A resync copies data that the guest has flushed long ago, so it is never
   * cached. Without the path, lost writes could not be sent again.
   */
  get caches(): boolean {
    const { compares, path } = this.#parts;
    return this.#client.forwards_flushes && this.#link.caches && !compares() && path() !== null;
  }

  /** The guest has flushed. */
  flushed(): void {
    this.#cached.flushed();
  }

  closeFile(): void {
    void this.#file?.close();
    this.#file = null;
  }

  stop(): void {
    this.#cached.stop();
    this.closeFile();
  }

  #send(requests: readonly Buffer[]): void {
    const pieces = this.#sums.requests.push(this.#cached.requests.push(requests));
    for (const { length } of pieces) this.#parts.onSent(length);
    forward(pieces, this.#client.socket, this.#link.socket);
  }

  #onReplies(chunk: Buffer): void {
    const guard = this.#guard;
    const before = guard.in_flight;
    const replies: Buffer[] = [];
    for (const piece of this.#cached.replies.push(this.#sums.replies.push([chunk])))
      replies.push(...guard.replies(piece));
    forward(replies, this.#link.socket, this.#client.socket);
    if (guard.in_flight < before) this.#parts.onAnswered(guard.in_flight > 0);
    if (guard.fault !== null) this.#parts.onFault(`replica: ${guard.fault.message}`);
    else this.#send([]);
  }

  /**
   * QEMU has already written its own replica, but syncs it only after the secondary has synced this write. A sync that
   * starts now leaves little for that one to do. No acknowledgement depends on it. It would not help with a block
   * device, whose page cache QEMU bypasses.
   */
  #syncEarly(): void {
    const path = this.#parts.path();
    const write = this.#guard.only_write;
    if (path === null || write === null || this.caches || path.startsWith('/dev/')) return;
    if (write.length > gate_limits.max_small_write_bytes) return;
    this.#file ??= ReplicaFile.forSyncing(path);
    this.#file.startSync();
  }
}
