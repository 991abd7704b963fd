/** The ways in which every agent of a simulated host fails for a while. */
import { fatal_status } from '../../../src/runtime/restart-policy.ts';

/**
 * - `crash` and `fatal`: it exits while it loads, with an ordinary or a fatal status.
 * - `hang`: it never finishes loading.
 * - `late-fatal`: it fails just after it has renewed its lease.
 */
export const absence_causes = ['crash', 'fatal', 'hang', 'late-fatal'] as const;
export type AbsenceCause = (typeof absence_causes)[number];

export interface Absence {
  readonly cause: AbsenceCause;
  /** The end of the fault, in the simulation's true time (not a host's clock). */
  readonly until_ms: number;
}

export const late_failure_ms = 1_500;

export const statusOf = (cause: AbsenceCause): number =>
  cause === 'crash' || cause === 'hang' ? 1 : fatal_status;
