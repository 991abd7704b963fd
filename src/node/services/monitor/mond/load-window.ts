/** The CPU load of the host and of each guest, averaged over the last ten minutes. Pure. */
import type { Sample } from '../sampler.ts';

const window_ms = 600_000;
/** A tolerance, because samples are not exactly one interval apart. */
const slack_ms = 2_000;

interface Reading {
  readonly at_ms: number;
  readonly busy_s: readonly number[];
  readonly guests: ReadonlyMap<string, { readonly run: number; readonly cpu_s: number }>;
}

export class LoadWindow {
  /** The readings of the last ten minutes, oldest first. */
  readonly #readings: Reading[] = [];

  /** Ignores a sample that comes less than `interval_ms` after the last one that was kept. */
  add({ at_ms, host, guests }: Pick<Sample, 'at_ms' | 'host' | 'guests'>, interval_ms: number): void {
    const readings = this.#readings;
    const last = readings.at(-1);
    if (last && at_ms - last.at_ms < Math.max(1, interval_ms - slack_ms)) return;
    // Readings from before a CPU went online or offline cannot be compared with later ones.
    if (last?.busy_s.length !== host.busy_s.length) readings.length = 0;
    const times = new Map([...guests].map(([uuid, { run, cpu_s }]) => [uuid, { run, cpu_s }]));
    readings.push({ at_ms, busy_s: host.busy_s, guests: times });
    while (readings.length > 2 && at_ms - readings[0]!.at_ms > window_ms + slack_ms) readings.shift();
  }

  /** The load of each CPU; 1 means always busy. Null until there are two readings. */
  cpus(): readonly number[] | null {
    const [first, last] = [this.#readings[0], this.#readings.at(-1)];
    if (!first || !last || first === last) return null;
    const seconds = (last.at_ms - first.at_ms) / 1000;
    return last.busy_s.map((busy_s, cpu) => Math.max(0, busy_s - first.busy_s[cpu]!) / seconds);
  }

  /** The number of CPUs that a guest has kept busy. Null until there are two readings of its process. */
  guest(uuid: string): number | null {
    const last = this.#readings.at(-1);
    const now = last?.guests.get(uuid);
    const first = now && this.#readings.find(({ guests }) => guests.get(uuid)?.run === now.run);
    if (!last || !now || !first || first === last) return null;
    return (now.cpu_s - first.guests.get(uuid)!.cpu_s) / ((last.at_ms - first.at_ms) / 1000);
  }
}
