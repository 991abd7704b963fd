/**
 * The prediction for the failure of one node, as the reports about all nodes need it. `ha what-if` shows the
 * same in full.
 */
import type { Shortfall } from '../../placement/redundancy/stranded.ts';

export interface FailureForecast {
  /** The name of the node. */
  readonly node: string;
  /** Whether the quorum survives. If this node's failure alone would not explain its loss, `reason` does. */
  readonly quorum: { readonly survives: boolean; readonly reason: string | null };
  /** The guests that could not run for lack of capacity or of a suitable node. */
  readonly shortfalls: readonly Shortfall[];
  /**
   * The guests that repair would not try to move, or for which no capacity is kept. Each text names its
   * instance.
   */
  readonly unprotected: readonly {
    readonly name: string;
    readonly text: string;
    /** True if repair would try to move the guest, but its `auto_balance` is off and no node can take it. */
    readonly is_waived?: boolean;
  }[];
}
