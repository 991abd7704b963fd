/**
 * Limits how many connections a host sets up at a time, because hundreds of handshakes at once would stall
 * its event loop. A dial that hangs gives up its slot early, so that dead hosts do not hold up the others for
 * a whole timeout.
 */
import type { MeshEnv } from './carrier.ts';
import { mesh_limits } from './limits.ts';

/** Starts a dial, and calls `done` when it has ended or turns out to be unnecessary. */
export type Dial = (done: () => void) => void;

export class DialQueue {
  readonly #env: MeshEnv;
  /**
   * The dials that wait for a slot. The link to a peer always passes the same function, so it has at most one
   * entry.
   */
  readonly #waiting = new Set<Dial>();
  #running = 0;
  #starting = false;

  constructor(env: MeshEnv) {
    this.#env = env;
  }

  add(dial: Dial): void {
    this.#waiting.add(dial);
    this.#startNext();
  }

  #startNext(): void {
    // This guards against recursion, because a dial may call `done` before it returns.
    if (this.#starting) return;
    this.#starting = true;
    for (const dial of this.#waiting) {
      if (this.#running >= mesh_limits.max_dials) break;
      this.#waiting.delete(dial);
      this.#running += 1;
      let holds_slot = true;
      const done = (): void => {
        if (!holds_slot) return;
        holds_slot = false;
        cancel();
        this.#running -= 1;
        this.#startNext();
      };
      const cancel = this.#env.after(mesh_limits.young_dial_ms, done);
      dial(done);
    }
    this.#starting = false;
  }
}
