/**
 * Oracle O7 (no needless harm) for clocks: the cluster never reports a host's clock rate as wrong by more
 * than it really differs from another host's. Each report in the leader's configuration is checked when it
 * appears, against the true clock rates during the measurement.
 */
import type { StateView } from '../../../src/config/api.ts';

/** The allowed measurement error, as a fraction. */
const tolerance = 0.002;
/**
 * The period that a report covers: the ten minutes over which the median is taken, plus time to commit it to
 * the Raft log.
 */
const measured_ms = 12 * 60_000;

interface ClockWorld {
  readonly hosts: readonly { readonly name: string; clockRatesSince(from_ms: number): readonly number[] }[];
  now_ms(): number;
  /** Called when the cluster has reported a wrong clock. */
  found(): void;
  fail(what: string): void;
}

export class ClockOracle {
  readonly #world: ClockWorld;
  readonly #reported = new Map<string, number>();

  constructor(world: ClockWorld) {
    this.#world = world;
  }

  look(state: StateView): void {
    for (const { name, ailing } of state.list('nodes')) {
      const off = ailing?.clock_off ?? 0;
      if (off === (this.#reported.get(name) ?? 0)) continue;
      this.#reported.set(name, off);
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
