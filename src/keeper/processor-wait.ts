/**
 * The node's agent is killed as hung if it sends no heartbeat to its supervisor in time. This extends that
 * timeout by the time that the agent has waited for a processor. Such an agent is not hung, and a replacement
 * would wait as well and add to the load.
 */

/** The heartbeat timeout is extended by at most this much. */
export const most_excused_ms = 60_000;
/** A smaller extension is not worth another check. */
const least_excused_ms = 100;

export class ProcessorWait {
  readonly #totalMs: () => number;
  #when_heard_ms = 0;
  /** How long the agent is known to have waited for a processor since its last message. */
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
