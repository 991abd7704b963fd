/**
 * The prediction for the failure of one node, as the reports about all nodes need it. `ha what-if` shows the
 * same in full.
 */
import type { Shortfall } from '../../placement/redundancy/stranded.ts';

export interface FailureForecast {
  /** The name of the node. */
  readonly node: string;
  /** `reason` says why it is lost, if this node alone would not cause that. */
  readonly quorum: { readonly survives: boolean; readonly reason: string | null };
  /** The guests that would not work for want of capacity or of a suitable node. */
  readonly shortfalls: readonly Shortfall[];
  /**
   * The guests that repair would not try to move, or for which no capacity is kept. Each text names its
   * instance.
   */
  readonly unprotected: readonly {
    readonly name: string;
    readonly text: string;
    /** Repair would try, but `auto_balance` is off and there is no place. */
    readonly is_waived?: boolean;
  }[];
}
