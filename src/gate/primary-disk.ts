/**
 * One mirrored disk on the node that runs its guest. It is part of the disk gate, the process on each node
 * that replicates writes. QEMU sends the requests for the secondary replica to a Unix socket, and the mode
 * decides what happens to them:
 *
 * - `relay` forwards them to the secondary's gate. A newly configured disk begins in this mode.
 * - `hold` leaves them unanswered, so the guest's writes wait.
 * - `release` answers them with EIO, so QEMU stops mirroring and the guest continues with one replica.
 *
 * QEMU must never see an error in another mode than `release`, because it would then acknowledge writes that
 * the secondary lacks. On any failure, the gate therefore closes both connections instead, and the guest
 * waits.
 *
 * Native threads (the fast path) can take over a connection, and the secondary then caches writes until the
 * guest flushes. The guest's flushes arrive on a second socket (flush-server.ts). Writes that the secondary
 * has not synced when a connection ends are sent again before any other request, whether or not QEMU has
 * reconnected (resend.ts).
 */
import { createServer, type Server, type Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { flushSocketOf, unsyncedFileOf } from '../drivers/mirror/gate/disk-files.ts';
import { Backoff } from '../runtime/backoff.ts';
import type { Env } from '../runtime/env.ts';
import { within } from '../runtime/within.ts';
import { CommandError, type Event, type Mode, type PrimarySpec } from './control-protocol.ts';
import { fast_path_problem } from './fast-path.ts';
import { FlushServer } from './flush-server.ts';
import { gate_limits } from './limits.ts';
import { preambleOf } from './preamble.ts';
import { PrimaryRelay } from './primary-relay.ts';
import { QemuClient } from './qemu-client.ts';
import { changeMode, initialRelease, type ReleaseState, raiseWithdrawn } from './release-rule.ts';
import { findReplica, type Link, LinkRefused } from './replica-link.ts';
import { resend } from './resend.ts';
import { closed, listenHeld } from './sockets.ts';
import { createStallClock, type StallClock, StallWatch } from './stall-watch.ts';
import { returnThread, takeThread } from './thread-pool.ts';
import type { TlsIdentity } from './tls-identity.ts';
import { UnsyncedRanges } from './unsynced-ranges.ts';

export interface PrimaryParts {
  readonly env: Env;
  readonly identity: TlsIdentity;
  /** Returns the listening descriptor for this path that an earlier gate has left, if there is one. */
  inherit(path: string): number | undefined;
  onEvent(event: Event): void;
}

export class PrimaryDisk {
  readonly #parts: PrimaryParts;
  readonly #server: Server;
  readonly #flushes: FlushServer;
  readonly #unsynced: UnsyncedRanges;
  readonly #clock: StallClock;
  /** Detects when the requests of QEMU's mirror job have stalled. */
  readonly #watch: StallWatch;
  /** Detects when the resending of writes that the secondary has not synced has stalled. */
  readonly #sync_watch: StallWatch;
  readonly #backoff: Backoff;
  #spec: PrimarySpec;
  #release: ReleaseState;
  #client: QemuClient | null = null;
  #waiting: Socket[] = [];
  #link: TLSSocket | null = null;
  #relay: PrimaryRelay | null = null;
  /** Why the last connection was dropped, or why there is none. */
  #reason = '';
  /**
   * It aborts the attempts to connect to the secondary. It is null while no connection exists or is
   * attempted.
   */
  #search: AbortController | null = null;
  /**
   * The last connection to the secondary failed while it was in use, so the next attempt begins after a
   * delay.
   */
  #link_failed = false;
  #removed = false;
  #compares = false;
  #path: string | null = null;
  /**
   * QEMU's connection for flushes has ended. Until it returns or the mode changes, the gate does not connect
   * by itself.
   */
  #guest_ended = false;
  #resending = false;
  /** The primary replica has returned an I/O error to the gate since the disk was last reconfigured. */
  #read_failed = false;
  #fast_path_from_ms = 0;
  #bytes_sent = 0;
  #bytes_matched = 0;
  #answered_with_error = 0;
  #last_refusal = '';
  /** Resolves when the sockets listen. */
  readonly listening: Promise<void>;

  constructor(spec: PrimarySpec, parts: PrimaryParts) {
    this.#spec = spec;
    this.#parts = parts;
    this.#release = initialRelease(spec.withdrawn_epoch);
    this.#backoff = new Backoff(gate_limits.retry_min_ms, gate_limits.retry_max_ms, parts.env.random);
    this.#unsynced = new UnsyncedRanges(unsyncedFileOf(spec.socket));
    const handlers = {
      stalled: () => this.#emit('stalled', this.#reason),
      goesOn: (reason: string) => this.#emit('goes-on', reason),
    };
    this.#clock = createStallClock(parts.env);
    this.#watch = new StallWatch(this.#clock, spec.patience_ms, handlers);
    this.#sync_watch = new StallWatch(this.#clock, spec.patience_ms, handlers);
    this.#server = createServer((socket) => this.#onConnection(socket));
    this.#flushes = new FlushServer({
      disk: spec.disk,
      mayAnswer: () => this.#unsynced.ranges.length === 0 || this.#release.mode === 'release',
      onGuest: (runs) => {
        this.#guest_ended = !runs;
        this.#advance();
      },
      onAnnouncementsMissed: () => this.#restart('QEMU has reconnected to announce its flushes'),
    });
    this.listening = this.#listen();
  }

  async #listen(): Promise<void> {
    const listen = (server: Server, path: string): Promise<void> =>
      listenHeld(server, path, this.#parts.inherit(path), (error) => {
        this.#reason = error.message;
      });
    try {
      await listen(this.#server, this.socket);
      const flush_socket = flushSocketOf(this.socket);
      if (flush_socket !== null) await listen(this.#flushes.server, flush_socket);
    } catch (error) {
      await this.close();
      throw error;
    }
    this.#advance();
  }

  get socket(): string {
    return this.#spec.socket;
  }

  status() {
    const { instance, disk, epoch, replica } = this.#spec;
    const fast_path = this.#relay?.fast_path;
    const waits = [this.#watch, this.#sync_watch, fast_path].flatMap((each) => each?.waiting_ms ?? []);
    return {
      role: 'primary',
      instance,
      disk,
      epoch,
      replica,
      ...this.#release,
      qemu_connected: this.#client !== null,
      peer_connected: this.#link !== null,
      negotiated: this.#relay !== null,
      in_flight: this.#relay?.in_flight ?? 0,
      waiting_ms: waits.length === 0 ? null : Math.max(...waits),
      stalled:
        this.#watch.stalled ||
        this.#sync_watch.stalled ||
        (fast_path?.waiting_ms ?? 0) >= this.#spec.patience_ms,
      // Without the fast path, a new guest would gain nothing from sending its flushes.
      flush_socket: fast_path_problem === null ? flushSocketOf(this.socket) : null,
      fast_path: fast_path !== undefined,
      ...(this.#relay?.is_fast && { fast_path_ready: true }),
      unsynced: fast_path?.unsynced ?? this.#unsynced.ranges.length,
      ...(this.#read_failed && { read_failed: true }),
      compares: this.#compares,
      file: this.#path,
      bytes_sent: this.#bytes_sent + (this.#relay?.bytes_sent ?? 0),
      bytes_matched: this.#bytes_matched + (this.#relay?.matched_bytes ?? 0),
      answered_with_error: this.#answered_with_error,
      reason: this.#reason,
    };
  }

  /**
   * Applies a new secondary node, address or epoch (the counter that fences outdated primaries).
   * @throws CommandError, in which case nothing has changed
   */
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
    this.#sync_watch.patience_ms = spec.patience_ms;
    if (same) return;
    this.#sync_watch.idle('the disk was reconfigured');
    this.#watch.idle('the disk was reconfigured');
    this.#backoff.reset();
    this.#fast_path_from_ms = 0;
    this.#read_failed = false;
    this.#last_refusal = '';
    this.#restart('the disk was reconfigured');
  }

  /**
   * Resolves when the mode is in effect. If the previous mode was `release`, no further EIO can reach QEMU by
   * then.
   * @throws CommandError
   */
  async setMode(mode: Mode, epoch: number): Promise<void> {
    const before = this.#release.mode;
    this.#release = changeMode(this.#release, mode, epoch, this.#spec.epoch);
    const client = this.#client;
    if (mode !== before) {
      this.#guest_ended = false;
      if (mode === 'release') this.#watch.idle('mode release');
      this.#restart(`mode ${mode}`);
      this.#flushes.answer();
    }
    if (client?.dropped !== true) return;
    await within(
      this.#parts.env.after,
      closed(client.socket),
      gate_limits.close_timeout_ms,
      `mode ${mode} is set; closing QEMU's previous connection`,
    );
  }

  /**
   * Sets whether checksums are compared before a large write is sent, so that a resync skips data that the
   * secondary already has. The secondary's gate must offer that.
   */
  compare(on: boolean): void {
    this.#compares = on;
    if (on && this.#relay?.fast_path !== undefined) this.#restart('a resync begins');
  }

  /**
   * Sets the path of the local replica, which is read when writes that the secondary has not synced must be
   * sent again.
   */
  useFile(path: string): void {
    if (path === this.#path) return;
    this.#path = path;
    this.#relay?.closeFile();
  }

  /**
   * Stops serving the disk. The kernel then refuses QEMU's attempts to reconnect, so the guest waits and sees
   * no error.
   */
  async close(): Promise<void> {
    const down = new Promise((resolve) => this.#server.close(resolve));
    for (const socket of this.#waiting.splice(0)) socket.destroy();
    this.#removed = true;
    this.#client?.drop();
    this.#restart('the disk was removed');
    await Promise.all([down, this.#flushes.close()]);
    this.#unsynced.close();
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
   * Closes the connection to the secondary, and applies the current mode and peer. If QEMU's handshake has
   * not begun, its connection is kept. Otherwise it is closed without an error, and QEMU reconnects and
   * repeats its unanswered requests.
   * @param broke whether the connection to the secondary has failed
   */
  #restart(reason: string, broke = false): void {
    const relay = this.#relay;
    const drops_client = this.#client?.greeted === true && !this.#client.dropped;
    if (drops_client) this.#client?.drop();
    if (drops_client || broke) this.#reason = reason;
    this.#link_failed = broke;
    this.#search?.abort();
    this.#search = null;
    this.#link?.destroy();
    this.#link = null;
    this.#relay = null;
    relay?.stop();
    this.#bytes_sent += relay?.bytes_sent ?? 0;
    this.#bytes_matched += relay?.matched_bytes ?? 0;
    if (relay !== null) this.#emit('dropped', reason, relay.in_flight);
    this.#advance();
  }

  #drop(client: QemuClient, reason: string): void {
    if (client.dropped) return;
    client.drop();
    this.#reason = reason;
    this.#restart(reason);
  }

  /** Begins whatever QEMU's waiting connection and the unsynced ranges need in the current mode. */
  #advance(): void {
    if (this.#relay !== null) return;
    const { mode } = this.#release;
    const client = this.#ungreeted;
    const must_resend =
      this.#unsynced.ranges.length > 0 && mode !== 'release' && !this.#guest_ended && !this.#removed;
    if (must_resend) this.#sync_watch.asked();
    else this.#sync_watch.idle('no write needs to be synced');
    if (client !== null && mode === 'release')
      this.#greet(client, () =>
        client.answerErrors((count) => {
          this.#answered_with_error += count;
        }),
      );
    else if (client !== null) this.#watch.connected();
    if (mode === 'relay' && (client !== null || must_resend)) {
      if (this.#search === null) void this.#connect();
    } else if (this.#link === null) {
      this.#search?.abort();
      this.#search = null;
    }
  }

  /** QEMU's connection, if it waits for the handshake to begin. */
  get #ungreeted(): QemuClient | null {
    return this.#client === null || this.#client.dropped || this.#client.greeted ? null : this.#client;
  }

  async #connect(): Promise<void> {
    this.#search = new AbortController();
    const { signal } = this.#search;
    const found = await findReplica({
      spec: this.#spec,
      identity: this.#parts.identity,
      env: this.#parts.env,
      backoff: this.#backoff,
      pause_first: this.#link_failed,
      signal,
      onFailure: (error) => this.#onLinkFailure(error),
    });
    if (found === null) return;
    const link = found.socket;
    if (signal.aborted) return void link.destroy();
    this.#link = link;
    const fail = (reason: string): void => {
      if (!signal.aborted) this.#restart(reason, true);
    };
    link.on('error', (error) => fail(`link: ${error.message}`));
    link.on('close', () => fail('the peer closed the connection'));
    if (link.destroyed) return fail('the peer closed the connection');
    if (this.#unsynced.ranges.length > 0)
      await this.#resend(link).catch((error: Error) => fail(error.message));
    if (signal.aborted) return;
    const client = this.#ungreeted;
    if (client === null) this.#restart('the unsynced writes were sent again');
    else this.#greet(client, () => this.#startRelay(client, found));
  }

  async #resend(link: TLSSocket): Promise<void> {
    if (this.#path === null) throw new Error('the primary replica has not been named yet');
    // An earlier attempt may hang in a read, and each further one would take another thread.
    if (this.#resending || !takeThread()) throw new Error('the disks of the primary node are busy');
    this.#resending = true;
    try {
      await resend(this.#unsynced, this.#path, link, this.#clock, () => {
        this.#backoff.reset();
        this.#watch.progressed();
        this.#sync_watch.answered(this.#unsynced.ranges.length > 0);
        this.#flushes.answer();
      });
    } catch (error) {
      this.#read_failed ||= (error as NodeJS.ErrnoException).code === 'EIO';
      throw error;
    } finally {
      this.#resending = false;
      returnThread();
    }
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

  #startRelay(client: QemuClient, link: Link): void {
    let answers = 0;
    this.#last_refusal = '';
    this.#relay = new PrimaryRelay(client, link, {
      size_bytes: this.#spec.size_bytes,
      unsynced: this.#unsynced,
      flushes: this.#flushes,
      compares: () => this.#compares,
      path: () => this.#path,
      mayTryFastPath: () => this.#parts.env.now_ms() >= this.#fast_path_from_ms,
      onAsked: () => this.#watch.asked(),
      onAnswered: (more) => {
        this.#watch.answered(more);
        this.#backoff.reset();
        // The requests that the previous connection left have been answered. Its failure must not be reported
        // as the reason for a later stall.
        if (!more || ++answers > gate_limits.max_in_flight) this.#reason = '';
      },
      onFault: (reason, in_fast_path) => {
        if (in_fast_path) this.#fast_path_from_ms = this.#parts.env.now_ms() + gate_limits.fast_path_retry_ms;
        this.#restart(reason, true);
      },
    });
    this.#emit('connected', '');
  }

  #emit(type: Event['type'], reason: string, in_flight: number = this.#relay?.in_flight ?? 0): void {
    const { disk, epoch } = this.#spec;
    this.#parts.onEvent({ type, role: 'primary', disk, epoch, reason, in_flight });
  }
}
