/**
 * Compacts the Raft log. It periodically saves the state machine's state to disk (its "image"), and then
 * discards the entries that the image covers. It tracks which configuration was in effect at which index, so
 * that a compaction always records the right one.
 */
import { invariant } from '../invariant.ts';
import type { Configuration, LogStore, SnapshotMeta, StateMachine } from '../types.ts';

export interface CompactorLimits {
  /** A compaction is due after this many applied entries, or after `every_bytes` bytes of them. */
  readonly every_entries: number;
  readonly every_bytes: number;
  /**
   * The number of entries that are kept although the image covers them, so that a member that lags a little
   * needs no snapshot.
   */
  readonly keep_entries: number;
  /**
   * The number of entries alone does not start a compaction sooner than this after the last one. Default 0.
   */
  readonly min_interval_ms?: number;
}

export const compactor_limits: CompactorLimits = {
  every_entries: 2000,
  every_bytes: 4 * 1024 * 1024,
  keep_entries: 500,
};
/**
 * While the disk is full, a compaction is due after this many entries. That is often, but not continuously.
 */
const pressing_entries = 50;
/** However long a snapshot takes to send, no more entries than this are kept for its receiver. */
const max_keep_entries = 50_000;

export class Compactor {
  readonly #machine: StateMachine;
  readonly #log: LogStore;
  readonly #limits: CompactorLimits;
  #history: { readonly index: number; readonly configuration: Configuration }[];
  #entries = 0;
  #bytes = 0;
  #started_ms = Number.NEGATIVE_INFINITY;
  #running: Promise<void> | null = null;

  constructor(machine: StateMachine, log: LogStore, limits: CompactorLimits, start: SnapshotMeta) {
    this.#machine = machine;
    this.#log = log;
    this.#limits = limits;
    this.#history = [start];
  }

  configurationChanged(index: number, configuration: Configuration): void {
    this.#history.push({ index, configuration });
  }

  /** `meta` with the configuration that was in effect at its index. */
  withConfiguration(meta: SnapshotMeta): SnapshotMeta {
    const at = this.#history.findLast((change) => change.index <= meta.index);
    invariant(at !== undefined, () => `the configuration at ${meta.index} is not known`);
    return { ...meta, configuration: at.configuration };
  }

  /** Call it after the state machine and the log were replaced by a snapshot. */
  restored(meta: SnapshotMeta): void {
    this.#history = [meta];
    this.#entries = 0;
    this.#bytes = 0;
  }

  applied(entries: number, bytes: number): void {
    this.#entries += entries;
    this.#bytes += bytes;
  }

  isDue(pressure: boolean, now_ms = 0): boolean {
    if (this.#running !== null) return false;
    const { every_entries, every_bytes, min_interval_ms = 0 } = this.#limits;
    return (
      (this.#entries >= every_entries && now_ms - this.#started_ms >= min_interval_ms) ||
      this.#bytes >= every_bytes ||
      (pressure && this.#entries >= pressing_entries)
    );
  }

  /**
   * Runs a compaction. Resolves with the position of the durable image, and the number of covered entries
   * that were kept.
   * @param needed_from the entries after this index are still needed, and are kept if the limits allow it
   */
  run(needed_from: number, pressure: boolean, now_ms = 0): Promise<{ meta: SnapshotMeta; keep: number }> {
    this.#started_ms = now_ms;
    this.#entries = 0;
    this.#bytes = 0;
    const run = async () => {
      const meta = this.withConfiguration(await this.#machine.flush());
      const wanted = Math.min(
        Math.max(this.#limits.keep_entries, meta.index - needed_from),
        max_keep_entries,
      );
      const keep = pressure ? 0 : wanted;
      await this.#log.compact(meta, keep);
      this.#forget(meta.index);
      return { meta, keep };
    };
    const result = run();
    const settled = () => {
      this.#running = null;
    };
    this.#running = result.then(settled, settled);
    return result;
  }

  /** Resolves when no compaction is running. */
  async idle(): Promise<void> {
    await this.#running;
  }

  #forget(index: number): void {
    const at = this.#history.findLastIndex((change) => change.index <= index);
    if (at > 0) this.#history.splice(0, at);
  }
}
