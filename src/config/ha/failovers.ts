/**
 * The types of the history of node failures, which every node stores (see apply-failovers.ts). The history is
 * only informational, and no decision depends on it.
 */

/** The feature level from which the history is recorded. */
export const failover_history_level = 3;

/**
 * The record of one node failure. It has the names of nodes, because the history outlasts them. Times are in
 * seconds, by the leader's clock.
 */
export interface Failover {
  readonly id: number;
  readonly node: string;
  readonly node_uuid: string;
  /** The node's boot number at the time of the failure. */
  readonly boot: number;
  /**
   * The time of the node's last heartbeat. Null if the leader that declared the node lost had never received
   * one, for example because the failed node was the previous leader.
   */
  readonly last_heartbeat: number | null;
  /**
   * The first event is the failure. An event of the kind `member` (healthy again) closes the record, and a
   * later failure starts a new record.
   */
  readonly events: readonly NodeEvent[];
  /** The instances that should have been running on the node. */
  readonly instances: readonly FailoverInstance[];
  /** The number of further instances that did not fit into `instances`. */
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
   * When and to which node the instance was reassigned, and the proof that it no longer ran on the failed
   * node. Null if it has not been reassigned yet.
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
