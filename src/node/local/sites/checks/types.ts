/** What the nodes of one site tell each other about their standbys. */

import type { Params } from '../../../../config/model.ts';
import type { StandbyQuestion } from '../../../../config/sites/standby-check.ts';

export interface InspectionRequest {
  readonly index: number;
  readonly questions: readonly StandbyQuestion[];
  /** A check that has passed within this time is not repeated. */
  readonly max_age_ms: number;
}

export interface Inspection {
  readonly obstacles: readonly string[];
  readonly warnings: readonly string[];
  /** Those that the standby will have. */
  readonly beparams: Params | null;
  /** Some results are older than the request allows. */
  readonly is_pending: boolean;
  /** Some checks have no result at all. */
  readonly is_unknown: boolean;
}

/** @param node null for this one */
export type InspectNode = (
  node: string | null,
  questions: readonly StandbyQuestion[],
  max_age_ms: number,
) => Promise<readonly Inspection[]>;
