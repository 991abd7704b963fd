/**
 * Applies committed entries in order. It works in slices, so that a long backlog does not delay heartbeats.
 * Every index reaches the state machine exactly once. Entries that a restored snapshot already covers are
 * skipped.
 */
import { decodeConfiguration } from '../core/configuration.ts';
import { invariant } from '../invariant.ts';
import type { Configuration, Entry, StateMachine } from '../types.ts';

/**
 * The limits of one slice, which takes about one to a few milliseconds. The event loop runs between slices.
 */
export const apply_slice = { entries: 256, bytes: 32 * 1024 } as const;
/**
 * The limits that slow down applying on a learner. No commit waits for a learner, so it leaves more time to
 * its host's other work, such as renewing the lease that keeps high-availability guests running.
 */
const learner_pace = { bytes: 8 * 1024, slow_slice_ms: 100, longest_rest_ms: 1_000 } as const;

/**
 * Returns how long a learner pauses after a slice that took `slice_ms`. Only a host that lacks CPU time
 * pauses at all.
 */
export function learnerRestMs(slice_ms: number): number {
  return slice_ms < learner_pace.slow_slice_ms ? 0 : Math.min(slice_ms, learner_pace.longest_rest_ms);
}

export interface ApplyEvents {
  readonly applied: (entry: Entry, result: unknown) => void;
  readonly configuration: (index: number, configuration: Configuration) => void;
  /** The slice that ended at `index` is applied. */
  readonly sliceDone: (index: number, entries: number, bytes: number) => void;
}

export class ApplyQueue {
  readonly #machine: StateMachine;
  readonly #events: ApplyEvents;
  #queue: Entry[] = [];
  #index: number;
  #term: number;
  #paused = false;

  constructor(machine: StateMachine, events: ApplyEvents) {
    this.#machine = machine;
    this.#events = events;
    this.#index = machine.durable.index;
    this.#term = machine.durable.term;
  }

  /** The last index applied, and its term. */
  get index(): number {
    return this.#index;
  }

  get term(): number {
    return this.#term;
  }

  get waiting(): boolean {
    return this.#queue.length > 0 && !this.#paused;
  }

  push(entries: readonly Entry[]): void {
    for (const entry of entries) this.#queue.push(entry);
  }

  /** Stops applying entries while the state machine is being replaced by a snapshot. */
  pause(): void {
    this.#paused = true;
  }

  /**
   * Continues applying entries. If the state machine was restored to a later `index`, it continues after
   * that.
   */
  resume(index: number, term: number): void {
    this.#paused = false;
    if (index > this.#index) {
      this.#index = index;
      this.#term = term;
    }
  }

  /** Applies one slice. */
  step(is_learner = false): void {
    if (this.#paused) return;
    const slice = this.#takeSlice(is_learner ? learner_pace.bytes : apply_slice.bytes);
    const last = slice.at(-1);
    if (last === undefined) return;
    const fresh = slice.filter((entry) => entry.index > this.#index);
    const results = fresh.length === 0 ? [] : this.#machine.apply(fresh);
    invariant(
      results.length === fresh.length,
      () => `${fresh.length} entries applied, ${results.length} results`,
    );
    let bytes = 0;
    fresh.forEach((entry, i) => {
      invariant(entry.index === this.#index + 1, () => `entry ${entry.index} applied after ${this.#index}`);
      invariant(
        entry.term >= this.#term,
        () => `entry ${entry.index} of term ${entry.term} applied after ${this.#term}`,
      );
      this.#index = entry.index;
      this.#term = entry.term;
      bytes += entry.data.length;
      if (entry.kind === 'config') {
        const configuration = decodeConfiguration(entry.data);
        this.#machine.configuration(entry.index, configuration);
        this.#events.configuration(entry.index, configuration);
      }
      this.#events.applied(entry, results[i]);
    });
    this.#events.sliceDone(last.index, fresh.length, bytes);
  }

  /**
   * Removes the next slice from the queue. A configuration entry ends a slice, so that a saved snapshot of
   * the state machine never mixes two configurations.
   */
  #takeSlice(most_bytes: number): readonly Entry[] {
    let bytes = 0;
    let count = 0;
    for (const entry of this.#queue) {
      if (count > 0 && bytes + entry.data.length > most_bytes) break;
      bytes += entry.data.length;
      count += 1;
      if (count >= apply_slice.entries || entry.kind === 'config') break;
    }
    return this.#queue.splice(0, count);
  }
}
