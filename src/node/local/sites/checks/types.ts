/**
 * The messages with which the nodes of a cluster ask each other whether they could start their standby
 * instances, which are the stopped copies of the instances of a paired cluster.
 */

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
  /** The backend parameters that the standby will have, or null if they are unknown. */
  readonly beparams: Params | null;
  /** True if some results are older than the request allows. */
  readonly is_pending: boolean;
  /** True if some checks have no result at all. */
  readonly is_unknown: boolean;
}

/** @param node The UUID of the node to ask, or null for this node. */
export type InspectNode = (
  node: string | null,
  questions: readonly StandbyQuestion[],
  max_age_ms: number,
) => Promise<readonly Inspection[]>;
