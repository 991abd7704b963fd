/**
 * One mirrored disk on its secondary node. It is part of the disk gate, the process on each node that
 * replicates writes. It decides which primary may write to the replica's local NBD server (the export). It
 * fences outdated primaries by their epoch, a counter that rises when the disk's replicas change. The node's
 * agent configures it, and runs the export as a separate process.
 *
 * Only one connection at a time reaches the export. A new one is admitted only when no request of the
 * previous one can reach the disk any more, so an old write never overwrites a newer one.
 */
import type { TLSSocket } from 'node:tls';
import type { Env } from '../runtime/env.ts';
import { within } from '../runtime/within.ts';
import { CommandError, type Event, type ReplicaSpec } from './control-protocol.ts';
import { ExportSession, type OpenExport, openExport } from './export-session.ts';
import { fast_path_problem } from './fast-path.ts';
import { gate_limits } from './limits.ts';
import { acceptance, preambleOf, preambleRefusal, type Refusal, refusalAnswer } from './preamble.ts';
import { sendObject } from './sockets.ts';

export interface ReplicaParts {
  readonly env: Pick<Env, 'after'>;
  onEvent(event: Event): void;
}

export class ReplicaDisk {
  readonly #parts: ReplicaParts;
  #spec: ReplicaSpec;
  #closed_epoch: number;
  #session: ExportSession | null = null;
  /**
   * The export closed its connection with unanswered requests, which it may still execute. No primary is
   * admitted until the export is replaced.
   */
  #unsettled = false;
  /**
   * The agent has confirmed that reads from this export return what is on stable storage. A resync may then
   * compare checksums, and skip the blocks that match.
   */
  #compares = false;
  /**
   * This export has reported an error. Its cache may return data that it could not write, so checksums must
   * not be compared. The gate no longer writes to its file directly.
   */
  #failed = false;
  /** The file behind this export, if the agent has named it. */
  #path: string | null = null;
  /**
   * A write that the gate made directly to the file has failed. The agent may have synced the file for the
   * next export before that failure, so that export's checksums must not be compared either.
   */
  #write_failed = false;
  /** `#write_failed` was set when this export replaced the previous one. */
  #follows_failure = false;
  /**
   * This counter rises when the configuration changes, the current epoch is fenced, an admission begins or
   * the gate stops. An admission in progress is then refused.
   */
  #generation = 0;
  #bytes_received = 0;
  #reason = '';

  constructor(spec: ReplicaSpec, parts: ReplicaParts) {
    this.#parts = parts;
    this.#spec = spec;
    this.#closed_epoch = checkUnfenced(spec, spec.closed_epoch);
  }

  get peer_fingerprint(): string {
    return this.#spec.peer_fingerprint;
  }

  status() {
    const { instance, disk, epoch, replica } = this.#spec;
    return {
      role: 'replica',
      instance,
      disk,
      epoch,
      replica,
      closed_epoch: this.#closed_epoch,
      peer_connected: this.#session?.alive ?? false,
      in_flight: this.#session?.in_flight ?? 0,
      unsettled: this.#unsettled,
      compares: this.#offersChecksums,
      file: this.#path,
      bytes_received: this.#bytes_received + (this.#session?.bytes_received ?? 0),
      reason: this.#reason,
    };
  }

  /** Applies a new epoch, primary or export. @throws CommandError, in which case nothing has changed */
  update(spec: ReplicaSpec): void {
    if (spec.epoch < this.#spec.epoch)
      throw new CommandError(`epoch is ${spec.epoch}, expected at least ${this.#spec.epoch}`);
    this.#closed_epoch = checkUnfenced(spec, Math.max(this.#closed_epoch, spec.closed_epoch));
    const said = (of: ReplicaSpec) => JSON.stringify([preambleOf(of), of.peer_fingerprint]);
    const same_export =
      spec.export.socket === this.#spec.export.socket && spec.export.name === this.#spec.export.name;
    const same = said(spec) === said(this.#spec) && same_export;
    this.#spec = spec;
    if (same) return;
    this.#generation += 1;
    if (same_export) void this.#session?.cut('the disk was reconfigured');
    else this.#forgetExport('the export was replaced');
  }

  /** Sets whether future connections may request checksums. The setting ends when the export is replaced. */
  compare(on: boolean): void {
    this.#compares = on;
  }

  /** Lets the gate write to the export's file itself, until another export is named. */
  useFile(path: string): void {
    this.#path = path;
    if (!this.#failed) this.#session?.useFile(path);
  }

  get #offersChecksums(): boolean {
    return this.#compares && !this.#failed && !this.#follows_failure;
  }

  /**
   * Returns why a connection with this preamble (the primary's first message, which names the disk and epoch)
   * is refused, or null if it may be admitted.
   */
  refusal(preamble: Readonly<Record<string, unknown>>): Refusal | null {
    const { epoch } = this.#spec;
    const refusal = preambleRefusal(preamble, this.#spec);
    if (refusal !== null) return refusal;
    if (epoch <= this.#closed_epoch)
      return { code: 'door-closed', reason: `the replica is fenced up to epoch ${this.#closed_epoch}` };
    return this.#unsettled
      ? {
          code: 'export',
          reason:
            'the export closed the connection with requests unanswered, and no new export is configured',
        }
      : null;
  }

  /** Admits a connection whose preamble was accepted, after closing the previous one. It never rejects. */
  async admit(link: TLSSocket): Promise<void> {
    this.#generation += 1;
    const generation = this.#generation;
    const spec = this.#spec;
    try {
      await this.#settle('the primary reconnected');
      if (this.#generation !== generation)
        return this.refuse(link, { code: 'busy', reason: 'the replica changed during the handshake' });
      const opened = await openExport(spec.export);
      if (this.#generation !== generation || link.destroyed) {
        opened.socket.destroy();
        return this.refuse(link, { code: 'busy', reason: 'the replica changed during the handshake' });
      }
      if (opened.size_bytes !== spec.size_bytes) {
        opened.socket.destroy();
        const reason = `size_bytes is ${opened.size_bytes}, expected ${spec.size_bytes}`;
        return this.refuse(link, { code: 'export', reason });
      }
      this.#begin(spec, link, opened);
    } catch (error) {
      this.refuse(link, { code: 'export', reason: (error as Error).message });
    }
  }

  refuse(link: TLSSocket, refusal: Refusal): void {
    this.#reason = `${refusal.code}: ${refusal.reason}`;
    this.#emit('refused', this.#reason, 0);
    sendObject(link, refusalAnswer(refusal));
    link.destroySoon();
  }

  /**
   * Refuses all connections with this epoch or a lower one from now on. It resolves when none of their
   * requests can reach the disk any more. If that is not proven in time, it rejects, but the epoch stays
   * fenced, and another call waits again.
   */
  async fence(epoch: number, export_gone: boolean): Promise<void> {
    this.#closed_epoch = Math.max(this.#closed_epoch, epoch);
    if (this.#spec.epoch <= epoch) this.#generation += 1;
    if (export_gone) this.#forgetExport('the export is gone');
    const session = this.#session;
    if (session === null || session.epoch <= epoch) await this.#settle('the replica was fenced');
  }

  /** Closes the connection without waiting for the export, because the gate's process is ending. */
  abandon(): void {
    this.#generation += 1;
    this.#forgetExport('the gate is stopping');
  }

  get isFenced(): boolean {
    return this.#spec.epoch <= this.#closed_epoch && this.#session === null && !this.#unsettled;
  }

  #begin(spec: ReplicaSpec, link: TLSSocket, opened: OpenExport): void {
    const fast_path = fast_path_problem === null && this.#path !== null && !this.#failed;
    sendObject(link, acceptance(opened.size_bytes, this.#offersChecksums, fast_path));
    const session = new ExportSession(spec.epoch, link, opened, (reason, in_flight) => {
      this.#reason = reason;
      this.#emit('dropped', reason, in_flight);
      void session.cut(reason).then((settled) => {
        this.#bytes_received += session.bytes_received;
        if (this.#session !== session) return;
        this.#session = null;
        this.#unsettled = !settled;
        this.#failed ||= session.failed;
        this.#write_failed ||= session.write_failed;
      });
    });
    this.#session = session;
    if (this.#path !== null) this.useFile(this.#path);
    if (this.#path !== null && this.#offersChecksums) session.skipHoles(this.#path);
    this.#emit('connected', '', 0);
  }

  /** Rejects unless everything that reached the export was answered in time. */
  async #settle(reason: string): Promise<void> {
    const session = this.#session;
    if (session !== null) {
      const what = `the export's answer to ${session.in_flight} requests`;
      await within(this.#parts.env.after, session.cut(reason), gate_limits.settle_timeout_ms, what);
    }
    if (this.#unsettled)
      throw new CommandError(
        'the export closed the connection with requests unanswered: kill its process, then repeat with export_gone',
      );
  }

  #forgetExport(reason: string): void {
    this.#session?.abandon(reason);
    this.#unsettled = false;
    this.#compares = false;
    this.#path = null;
    this.#failed = false;
    this.#follows_failure = this.#write_failed;
    this.#write_failed = false;
  }

  #emit(type: Event['type'], reason: string, in_flight: number): void {
    const { disk, epoch } = this.#spec;
    this.#parts.onEvent({ type, role: 'replica', disk, epoch, reason, in_flight });
  }
}

function checkUnfenced(spec: ReplicaSpec, closed_epoch: number): number {
  if (spec.epoch <= closed_epoch)
    throw new CommandError(`epoch is ${spec.epoch}, expected more than ${closed_epoch}, which is fenced`);
  return closed_epoch;
}
