/** A clock for tests of the mesh, which moves only when the test says so. */
import type { MeshEnv } from '../carrier.ts';

/**
 * Runs timers in the order of their due times, and then of their creation. All promises settle between two
 * timers.
 */
export class VirtualTime {
  now_ms = 1000;
  #timers: { at: number; order: number; fn: () => void }[] = [];
  #order = 0;
  #seed = 1;

  readonly env: MeshEnv = {
    now_ms: () => this.now_ms,
    after: (delay_ms, fn) => {
      const timer = { at: this.now_ms + delay_ms, order: this.#order++, fn };
      this.#timers.push(timer);
      return () => {
        this.#timers = this.#timers.filter((one) => one !== timer);
      };
    },
    random: () => {
      this.#seed = (this.#seed * 48271) % 2147483647;
      return this.#seed / 2147483647;
    },
    log: () => undefined,
  };

  async run(duration_ms: number): Promise<void> {
    const end_ms = this.now_ms + duration_ms;
    for (;;) {
      // setImmediate comes after every promise reaction.
      await new Promise((resolve) => setImmediate(resolve));
      this.#timers.sort((a, b) => a.at - b.at || a.order - b.order);
      const next = this.#timers[0];
      if (next === undefined || next.at > end_ms) break;
      this.#timers.shift();
      this.now_ms = Math.max(this.now_ms, next.at);
      next.fn();
    }
    this.now_ms = end_ms;
  }

  /** Advances the clock without running timers, as when the process or its host is paused. */
  freeze(duration_ms: number): void {
    this.now_ms += duration_ms;
  }
}
