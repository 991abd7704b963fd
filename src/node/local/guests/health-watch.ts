/**
 * Has this host look at itself now and then, and says what is wrong with it (docs/reference/repair.md, "Degraded nodes"). What was found once is
 * looked at again soon, and told only when it is still there.
 */
import type { HealthDriver, HealthProblem } from '../../../drivers/health/types.ts';
import type { Env } from '../../../runtime/env.ts';

export interface HealthWatch {
  /** In words; '' for nothing. The same words as long as it is the same. */
  ailing(): string;
  stop(): void;
}

export interface HealthWatchDeps {
  readonly env: Env;
  readonly driver: HealthDriver;
  name(): string;
  /** Whose file systems this host needs. */
  directories(): readonly string[];
  leaseMs(): number;
}

/** In leases: once a minute with the default one. */
const looks_every = 6;
const looks_again_after = 1;
const most_chars = 400;

export function createHealthWatch({ env, driver, ...deps }: HealthWatchDeps): HealthWatch {
  let stopped = false;
  let cancel: () => void = () => undefined;
  /** Found by the last look, by source. */
  let found: ReadonlyMap<string, HealthProblem> = new Map();
  let told: ReadonlyMap<string, HealthProblem> = new Map();

  async function look(): Promise<void> {
    const before = found;
    const seen = await driver.look(deps.name(), deps.directories());
    found = new Map(seen.map((one) => [one.source, told.get(one.source) ?? one]));
    told = new Map([...found].filter(([source]) => before.has(source)));
    const is_new = [...found.keys()].some((source) => !told.has(source));
    schedule((is_new ? looks_again_after : looks_every) * deps.leaseMs());
  }

  function schedule(delay_ms: number): void {
    if (stopped) return;
    cancel = env.after(delay_ms, () => {
      look().catch((error: Error) => {
        env.log('error', 'the host health check failed', { error: error.message });
        schedule(looks_every * deps.leaseMs());
      });
    });
  }

  schedule(looks_again_after * deps.leaseMs());
  return {
    ailing: () =>
      [...told.values()]
        .map(({ text }) => text)
        .join('; ')
        .slice(0, most_chars),
    stop() {
      stopped = true;
      cancel();
    },
  };
}
