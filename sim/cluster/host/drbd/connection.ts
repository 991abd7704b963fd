/**
 * The connection between two DRBD devices, and the resync that runs over it. Each side detects a lost
 * connection independently.
 */
import type { Device, Surroundings } from './device.ts';
import { type Outcome, refused, shakeHands } from './handshake.ts';
import { all_blocks, setBase } from './volume.ts';

const max_partial_resync_ms = 1_500;
const max_full_resync_ms = 6_000;

export interface Resync {
  readonly source: Device;
  readonly target: Device;
  left_ms: number;
}

export class Connection {
  readonly #around: Surroundings;
  readonly #ends: readonly [Device, Device];
  resync: Resync | null = null;

  private constructor(around: Surroundings, a: Device, b: Device) {
    this.#around = around;
    this.#ends = [a, b];
  }

  /** Connects both devices, or leaves both standalone. */
  static attempt(around: Surroundings, a: Device, b: Device): void {
    const outcome = around.haveSameSecret(a, b) ? shakeHands(a, b) : refused('the secrets differ');
    if (outcome.kind === 'refused') {
      around.observer.refused(a, b, outcome.why);
      for (const end of [a, b]) end.disconnect();
      return;
    }
    const connection = new Connection(around, a, b);
    for (const end of [a, b]) end.connected(connection);
    connection.#begin(outcome);
    for (const end of [a, b]) end.thaw();
  }

  peerOf(device: Device): Device {
    return this.#ends[0] === device ? this.#ends[1] : this.#ends[0];
  }

  /** Whether packets get from one end to the other and back now. */
  get alive(): boolean {
    const [a, b] = this.#ends;
    return (
      this.#ends.every((end) => end.connection === this && end.runs) && this.#around.reaches(a.host, b.host)
    );
  }

  /** Each end learns the other's state, if packets get through. */
  exchange(): void {
    if (this.alive) for (const end of this.#ends) end.hear(this.peerOf(end));
  }

  resyncFully(target: Device): void {
    this.#begin({ kind: 'resync', source: this.peerOf(target), target, full: true });
  }

  #begin(outcome: Outcome<Device>): void {
    if (outcome.kind === 'resync') this.#beginResync(outcome.source, outcome.target, outcome.full);
    for (const end of this.#ends) if (end.data === 'consistent') end.data = 'up-to-date';
    this.exchange();
  }

  #beginResync(source: Device, target: Device, full: boolean): void {
    const { draws, observer, newId } = this.#around;
    observer.resyncs(source, target);
    const dirty = full ? all_blocks : source.volume.dirty | target.volume.dirty;
    for (const { volume } of this.#ends) volume.dirty = dirty;
    setBase(source.volume, newId());
    setBase(target.volume, 0);
    target.volume.current = source.volume.base;
    target.volume.consistent = false;
    target.data = 'inconsistent';
    const left_ms = draws.range(50, dirty === all_blocks ? max_full_resync_ms : max_partial_resync_ms);
    this.resync = { source, target, left_ms };
  }

  /** Advances the resync by `elapsed_ms`. */
  progress(elapsed_ms: number): void {
    const { resync } = this;
    if (resync === null || !this.alive) return;
    const { source, target } = resync;
    resync.left_ms -= elapsed_ms;
    if (!target.diskWorks() || resync.left_ms > 0) return;
    this.resync = null;
    source.volume.blocks.forEach((record, block) => {
      if (source.volume.dirty & (1 << block)) target.volume.blocks[block] = record;
    });
    setBase(source.volume, 0);
    const { current, history } = source.volume;
    Object.assign(target.volume, { current, history, base: 0, consistent: true });
    target.data = 'up-to-date';
    for (const end of this.#ends) end.resynced();
    this.exchange();
  }
}
