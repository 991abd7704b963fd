/** Runs a queue of test files on two cores. */
import type { NeedName } from '../../test/plan.ts';
import type { Choice } from './choose.ts';

export interface Machine {
  /** Whether the file should still run. It is asked again after every wait. */
  mayStart(choice: Choice): boolean;
  install(needs: readonly NeedName[]): void;
  run(choice: Choice): Promise<void>;
}

/** Runs two files at a time, or one that must be alone. */
export async function runQueue(queue: readonly Choice[], machine: Machine): Promise<void> {
  const running = new Map<Choice, Promise<void>>();
  const installed = new Set<NeedName>();
  for (const [index, choice] of queue.entries()) {
    // An installation may replace programs and libraries, so no test runs during it. That leaves a core idle,
    // so files that run for the same reason share one, except for the oldest, of which only a few will run.
    const served =
      choice.why === 'oldest' ? [choice] : queue.slice(index).filter(({ why }) => why === choice.why);
    const missing = [...new Set(served.flatMap(({ file }) => file.needs ?? []))].filter(
      (need) => !installed.has(need),
    );
    const hasRoom = (): boolean =>
      running.size === 0 ||
      (running.size === 1 &&
        missing.length === 0 &&
        ![choice, ...running.keys()].some(({ file }) => file.alone));
    while (machine.mayStart(choice) && !hasRoom()) await Promise.race(running.values());
    if (!machine.mayStart(choice)) continue;
    if (missing.length > 0) machine.install(missing);
    for (const need of missing) installed.add(need);
    if (!machine.mayStart(choice)) continue;
    running.set(
      choice,
      machine.run(choice).finally(() => running.delete(choice)),
    );
  }
  await Promise.all(running.values());
}
