/**
 * The factors that make a long run calmer than a short one. Long runs exist to test slow processes: repairs,
 * maintenance, compaction and clock drift. At the event rate of a short run, they would spend most of their
 * time on cases that short runs already cover. Some seeds still have almost the full fault rate.
 */
import { Knobs } from '../../kit/knobs.ts';
import type { RunOptions } from './run-seed.ts';

export interface Calm {
  /**
   * The factor for the time between two jobs, and between two operations on a register (a test value that
   * clients read and write to check linearizability).
   */
  readonly work: number;
  /** The factor for the time between two faults of the same kind. */
  readonly faults: number;
  /** The maximum number of hosts at the start. */
  readonly nodes: number;
  /** The probability of short leases, which double the CPU time per simulated second. */
  readonly scaled_leases: number;
  /**
   * The probability that a majority is permanently lost. This happens at most once per run, regardless of its
   * length.
   */
  readonly disaster: number;
}

const long_run_minutes = 30;
const calm_salt = 0xca13;

export function drawCalm({ seed, minutes }: Pick<RunOptions, 'seed' | 'minutes'>): Calm {
  if (minutes <= long_run_minutes)
    return { work: 1, faults: 1, nodes: 7, scaled_leases: 0.25, disaster: 0.5 };
  const knobs = new Knobs(seed ^ calm_salt);
  return {
    work: 2 ** knobs.range(3, 6),
    faults: 2 ** knobs.range(0, 3),
    nodes: knobs.integer(3, 7),
    scaled_leases: 0.08,
    disaster: 0.85,
  };
}
