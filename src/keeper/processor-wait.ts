/** An agent that waits for a processor is not hung. A new one would wait as well, and add to the load. */

/** Waiting does not count as silence, up to this limit. */
export const most_excused_ms = 60_000;
/** Less than this is not worth another check. */
const least_excused_ms = 100;

export class ProcessorWait {
  readonly #totalMs: () => number;
  #when_heard_ms = 0;
  /** How much of its present silence the agent is known to have waited. */
  excused_ms = 0;

  /** @param totalMs how long the agent has waited for a processor since it started */
  constructor(totalMs: () => number) {
    this.#totalMs = totalMs;
  }

  heard(): void {
    this.#when_heard_ms = this.#totalMs();
    this.excused_ms = 0;
  }

  /** Call it when the agent is overdue. Returns whether it gets more time. */
  extend(): boolean {
    const waited_ms = Math.min(this.#totalMs() - this.#when_heard_ms, most_excused_ms);
    if (waited_ms < this.excused_ms + least_excused_ms) return false;
    this.excused_ms = waited_ms;
    return true;
  }
}
