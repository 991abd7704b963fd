/**
 * The inputs and outputs of the pure functions that decide on leases and repairs (docs/internals/fencing.md).
 * A thin loop in the agent calls those functions.
 *
 * A lease is a node's permission to run HA-managed guests. The node asks for a renewal, and the leader
 * answers with a grant. If the lease expires, the keeper (the host's supervisor process) stops those guests,
 * unless HA is disarmed (temporarily switched off). A node's `boot` is a number that rises with each reboot.
 */
import type { HaParams, Instance, Node, OpInput } from '../../../config/model.ts';
import type { Machine } from '../../../config/nodes/tables.ts';
import type { LiveNode } from '../../../ops/types.ts';
import type { PowerProof } from './power/power-watch.ts';

/** The heartbeat that a node sends to the leader every `renew_ms`. */
export interface LeaseRenewal {
  /** How late the timer of the last routine renewal fired. Earlier releases do not send it. */
  readonly timer_delay_ms?: number;
  /**
   * The node's applied Raft index when it began to collect the report in `live`. Earlier releases do not send
   * it.
   */
  readonly report_index?: number;
  /**
   * The node's wall-clock time, which is used to report wrong clocks and the age of the node's checks, but
   * not for leases. Earlier releases do not send it.
   */
  readonly wall_s?: number;
  readonly node: string;
  readonly boot: number;
  /** The machine on which this boot runs. Release 0.2.0 does not send it. */
  readonly machine?: Machine;
  readonly sequence: number;
  /** The sending time on the node's own boot-time clock. The leader echoes it in the grant. */
  readonly sent_at_ms: number;
  readonly applied: number;
  /**
   * Whether the grant is wanted at once: the lease is late, or an event such as a new leader caused this
   * renewal. Other renewals may be delayed to share one quorum round.
   */
  readonly urgent: boolean;
  /**
   * The lease length and grace period (`guard_slack_ms`) of the node's last grant or of its settings,
   * whichever are larger. The leader computes the failover timeout from the largest values that may be in
   * force.
   */
  readonly lease_ms: number;
  readonly guard_slack_ms: number;
  readonly live: Omit<LiveNode, 'age_ms' | 'boot'>;
}

/**
 * A renewal as it is sent. From feature level 3 it omits a report that the leader of this term already has.
 */
export type SentRenewal = Omit<LeaseRenewal, 'live'> & Partial<Pick<LeaseRenewal, 'live'>>;

/**
 * The leader's answer. It lets the node start or resume guests only after it has applied the Raft log up to
 * `index`. Until then, a recent earlier grant may still allow that.
 */
export interface LeaseGrant {
  readonly sequence: number;
  readonly sent_at_ms: number;
  readonly term: number;
  readonly index: number;
  readonly lease_ms: number;
  readonly guard_slack_ms: number;
}

/**
 * A node's record of its last grant. This and the time decide whether it may start guests, or must pause or
 * kill them.
 */
export interface LeaseState {
  /**
   * When the lease expires: the sending time of the last granted renewal plus `lease_ms`. It is 0 until this
   * agent's first grant.
   */
  readonly deadline_ms: number;
  readonly index: number;
  readonly lease_ms: number;
  readonly guard_slack_ms: number;
}

export type LeaseStage = 'ok' | 'suspect' | 'pause' | 'kill';

/** What the leader knows about one node's lease. */
export interface HeardNode {
  /** The node's applied Raft index when it began its last report. See {@link LeaseRenewal.report_index}. */
  readonly report_index?: number;
  readonly uuid: string;
  /**
   * When the last renewal that was or may have been granted arrived, on the leader's clock. A node without
   * one in this term has no record at all, or null here.
   */
  readonly heard_at_ms: number | null;
  readonly boot: number;
  readonly machine?: Machine;
  /** This and the next two durations are the largest that the node's keeper may still be using. */
  readonly lease_ms: number;
  readonly guard_slack_ms: number;
  readonly kill_ms: number;
}

/** The input of the repair decision. All times are on the leader's clock. */
export interface HaView {
  readonly now_ms: number;
  /** When this leader took office, which is when it applied the first Raft entry of its term. */
  readonly leader_since_ms: number;
  /** Earlier leaders granted no renewal that was sent after this time. The default is `leader_since_ms`. */
  readonly earlier_grants_ms?: number;
  /**
   * When this leader first saw each node that has joined since its election. It may be absent if none has.
   */
  readonly joined_ms?: ReadonlyMap<string, number>;
  /**
   * The UUID of the leader's node. If it is absent, the leader's clock is assumed to run at the correct rate.
   */
  readonly leader?: string;
  readonly ha: HaParams;
  readonly nodes: readonly Node[];
  /** Instances that need no repair may be left out (repair/repair-candidates.ts). */
  readonly instances: readonly Instance[];
  readonly heard: ReadonlyMap<string, HeardNode>;
  /**
   * The nodes not seen since a `cluster recover`, by UUID. The value is true if an administrator confirmed
   * the node off.
   */
  readonly unseen?: ReadonlyMap<string, boolean>;
  /**
   * When each node last asked for a lease in a new boot that has to wait for the failover timeout, by UUID.
   */
  readonly waiting_boots_ms?: ReadonlyMap<string, number>;
  /** The unreachable nodes whose out-of-band programs have reported that they have no power, by UUID. */
  readonly no_power?: ReadonlyMap<string, PowerProof>;
  readonly live: ReadonlyMap<string, LiveNode>;
  /** The instances to leave alone, such as those that wait for their turn after a cold start. */
  readonly busy: ReadonlySet<string>;
}

export type HaAction =
  | {
      readonly type: 'node-health';
      readonly node: string;
      readonly health: Node['health'];
      readonly reason: string;
      readonly if_boot: number;
    }
  /** Submits a repair job. `op` lacks the instance's name. */
  | {
      readonly type: 'repair';
      readonly instance: string;
      readonly cause: string;
      readonly op: OpInput;
      readonly reason: string;
      /** The guest is not working, so other jobs yield to this one. */
      readonly is_urgent: boolean;
    }
  | { readonly type: 'stop-job'; readonly job: number; readonly reason: string }
  | { readonly type: 'hold'; readonly reason: string };
