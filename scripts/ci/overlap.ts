/** Which test files may run at the same time on two cores. */
import { matchesGlob } from 'node:path';
import { estimated_loads, type TestFile } from '../../test/plan.ts';

export interface Overlap {
  /** The limit for the sum of the weights of the running files. */
  readonly capacity: number;
  weightOf(file: TestFile): number;
  /** Whether a file may start before an earlier file of its part that is still waiting for free capacity. */
  readonly overtakes: boolean;
  /** Whether all packages are installed before the first file, instead of when a file needs them. */
  readonly installs_first: boolean;
}

/**
 * The cores that a file uses on average: measured if its row has a CPU time, and otherwise the estimate for
 * its group.
 */
export function coresOf({ path, seconds, cpu_seconds, needs = [], heavy }: TestFile): number {
  if (cpu_seconds !== undefined) return cpu_seconds / seconds;
  return estimated_loads.find(
    (group) =>
      (group.files === undefined || matchesGlob(path, group.files)) &&
      (group.need === undefined || needs.includes(group.need)) &&
      (group.heavy === undefined || heavy),
  )!.cores;
}

/**
 * Runs two files at a time, or one that is `alone` or `heavy`. An ordinary CI run uses this, because it must
 * not fail by chance and so does not rely on the measured loads.
 */
export const in_pairs: Overlap = {
  capacity: 2,
  weightOf: ({ alone, heavy }) => (alone || heavy ? 2 : 1),
  overtakes: false,
  installs_first: false,
};

/**
 * Part of the two cores stays free, because a lab with a lease of 2 s fails when the processors are
 * saturated.
 */
const usable_cores = 1.8;
/**
 * An average hides the peaks of a file that mostly waits. With this minimum, at most three files run at once.
 */
const min_cores = 0.5;

function loadOf(file: TestFile): number {
  if (file.alone) return usable_cores;
  const cores = coresOf(file);
  // Cap a file that fits on one core at half the capacity, because two such files also run together in every
  // ordinary run.
  const most = cores <= 1 && !file.heavy ? usable_cores / 2 : usable_cores;
  return Math.min(most, Math.max(min_cores, cores));
}

/** Runs as many files as their CPU loads allow. A full run uses this. */
export const by_load: Overlap = {
  capacity: usable_cores,
  weightOf: loadOf,
  overtakes: true,
  installs_first: true,
};
