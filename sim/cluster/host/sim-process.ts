/**
 * A process on a simulated host. Its timers run on the host's clock. Timers and incoming events are delayed
 * while the process is frozen. After `end`, none of its callbacks runs again.
 */
import type { VirtualTime } from '../virtual-time.ts';

/** A host's boot-time clock. It restarts at each boot, and runs at its own rate. */
export interface HostClock {
  /** Milliseconds of this clock in one millisecond of true time. */
  readonly rate: number;
  now_ms(): number;
}

export class SimProcess {
  readonly name: string;
  readonly #time: VirtualTime;
  readonly #clock: HostClock;
  /** The number of active freezes. The process and its whole host can be frozen at the same time. */
  #stops = 0;
  #ended = false;
  #held: (() => void)[] = [];
  /** The pending timers. A timer's `fn` becomes null when it fires or is canceled. */
  readonly #timers = new Set<{ fn: (() => void) | null }>();

  constructor(name: string, time: VirtualTime, clock: HostClock) {
    this.name = name;
    this.#time = time;
    this.#clock = clock;
  }

  get ended(): boolean {
    return this.#ended;
  }

  get frozen(): boolean {
    return this.#stops > 0;
  }

  now_ms(): number {
    return this.#clock.now_ms();
  }

  /** Sets a timer for `delay_ms` on the host's clock. Returns a function that cancels it. */
  after(delay_ms: number, fn: () => void): () => void {
    const timer: { fn: (() => void) | null } = { fn };
    this.#timers.add(timer);
    const due = () => {
      const call = timer.fn;
      timer.fn = null;
      this.#timers.delete(timer);
      call?.();
    };
    const cancel = this.#time.after(delay_ms / this.#clock.rate, () => this.deliver(due));
    return () => {
      timer.fn = null;
      this.#timers.delete(timer);
      cancel();
    };
  }

  /**
   * Simulates a call to the outside world: runs `act` after `delay_ms` and resolves with its result. It never
   * settles if the process ends first.
   */
  answer<T>(delay_ms: number, act: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.after(delay_ms, () => {
        try {
          resolve(act());
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  sleep(delay_ms: number): Promise<void> {
    return this.answer(delay_ms, () => undefined);
  }

  /** Runs `fn` now, or after the thaw if the process is frozen. It is dropped if the process has ended. */
  deliver(fn: () => void): void {
    if (this.#ended) return;
    if (this.#stops > 0) this.#held.push(fn);
    else fn();
  }

  freeze(): void {
    this.#stops += 1;
  }

  thaw(): void {
    if (this.#stops === 0) throw new Error(`${this.name} is thawed, and did not stand still`);
    this.#stops -= 1;
    if (this.#stops > 0 || this.#ended) return;
    for (const fn of this.#held.splice(0)) this.deliver(fn);
  }

  end(): void {
    this.#ended = true;
    this.#held = [];
    // Drop the callbacks, because they reference the whole agent. A run with many restarts would otherwise
    // keep every old agent in memory.
    for (const timer of this.#timers) timer.fn = null;
    this.#timers.clear();
  }
}
