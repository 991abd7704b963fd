/**
 * Checks this host's health periodically and reports its faults (docs/reference/repair.md, "Degraded nodes").
 * A new fault is checked again soon, and is reported only if it is still present.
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

/** The interval between checks, in lease lengths. That is one minute with the default lease. */
const looks_every = 6;
const looks_again_after = 1;
const most_chars = 400;

export function createHealthWatch({ env, driver, ...deps }: HealthWatchDeps): HealthWatch {
  /** The faults that the last check found, by their source. */
  let found: ReadonlyMap<string, HealthProblem> = new Map();
  let told: ReadonlyMap<string, HealthProblem> = new Map();

  async function look(): Promise<number> {
    const before = found;
    const seen = await driver.look(deps.name(), deps.directories());
    found = new Map(seen.map((one) => [one.source, told.get(one.source) ?? one]));
    told = new Map([...found].filter(([source]) => before.has(source)));
    const is_new = [...found.keys()].some((source) => !told.has(source));
    return (is_new ? looks_again_after : looks_every) * deps.leaseMs();
  }

  const task = startTask(env, 'host-health', {
    first_ms: looks_again_after * deps.leaseMs(),
    retry_ms: () => looks_every * deps.leaseMs(),
    on_failure: ['error', 'the host health check failed'],
    run: look,
  });
  return {
    ailing: () =>
      [...told.values()]
        .map(({ text }) => text)
        .join('; ')
        .slice(0, most_chars),
    stop: task.stop,
  };
}
