/**
 * Runs a queue of test files on two cores, and skips the optional files that do not fit into the time budget.
 */
import type { NeedName } from '../../test/plan.ts';
import { type Choice, setupSeconds } from './choose.ts';
import type { Overlap } from './overlap.ts';

const reserve_s = 3 * 60;
const rounding_error = 1e-9;

export interface Machine {
  /** Seconds since the run of CI began. */
  now(): number;
  install(needs: readonly NeedName[]): void;
  start(choice: Choice): void;
  /** Waits until one of the started files has ended. */
  nextEnded(): Promise<Choice>;
}

/**
 * An optional file starts only if it would end within the budget at the speed that the machine has shown so
 * far, with a reserve of three minutes or half of its own time. Resolves to the choices that were left out.
 */
export async function runQueue(
  queue: readonly Choice[],
  machine: Machine,
  budget_s: number,
  { capacity, weightOf, overtakes, installs_first }: Overlap,
): Promise<readonly Choice[]> {
  const began = new Map<Choice, number>();
  const installed = new Set<NeedName>();
  const left_out: Choice[] = [];
  const weights = new Map(queue.map((choice) => [choice, weightOf(choice.file)]));
  let planned_s = 0;
  let taken_s = 0;

  async function awaitOne(): Promise<void> {
    const choice = await machine.nextEnded();
    planned_s += choice.file.seconds;
    taken_s += machine.now() - began.get(choice)!;
    began.delete(choice);
  }

  function missingFor(choices: readonly Choice[]): readonly NeedName[] {
    return [...new Set(choices.flatMap(({ file }) => file.needs ?? []))].filter(
      (need) => !installed.has(need),
    );
  }

  function installFor(choices: readonly Choice[]): void {
    const missing = missingFor(choices);
    if (missing.length > 0) machine.install(missing);
    for (const need of missing) installed.add(need);
  }

  function hasTime(choice: Choice): boolean {
    if (choice.part === 'fixed' || choice.part === 'named') return true;
    const slowness = taken_s > planned_s ? taken_s / planned_s : 1;
    const expected_s = slowness * (setupSeconds(missingFor([choice])) + choice.file.seconds);
    return machine.now() + expected_s + Math.max(reserve_s, expected_s / 2) <= budget_s;
  }

  function hasCapacity(choice: Choice): boolean {
    if (began.size === 0) return true;
    // An installation may replace programs and libraries, so no test runs during it.
    if (missingFor([choice]).length > 0) return false;
    const total = [...began.keys(), choice].reduce((sum, each) => sum + weights.get(each)!, 0);
    return total <= capacity + rounding_error;
  }

  if (installs_first) installFor(queue.filter(hasTime));
  let waiting = queue;
  while (waiting.length > 0) {
    const candidates = overtakes
      ? waiting.filter(({ part }) => part === waiting[0]!.part)
      : waiting.slice(0, 1);
    const next = candidates.find((choice) => !hasTime(choice) || hasCapacity(choice));
    if (next === undefined) {
      await awaitOne();
      continue;
    }
    waiting = waiting.filter((choice) => choice !== next);
    if (!hasTime(next)) {
      left_out.push(next);
      continue;
    }
    installFor([next]);
    began.set(next, machine.now());
    machine.start(next);
  }
  while (began.size > 0) await awaitOne();
  return left_out;
}

/** A simulated machine that runs nothing. Everything takes its planned time, multiplied by `slowness`. */
export function imaginedMachine(
  start_s: number,
  slowness: number,
  onStart: (choice: Choice, at_s: number) => void,
): Machine {
  let now = start_s;
  const running: { readonly choice: Choice; readonly ends: number }[] = [];
  return {
    now: () => now,
    install(needs) {
      now += slowness * setupSeconds(needs);
    },
    start(choice) {
      onStart(choice, now);
      running.push({ choice, ends: now + slowness * choice.file.seconds });
    },
    async nextEnded() {
      const { choice, ends } = running.sort((a, b) => a.ends - b.ends).shift()!;
      now = Math.max(now, ends);
      return choice;
    },
  };
}
