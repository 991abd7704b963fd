/**
 * Leases and the decisions built on them (docs/internals/fencing.md), as pure parts with their inputs and outputs. A thin loop in
 * the agent feeds them.
 */
import type { HaParams, Instance, Node } from '../../../config/model.ts';
import type { LiveNode } from '../../../ops/types.ts';
import type { PowerProof } from './power/power-watch.ts';

/** Node to leader, every `renew_ms`. */
export interface LeaseRenewal {
  /** How late the timer of the last routine renewal was. Earlier releases do not send it. */
  readonly timer_delay_ms?: number;
  /** What the node had applied when it began to collect its report. Earlier releases do not send it. */
  readonly report_index?: number;
  /** Only the health check reads it. Earlier releases do not send it. */
  readonly wall_s?: number;
  readonly node: string;
  readonly boot: number;
  readonly sequence: number;
  /** On the node's own boot-time clock; comes back in the grant. */
  readonly sent_at_ms: number;
  readonly applied: number;
  /** Something waits for the grant; otherwise it is routine and may share a round with others. */
  readonly urgent: boolean;
  /** L and K that the node's keeper still has in force: the leader waits for the largest. */
  readonly lease_ms: number;
  readonly guard_slack_ms: number;
  readonly live: Omit<LiveNode, 'age_ms' | 'boot'>;
}

/** A renewal as it is sent. From feature level 3 it omits a report that the leader of this term already has. */
export type SentRenewal = Omit<LeaseRenewal, 'live'> & Partial<Pick<LeaseRenewal, 'live'>>;

/** Counts for starting or resuming only once the node has applied `index`. */
export interface LeaseGrant {
  readonly sequence: number;
  readonly sent_at_ms: number;
  readonly term: number;
  readonly index: number;
  readonly lease_ms: number;
  readonly guard_slack_ms: number;
}

/** The node's own side: when it must pause, kill, and whether it may start. Pure over (now, last grant). */
export interface LeaseState {
  /** sent-at + L of the last granted renewal; 0: none in this boot. */
  readonly deadline_ms: number;
  readonly index: number;
  readonly lease_ms: number;
  readonly guard_slack_ms: number;
}

export type LeaseStage = 'ok' | 'suspect' | 'pause' | 'kill';

/** Leader's side: what is known of one node's lease. */
export interface HeardNode {
  /** {@link LeaseRenewal.report_index} */
  readonly report_index?: number;
  readonly uuid: string;
  /** Leader's clock when the last renewal that was *answered or may have been answered* arrived; null: not heard in this term. */
  readonly heard_at_ms: number | null;
  readonly boot: number;
  /** The largest values that the node may still hold. */
  readonly lease_ms: number;
  readonly guard_slack_ms: number;
  readonly kill_ms: number;
}

/** Everything the repair decider sees. `now_ms` and all `_ms` are the leader's clock. */
export interface HaView {
  readonly now_ms: number;
  /** When this leader was elected (its own-term entry applied). */
  readonly leader_since_ms: number;
  /** Earlier leaders granted no renewal that was sent after this. Absent: `leader_since_ms`. */
  readonly earlier_grants_ms?: number;
  /** When this leader first saw each node that has joined since its election; absent: none has. */
  readonly joined_ms?: ReadonlyMap<string, number>;
  /** uuid of the node that leads; absent: its clock is as good as others. */
  readonly leader?: string;
  readonly ha: HaParams;
  readonly nodes: readonly Node[];
  /** Those at rest may be left out (ha/candidates.ts). */
  readonly instances: readonly Instance[];
  readonly heard: ReadonlyMap<string, HeardNode>;
  /** uuids of nodes not seen since the cluster was recovered, and whether an operator says that they are off; absent: none. */
  readonly unseen?: ReadonlyMap<string, boolean>;
  /** Silent nodes that have no power, by what their out-of-band programs say; absent: none. */
  readonly no_power?: ReadonlyMap<string, PowerProof>;
  readonly live: ReadonlyMap<string, LiveNode>;
  /** Instances with a repair job, or with a running job that repair must wait for. */
  readonly busy: ReadonlySet<string>;
  /** When each instance's last repair attempt ended without success, and how many there were. */
  readonly failures: ReadonlyMap<string, { readonly at_ms: number; readonly count: number }>;
}

export type HaAction =
  | {
      readonly type: 'node-health';
      readonly node: string;
      readonly health: Node['health'];
      readonly reason: string;
      readonly if_boot: number;
    }
  /** Submit a failover job (owner's node lost, or this boot of it gone). `target`: null lets placement choose. */
  | {
      readonly type: 'failover';
      readonly instance: string;
      readonly target: string | null;
      readonly reason: string;
      /** For a guest that may still run. Absent: as long as with any failover. */
      readonly shutdown_timeout_s?: number;
    }
  /** Submit a job that makes it anew elsewhere: its data is lost for good. */
  | { readonly type: 'remake'; readonly instance: string; readonly reason: string }
  /** It shut itself down, and is to stay so. */
  | { readonly type: 'user-down'; readonly instance: string }
  /** Its owner's node is well and of the right boot, but it does not run. */
  | { readonly type: 'start'; readonly instance: string; readonly reason: string }
  | { readonly type: 'hold'; readonly reason: string };
