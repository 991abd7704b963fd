/**
 * Checks this host's health periodically and reports its faults (docs/reference/repair.md, "Degraded nodes").
 * A new fault is checked again soon, and is reported only if it is still present or keeps coming back.
 */
import type { HealthDriver, HealthProblem } from '../../../drivers/health/types.ts';
import type { Env } from '../../../runtime/env.ts';
import { startTask } from '../../../runtime/task.ts';

export interface HealthWatch {
  /**
   * Describes the confirmed faults, or returns '' if there are none. A fault keeps its text for as long as it
   * lasts.
   */
  ailing(): string;
  stop(): void;
}

export interface HealthWatchDeps {
  readonly env: Env;
  readonly driver: HealthDriver;
  name(): string;
  /** Returns the directories whose file systems this host depends on. */
  directories(): readonly string[];
  leaseMs(): number;
}

/**
 * The interval between checks, as a multiple of the duration of a node's lease. That is one minute with the
 * default lease.
 */
const check_interval_leases = 6;
const recheck_delay_leases = 1;
/** A fault that comes and goes is reported once this many checks have found it within half an hour. */
const recurring_sightings = 3;
const recurring_within_leases = 180;
const max_chars = 400;

export function createHealthWatch({ env, driver, ...deps }: HealthWatchDeps): HealthWatch {
  /** The faults that the last check found, by their source. */
  let found: ReadonlyMap<string, HealthProblem> = new Map();
  let confirmed: ReadonlyMap<string, HealthProblem> = new Map();
  let sightings: readonly { readonly source: string; readonly at_ms: number }[] = [];

  async function look(): Promise<number> {
    const before = found;
    const seen = await driver.look(deps.name(), deps.directories());
    found = new Map(seen.map((one) => [one.source, confirmed.get(one.source) ?? one]));
    const now_ms = env.now_ms();
    sightings = [
      ...sightings.filter(({ at_ms }) => now_ms - at_ms < recurring_within_leases * deps.leaseMs()),
      ...seen.map(({ source }) => ({ source, at_ms: now_ms })),
    ];
    const recurs = (source: string): boolean =>
      sightings.filter((one) => one.source === source).length >= recurring_sightings;
    confirmed = new Map([...found].filter(([source]) => before.has(source) || recurs(source)));
    const is_new = [...found.keys()].some((source) => !confirmed.has(source));
    return (is_new ? recheck_delay_leases : check_interval_leases) * deps.leaseMs();
  }

  const task = startTask(env, 'host-health', {
    first_ms: recheck_delay_leases * deps.leaseMs(),
    retry_ms: () => check_interval_leases * deps.leaseMs(),
    on_failure: ['error', 'the host health check failed'],
    run: look,
  });
  return {
    ailing: () =>
      [...confirmed.values()]
        .map(({ text }) => text)
        .join('; ')
        .slice(0, max_chars),
    stop: task.stop,
  };
}
