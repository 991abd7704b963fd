/**
 * Converts elapsed time into ticks. A process that has hung for long gets only a limited number of ticks, and
 * not all that it missed. Its peers' messages are waiting in the sockets, and must be read before any peer is
 * considered unreachable. The clock also records the time of each recent tick, so that an age in ticks can be
 * converted into a time that is never too late.
 */
import type { Timing } from '../api.ts';

/** Timers count in whole milliseconds, and may fire this much before the clock reaches their deadline. */
const rounding_ms = 0.5;

export class TickClock {
  readonly #tick_ms: number;
  readonly #max_ticks: number;
  readonly #election_ms: number;
  #base_ms: number;
  #last_seen_ms: number;
  #count = 0;
  /** The times of the recent ticks, in a ring buffer. Initially, index 0 holds the start time. */
  readonly #moments: number[];

  constructor(timing: Timing, now_ms: number) {
    this.#tick_ms = timing.tick_ms;
    this.#election_ms = timing.election_ticks * timing.tick_ms;
    this.#max_ticks = Math.max(1, Math.floor(timing.election_ticks / 2));
    this.#base_ms = now_ms;
    this.#last_seen_ms = now_ms;
    this.#moments = new Array<number>(2 * timing.election_ticks).fill(0);
    this.#moments[0] = now_ms;
  }

  /**
   * Returns whether more than an election timeout has passed since the last {@link advance}. Another member
   * may be the leader by then.
   */
  stoodStill(now_ms: number): boolean {
    return now_ms - this.#last_seen_ms > this.#election_ms;
  }

  /** When the tick is due that comes `ticks` after the last one. */
  dueAt(ticks: number): number {
    return this.#base_ms + ticks * this.#tick_ms;
  }

  /**
   * Returns the number of ticks that are due, and records them as delivered.
   * @param planned_ticks how long the process intended to sleep. That time does not count as a stall.
   */
  advance(now_ms: number, planned_ticks = 0): number {
    const due = Math.max(0, Math.floor((now_ms - this.#base_ms + rounding_ms) / this.#tick_ms));
    const ticks = Math.min(due, Math.max(this.#max_ticks, planned_ticks));
    this.#base_ms = due > ticks ? now_ms : this.#base_ms + ticks * this.#tick_ms;
    this.#last_seen_ms = now_ms;
    for (let i = 0; i < ticks; i++) {
      this.#count += 1;
      this.#moments[this.#count % this.#moments.length] = now_ms;
    }
    return ticks;
  }

  /** Discards the time since the last tick, during which the Raft core was suspended on purpose. */
  skip(now_ms: number): void {
    this.#base_ms = now_ms;
    this.#last_seen_ms = now_ms;
  }

  /**
   * Returns the time of the tick that was `age_ticks` before the last one, or 0 if that is too long ago to be
   * known.
   */
  momentOf(age_ticks: number): number {
    if (age_ticks >= this.#moments.length || age_ticks > this.#count) return 0;
    return this.#moments[(this.#count - age_ticks) % this.#moments.length] ?? 0;
  }
}
