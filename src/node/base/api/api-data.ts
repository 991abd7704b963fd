/**
 * The constants and data types that the agent shares with the clients of its local API. The CLI loads this
 * file.
 */

import { cluster_parameters } from '../../../config/cluster/cluster-parameters.ts';
import type { Job } from '../../../config/model.ts';
import type { HostCheckSettings } from '../../../drivers/host/host-check.ts';
import type { ErrorInfo } from '../../../errors/error-info.ts';
import type { Reason } from '../../../errors/reasons.ts';
import type { MemberStanding } from '../../cluster/voters/standing.ts';

export { type PresetName, preset_names } from '../../../config/access/realm-presets.ts';

/** The Ganeti version whose interfaces Skein implements. Clients check this version. */
export const ganeti_version = '3.0.2';

export interface ApiError {
  readonly code:
    | 'not-found'
    | 'invalid'
    | 'exists'
    | 'refused'
    | 'no-quorum'
    | 'no-cluster'
    | 'timeout'
    | 'unavailable'
    | 'internal'
    | 'unknown-outcome';
  readonly message: string;
  /** A command that the user could try next. */
  readonly next: string;
  /** The machine-readable reason. Releases up to 0.2.0 send neither it nor its fields. */
  readonly reason?: ErrorInfo['reason'];
  readonly fields?: ErrorInfo['fields'];
}

/** The default settings of `cluster init`. */
export const default_host_settings = {
  bridge: 'br0',
  file_storage_dir: cluster_parameters.file_storage_dir.default,
  shared_file_storage_dir: cluster_parameters.shared_file_storage_dir.default,
  share_is_optional: true,
  qemu: true,
} as const satisfies HostCheckSettings;

export interface RecoverLook {
  readonly cluster_name: string;
  /** The name of this node. */
  readonly name: string;
  /**
   * Why the cluster may not be recovered from this host, or null if it may. `next` says what to do instead.
   */
  readonly refusal: string | null;
  readonly next: string;
  /**
   * The last entry of this host's Raft log. `time` is that of the last command, in Unix seconds. It is null
   * if that command is no longer in the Raft log.
   */
  readonly last: { readonly index: number; readonly term: number; readonly time: number | null };
  readonly commit: number;
  /**
   * All nodes, beginning with this node. `silent_since` is the Unix time in seconds since which the node has
   * been unreachable. It is null if the node answers, or has not been reachable since this agent started.
   */
  readonly nodes: readonly {
    readonly name: string;
    readonly voter: boolean;
    readonly answers: boolean;
    readonly silent_since: number | null;
    readonly last_index: number | null;
  }[];
  /** The IDs of the jobs that have not ended. */
  readonly jobs: readonly number[];
  readonly instances: readonly {
    readonly name: string;
    readonly node: string;
    readonly guarded: boolean;
    /** True if the instance is not meant to run. Agents before 0.4.0 leave it out. */
    readonly stopped?: boolean;
  }[];
  /**
   * The nodes that have not been seen since an earlier recovery. `word` is true if an administrator confirmed
   * that the node is off.
   */
  readonly unseen: readonly { readonly name: string; readonly word: boolean }[];
}

export interface HaStatus {
  /** Describes what a cluster of only one or two hosts cannot do. Empty if the cluster has more hosts. */
  readonly too_few: string;
  /**
   * Why automatic repair is on hold, such as mass-failure protection, and how to resume it. Empty if it is
   * not on hold.
   */
  readonly held: string;
  readonly disarmed: { readonly left_s: number } | null;
  /**
   * The names of the nodes on which HA was disarmed (temporarily switched off), and which have not yet
   * confirmed that it is armed again.
   */
  readonly unconfirmed: readonly string[];
  /**
   * Names of the nodes that are shutting down or were shut down. Agents of earlier releases leave this out.
   */
  readonly shut_down?: readonly string[];
  /**
   * The instances whose repair is under way or would wait for a job. Agents of earlier releases leave this
   * out.
   */
  readonly jobs?: readonly { readonly instance: string; readonly reason: string }[];
  /**
   * The nodes that have no proven hardware watchdog, with the reason. If such a node is lost, its guests are
   * assumed to have stopped only because its lease has expired.
   */
  readonly time_only: readonly { readonly node: string; readonly reason: string }[];
}

/**
 * The preview of a manual fence confirmation, in which an administrator confirms that a node is powered off:
 * which of the node's instances would start elsewhere, and which would stay.
 */
export interface VouchLook {
  readonly name: string;
  readonly boot: number;
  readonly moves: readonly string[];
  readonly stays: readonly string[];
  /** The instances that are re-created with empty disks once the node is also marked offline. */
  readonly given_up: readonly string[];
  readonly offline: boolean;
}

export interface RaftStatus {
  readonly leader: string;
  readonly term: number;
  /** What the leader's selection of voters lacks or waits for. Empty if the voters are as they should be. */
  readonly waits_for: string;
  readonly members: readonly MemberStanding[];
}

export interface AgentStatus {
  readonly version: string;
  readonly node_version: string;
  readonly name: string;
  readonly member: number;
  readonly peer_id: string;
  readonly in_cluster: boolean;
  /** Where this node serves the manual; null if it does not. Agents of earlier releases leave this out. */
  readonly manual_url?: string | null;
  readonly role: string;
  readonly term: number;
  readonly leader: string;
  readonly established: boolean;
  /** The member IDs of the Raft group according to this host's Raft log, voters first. */
  readonly raft_members: readonly number[];
  readonly commit: number;
  readonly applied: number;
  readonly boot: number;
  readonly lease_left_ms: number;
  readonly lease_valid: boolean;
  readonly master_ip_held: boolean;
  readonly keeper: boolean;
  /**
   * `up` is true if a connection is open. For a node that this host connects to only on demand, the leader's
   * view counts too.
   */
  readonly peers: readonly {
    name: string;
    member: number;
    up: boolean;
    /** The networks on which a connection is open. Undefined unless both hosts have two networks. */
    networks?: { primary: boolean; secondary: boolean; in_use: 'primary' | 'secondary' | null };
  }[];
  /** The number of nodes to which a connection is open. Older agents do not report it. */
  readonly connections?: number;
  readonly guests: readonly { name: string; state: string; epoch: number }[];
  readonly warnings: readonly string[];
  /** The distinct machine-readable reasons of the warnings. Releases up to 0.2.0 do not send them. */
  readonly reasons?: readonly Reason[];
  readonly pid: number;
  readonly keeper_pid: number;
  readonly state_hash: string;
}

export type JobEvent =
  | { readonly type: 'job'; readonly job: Job }
  | {
      readonly type: 'progress';
      readonly op: number;
      readonly step: string;
      readonly text: string;
      readonly done: number | null;
      readonly total: number | null;
      readonly eta_s: number | null;
    };

export interface ClusterEvent {
  readonly index: number;
  readonly time: number;
  /** For example `node`, `instance`, `job` or `leader`. */
  readonly kind: string;
  readonly name: string;
  readonly text: string;
  /** The text without its cause, if it has one that may name another instance or its job. */
  readonly summary?: string;
  /**
   * The content of `text` in structured form, for an event of a job. An opcode's subject is usually the name
   * of its object.
   */
  readonly job?: {
    readonly status: string;
    readonly ops: readonly { readonly op_id: string; readonly subject: string | null }[];
  };
}

export interface UserRow {
  readonly name: string;
  readonly uuid: string;
  readonly rights: readonly string[];
  readonly totp: boolean;
  /** The number of sessions that have not expired. */
  readonly sessions: number;
}

/** A new TOTP secret, in the forms that authenticator apps accept. */
export interface TotpOffer {
  /** The secret in base32. */
  readonly secret: string;
  readonly uri: string;
  /** The rows of a QR code of the URI, without a border. True is dark. */
  readonly qr: readonly (readonly boolean[])[];
}

export interface InstanceConsoles {
  readonly name: string;
  readonly uuid: string;
  readonly running: boolean;
  /** Why a console cannot be opened, and what to set. Null if it can. */
  readonly missing: Readonly<Record<'serial' | 'vnc' | 'spice', string | null>>;
  /** `ca` is null unless the port uses TLS. */
  readonly spice: { readonly host: string; readonly port: number; readonly ca: string | null } | null;
}
