/**
 * A hardware watchdog for one boot of a simulated host: it counts true time, whatever stands still. With it
 * O7 for hosts: none is reset unless somebody asked for that, or its keeper or kernel was made faulty while
 * something was to be guarded.
 */
import type { WatchdogDevice, WatchdogFacts } from '../../../src/keeper/watchdog-device.ts';
import type { World } from '../world.ts';
import type { Kernel } from './kernel.ts';

export class SimWatchdog implements WatchdogDevice {
  readonly facts: WatchdogFacts;
  readonly #world: World;
  readonly #kernel: Kernel;
  readonly #reset: () => void;
  /** null: it is stopped. */
  #due_ms: number | null = null;
  #waits = false;
  #excused = false;

  constructor(world: World, kernel: Kernel, timeout_ms: number, reset: () => void) {
    this.facts = { identity: 'simulated', timeout_ms, time_only: '' };
    this.#world = world;
    this.#kernel = kernel;
    this.#reset = reset;
  }

  open(): void {
    this.pet();
  }

  pet(): void {
    this.#due_ms = this.#world.time.now_ms + this.facts.timeout_ms;
    this.#excused = false;
    if (!this.#waits) this.#wait(this.#due_ms);
  }

  stop(): void {
    this.#due_ms = null;
  }

  /** There is a reason why no further pet may come. The next one ends it. */
  excuse(): void {
    this.#excused = true;
  }

  /** One timer for many pets. */
  #wait(until_ms: number): void {
    const { time } = this.#world;
    this.#waits = true;
    time.after(until_ms - time.now_ms, () => {
      this.#waits = false;
      if (this.#due_ms === null || !this.#kernel.on) return;
      if (this.#due_ms > until_ms) this.#wait(this.#due_ms);
      else this.#runOut();
    });
  }

  #runOut(): void {
    const { host, guests } = this.#kernel;
    const undying = [...guests.values()].some(({ spec, dying }) => spec.protected && dying);
    if (!this.#excused && !undying)
      this.#world.fail(`O7: ${host} is reset although its keeper was well, or had nothing to guard`);
    this.#world.marks.hit('watchdog reset a host');
    this.#reset();
  }
}
