/**
 * One mirrored disk on the node that runs its guest. QEMU sends the requests for the secondary replica to a Unix
 * socket, and the mode decides what happens to them:
 *
 * - `relay` forwards them to the secondary's gate. A newly configured disk begins in this mode.
 * - `hold` leaves them unanswered, so the guest's writes wait.
 * - `release` answers them with EIO, so QEMU stops mirroring and the guest continues with one replica.
 *
 * QEMU must never see an error in another mode than `release`, because it would then acknowledge writes that the
 * secondary lacks. On any failure, the gate therefore closes both connections instead, and the guest waits.
 */
import { createServer, type Server, type Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { ChecksumClient } from '../drivers/mirror/gate/checksums.ts';
import { TransmissionGuard } from '../drivers/mirror/gate/transmission-guard.ts';
import { Backoff } from '../runtime/backoff.ts';
import type { Env } from '../runtime/env.ts';
import { within } from '../runtime/within.ts';
import { CommandError, type Event, type Mode, type PrimarySpec } from './control-protocol.ts';
import { gate_limits } from './limits.ts';
import { preambleOf } from './preamble.ts';
import { QemuClient } from './qemu-client.ts';
import { changeMode, initialRelease, type ReleaseState, raiseWithdrawn } from './release-rule.ts';
import { ReplicaFile } from './replica-file.ts';
import { findReplica, type Link, LinkRefused } from './replica-link.ts';
import { closed, forward, listenHeld, resumeOnDrain } from './sockets.ts';
import { StallWatch } from './stall-watch.ts';
import type { TlsIdentity } from './tls-identity.ts';

export interface PrimaryParts {
  readonly env: Env;
  readonly identity: TlsIdentity;
  /** A listening descriptor to use instead of making the socket. */
  readonly fd: number | undefined;
  onEvent(event: Event): void;
}

export class PrimaryDisk {
  readonly #parts: PrimaryParts;
  readonly #server: Server;
  readonly #watch: StallWatch;
  readonly #backoff: Backoff;
  #spec: PrimarySpec;
  #release: ReleaseState;
  #client: QemuClient | null = null;
  #waiting: Socket[] = [];
  #link: TLSSocket | null = null;
  #guard: TransmissionGuard | null = null;
  /** Why the last connection was dropped, or why there is none. */
  #reason = '';
  /** It aborts the attempts to connect to the secondary. */
  #search: AbortController | null = null;
  /** The last connection to the secondary failed while it was in use, so the next attempt begins after a delay. */
  #link_failed = false;
  #compares = false;
  #path: string | null = null;
  /** The local replica's file. It is open only while QEMU's connection is relayed. */
  #file: ReplicaFile | null = null;
  #bytes_sent = 0;
  #answered_with_error = 0;
  #last_refusal = '';
  /** Resolves when the socket listens. */
  readonly listening: Promise<void>;

  constructor(spec: PrimarySpec, parts: PrimaryParts) {
    this.#spec = spec;
    this.#parts = parts;
    this.#release = initialRelease(spec.withdrawn_epoch);
    this.#backoff = new Backoff(gate_limits.retry_min_ms, gate_limits.retry_max_ms, parts.env.random);
    this.#watch = new StallWatch(parts.env, spec.patience_ms, {
      stalled: () => this.#emit('stalled', this.#reason),
      goesOn: (reason) => this.#emit('goes-on', reason),
    });
    this.#server = createServer((socket) => this.#onConnection(socket));
    this.listening = listenHeld(this.#server, spec.socket, parts.fd, (error) => {
      this.#reason = error.message;
    });
  }

  get socket(): string {
    return this.#spec.socket;
  }

  status() {
    const { instance, disk, epoch, replica } = this.#spec;
    return {
      role: 'primary',
      instance,
      disk,
      epoch,
      replica,
      ...this.#release,
      qemu_connected: this.#client !== null,
      peer_connected: this.#link !== null,
      negotiated: this.#guard !== null,
      in_flight: this.#guard?.in_flight ?? 0,
      waiting_ms: this.#watch.waiting_ms,
      stalled: this.#watch.stalled,
      compares: this.#compares,
      file: this.#path,
      bytes_sent: this.#bytes_sent,
      answered_with_error: this.#answered_with_error,
      reason: this.#reason,
    };
  }

  /** Applies a new epoch, secondary node or address. @throws CommandError, in which case nothing has changed */
  update(spec: PrimarySpec): void {
    if (spec.socket !== this.#spec.socket)
      throw new CommandError(`socket is ${spec.socket}, expected ${this.#spec.socket} as before`);
    if (spec.epoch < this.#spec.epoch)
      throw new CommandError(`epoch is ${spec.epoch}, expected at least ${this.#spec.epoch}`);
    this.#release = raiseWithdrawn(this.#release, spec.withdrawn_epoch);
    const said = (of: PrimarySpec) => JSON.stringify([preambleOf(of), Object.entries(of.peer).sort()]);
    const same = said(spec) === said(this.#spec);
    this.#spec = spec;
    this.#watch.patience_ms = spec.patience_ms;
    if (same) return;
    this.#watch.idle('the disk was reconfigured');
    this.#backoff.reset();
    this.#last_refusal = '';
    this.#restart('the disk was reconfigured');
  }

  /**
   * Resolves when the mode is in effect. If the previous mode was `release`, no further EIO can reach QEMU by then.
   * @throws CommandError
   */
  async setMode(mode: Mode, epoch: number): Promise<void> {
    const before = this.#release.mode;
    this.#release = changeMode(this.#release, mode, epoch, this.#spec.epoch);
    const client = this.#client;
    if (mode !== before) {
      if (mode === 'release') this.#watch.idle('mode release');
      this.#restart(`mode ${mode}`);
    }
    if (client?.dropped !== true) return;
    await within(
      this.#parts.env.after,
      closed(client.socket),
      gate_limits.close_timeout_ms,
      `mode ${mode} is set; closing QEMU's previous connection`,
    );
  }

  /** Sets whether checksums are compared before a large write is sent, if the secondary's gate offers that. */
  compare(on: boolean): void {
    this.#compares = on;
  }

  /** Names the local replica, which is then synced while the secondary writes. */
  useFile(path: string): void {
    if (path === this.#path) return;
    this.#path = path;
    this.#closeFile();
  }

  /**
   * Stops serving the disk. The kernel then refuses QEMU's attempts to reconnect, so the guest waits and sees no error.
   */
  async close(): Promise<void> {
    const down = new Promise((resolve) => this.#server.close(resolve));
    for (const socket of this.#waiting.splice(0)) socket.destroy();
    this.#search?.abort();
    if (this.#client !== null) this.#drop(this.#client, 'the disk was removed');
    await down;
    this.#watch.idle('the disk was removed');
  }

  #onConnection(socket: Socket): void {
    // Every error is followed by `close`, whose handler cleans up.
    socket.on('error', () => undefined);
    if (this.#client === null) this.#serve(socket);
    else if (this.#waiting.length < gate_limits.max_waiting) this.#waiting.push(socket);
    else socket.destroy();
  }

  #serve(socket: Socket): void {
    const client = new QemuClient(socket, (reason) => this.#drop(client, reason));
    this.#client = client;
    socket.on('close', () => {
      if (!client.dropped) {
        // QEMU has stopped using this disk, or has died, so no request is waiting any more.
        this.#drop(client, 'QEMU closed the connection');
        this.#watch.idle('QEMU closed the connection');
      }
      this.#client = null;
      const next = this.#waiting.shift();
      if (next !== undefined) this.#serve(next);
    });
    this.#advance();
  }

  /**
   * Applies the current mode and peer. If QEMU's handshake has not begun, its connection is kept. Otherwise it is
   * closed, and QEMU reconnects.
   */
  #restart(reason: string): void {
    this.#search?.abort();
    if (this.#client?.greeted === true) this.#drop(this.#client, reason);
    else this.#advance();
  }

  #advance(): void {
    const client = this.#client;
    if (client === null || client.dropped) return;
    switch (this.#release.mode) {
      case 'hold':
        this.#watch.connected();
        break;
      case 'release':
        this.#greet(client, () =>
          client.answerErrors((count) => {
            this.#answered_with_error += count;
          }),
        );
        break;
      case 'relay':
        this.#watch.connected();
        this.#search = new AbortController();
        void this.#relayTo(client, this.#search);
    }
  }

  async #relayTo(client: QemuClient, search: AbortController): Promise<void> {
    const found = await findReplica({
      spec: this.#spec,
      identity: this.#parts.identity,
      env: this.#parts.env,
      backoff: this.#backoff,
      pause_first: this.#link_failed,
      signal: search.signal,
      onFailure: (error) => this.#onLinkFailure(error),
    });
    if (found === null) return;
    const link = found.socket;
    if (search.signal.aborted) {
      link.destroy();
      return;
    }
    this.#link = link;
    let reason = 'the peer closed the connection';
    link.on('error', (error) => {
      reason = `link: ${error.message}`;
    });
    link.on('close', () => this.#drop(client, reason, true));
    if (link.destroyed) this.#drop(client, reason, true);
    else this.#greet(client, () => this.#relay(client, found));
  }

  #onLinkFailure(error: Error): void {
    this.#reason = error.message;
    if (!(error instanceof LinkRefused) || error.message === this.#last_refusal) return;
    this.#last_refusal = error.message;
    this.#emit('refused', error.message);
  }

  #greet(client: QemuClient, then: () => void): void {
    const { disk, size_bytes } = this.#spec;
    client.greet({ name: disk, size_bytes }, () => {
      this.#watch.negotiated();
      then();
    });
  }

  #relay(client: QemuClient, { socket: link, sums }: Link): void {
    const guard = new TransmissionGuard({ max_in_flight: gate_limits.max_in_flight, errors: 'refuse' });
    const { socket } = client;
    this.#guard = guard;
    this.#last_refusal = '';
    // The exchange of checksums is hidden from `guard`, so it does not count as progress. Otherwise a secondary that
    // can be read but not written would never appear to be stalled.
    const asker = new ChecksumClient(() => sums && this.#compares);
    const send = (requests: readonly Buffer[]): void => {
      const pieces = asker.requests.push(requests);
      for (const { length } of pieces) this.#bytes_sent += length;
      forward(pieces, socket, link);
    };
    client.relay((chunk) => {
      send(guard.requests(chunk));
      if (guard.in_flight > 0) this.#watch.asked();
      this.#syncEarly(guard);
      return guard.fault;
    });
    let answers = 0;
    link.on('data', (chunk: Buffer) => {
      if (client.dropped) return;
      const before = guard.in_flight;
      const replies = asker.replies.push([chunk]).flatMap((piece) => guard.replies(piece));
      forward(replies, link, socket);
      if (guard.in_flight < before) {
        this.#watch.answered(guard.in_flight > 0);
        this.#backoff.reset();
        // The requests that the previous connection left have been answered. Its failure must not be reported as the
        // reason for a later stall.
        if (guard.in_flight === 0 || ++answers > gate_limits.max_in_flight) this.#reason = '';
      }
      if (guard.fault !== null) this.#drop(client, `replica: ${guard.fault.message}`, true);
      else send([]);
    });
    resumeOnDrain(socket, link);
    link.resume();
    this.#emit('connected', '');
  }

  /**
   * QEMU has already written its own replica, but syncs it only after the secondary has answered. A sync that starts now
   * leaves little for that one to do. No acknowledgement depends on it.
   */
  #syncEarly({ only_write }: TransmissionGuard): void {
    if (this.#path === null || only_write === null || only_write.length > gate_limits.max_small_write_bytes)
      return;
    this.#file ??= ReplicaFile.forSyncing(this.#path);
    this.#file.startSync();
  }

  #closeFile(): void {
    void this.#file?.close();
    this.#file = null;
  }

  /**
   * Closes the connections to QEMU and to the secondary without sending an error. QEMU reconnects, and repeats its
   * unanswered requests.
   */
  #drop(client: QemuClient, reason: string, broke = false): void {
    if (client.dropped) return;
    client.drop();
    this.#link_failed = broke;
    this.#search?.abort();
    const was_relayed = this.#guard !== null;
    const in_flight = this.#guard?.in_flight ?? 0;
    this.#guard = null;
    this.#closeFile();
    this.#link?.destroy();
    this.#link = null;
    this.#reason = reason;
    if (was_relayed) this.#emit('dropped', reason, in_flight);
  }

  #emit(type: Event['type'], reason: string, in_flight: number = this.#guard?.in_flight ?? 0): void {
    const { disk, epoch } = this.#spec;
    this.#parts.onEvent({ type, role: 'primary', disk, epoch, reason, in_flight });
  }
}
