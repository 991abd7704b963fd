/**
 * The history of node failures, which every replica keeps (apply-failovers.ts). Nothing is decided from it.
 */

/** The feature level from which it is kept. */
export const failover_history_level = 3;

/**
 * Nodes are recorded by name, because the history outlasts them. Times are in seconds, by the leader's clock.
 */
export interface Failover {
  readonly id: number;
  readonly node: string;
  readonly node_uuid: string;
  /** The boot of the node that failed. */
  readonly boot: number;
  /**
   * null if the leader that declared the node lost had never heard from it, as when the node itself was the
   * leader.
   */
  readonly last_heartbeat: number | null;
  /** The first one is the failure. `member` ends the record: a later failure starts a new one. */
  readonly events: readonly NodeEvent[];
  /** The instances that should have been running on the node. */
  readonly instances: readonly FailoverInstance[];
  /** How many more there were than a record may hold. */
  readonly instances_omitted: number;
}

export interface NodeEvent {
  readonly time: number;
  readonly kind: 'lost' | 'fenced' | 'rebooted' | 'returning' | 'member';
  readonly text: string;
}

export interface FailoverInstance {
  readonly name: string;
  readonly uuid: string;
  /**
   * When it was assigned to a node again, and the proof that it no longer ran on the failed one. null: not
   * yet.
   */
  readonly assigned: {
    readonly time: number;
    readonly node: string;
    readonly evidence: { readonly kind: string; readonly text: string };
  } | null;
  /** The last job that tried to start it. It was started at `time` if `error` is null. */
  readonly start: { readonly time: number; readonly job: number; readonly error: string | null } | null;
}

export const isRestarted = ({ start }: FailoverInstance): boolean => start?.error === null;
