/**
 * O7, no needless harm: nobody's clock is said to be off by more than it differs from another host's. Judged
 * when it is said, on the leader's configuration, by the rates that the clocks really have, or had while they
 * were measured.
 */
import type { StateView } from '../../../src/config/api.ts';

/** What measuring may add, as a fraction. */
const tolerance = 0.002;
/** The median of ten minutes, and a moment for the log. */
const measured_ms = 12 * 60_000;

interface ClockWorld {
  readonly hosts: readonly { readonly name: string; clockRatesSince(from_ms: number): readonly number[] }[];
  now_ms(): number;
  /** Somebody's clock was found to be off. */
  found(): void;
  fail(what: string): void;
}

export class ClockOracle {
  readonly #world: ClockWorld;
  readonly #said = new Map<string, number>();

  constructor(world: ClockWorld) {
    this.#world = world;
  }

  look(state: StateView): void {
    for (const { name, ailing } of state.list('nodes')) {
      const off = ailing?.clock_off ?? 0;
      if (off === (this.#said.get(name) ?? 0)) continue;
      this.#said.set(name, off);
      if (off !== 0) this.#judge(name, off);
    }
  }

  #judge(name: string, off: number): void {
    const { hosts } = this.#world;
    const from_ms = this.#world.now_ms() - measured_ms;
    const own = hosts.find((host) => host.name === name)?.clockRatesSince(from_ms) ?? [1];
    const differences = hosts
      .flatMap((host) => host.clockRatesSince(from_ms))
      .flatMap((other) => own.map((rate) => (rate - other) * Math.sign(off)));
    this.#world.found();
    if (Math.max(...differences) < Math.abs(off) - tolerance)
      this.#world.fail(`O7: the clock of ${name} is said to be off by ${off}, and is as good as the others`);
  }
}
