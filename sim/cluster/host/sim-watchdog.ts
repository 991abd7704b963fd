/**
 * A hardware watchdog for one boot of a simulated host. It counts true time, even while the host is frozen.
 * The keeper, the host's supervisor process, pets it.
 *
 * It also checks oracle O7 for hosts: a host is reset only on request, or if a fault hit its keeper or kernel
 * while it had HA-managed processes.
 */
import type { WatchdogDevice, WatchdogFacts } from '../../../src/keeper/watchdog-device.ts';
import type { World } from '../world.ts';
import type { Kernel } from './kernel.ts';

export class SimWatchdog implements WatchdogDevice {
  readonly facts: WatchdogFacts;
  readonly #world: World;
  readonly #kernel: Kernel;
  readonly #reset: () => void;
  /** The time of the reset, or null if the watchdog is stopped. */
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

  /**
   * Marks a reset as legitimate, because the keeper has a reason not to pet the watchdog. The next `pet`
   * clears the mark.
   */
  excuse(): void {
    this.#excused = true;
  }

  /** Uses a single timer that is extended when it fires, instead of a new timer for each `pet`. */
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
