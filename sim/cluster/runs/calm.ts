/**
 * How much calmer a long run is than a short one. Long ones are there for what takes long (repairs,
 * maintenance, compaction, clocks that drift apart): with all that happens in a short one, at the same rate,
 * most of their time would go into what short ones show as well. Some seeds have almost as many faults all
 * the same.
 */
import { Knobs } from '../../kit/knobs.ts';
import type { RunOptions } from './run-seed.ts';

export interface Calm {
  /** Between two jobs, or two operations on a register, is so many times the usual time. */
  readonly work: number;
  /** Between two faults of a kind, too. */
  readonly faults: number;
  /** At most so many hosts at the beginning. */
  readonly nodes: number;
  /** Chance of short leases: they cost twice the work for each simulated second. */
  readonly scaled_leases: number;
  /** Chance that a majority is lost for good, which happens once in a run at most, however long. */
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
