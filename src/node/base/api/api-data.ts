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

/** Of the Ganeti whose interfaces Skein has: clients compare it. */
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
  /** The command to try. */
  readonly next: string;
  /** Releases up to 0.2.0 send neither the reason nor its fields. */
  readonly reason?: ErrorInfo['reason'];
  readonly fields?: ErrorInfo['fields'];
}

/** What `cluster init` uses unless it is told otherwise. */
export const default_host_settings = {
  bridge: 'br0',
  file_storage_dir: cluster_parameters.file_storage_dir.default,
  shared_file_storage_dir: cluster_parameters.shared_file_storage_dir.default,
  qemu: true,
} as const satisfies HostCheckSettings;

export interface RecoverLook {
  readonly cluster_name: string;
  /** Of this node. */
  readonly name: string;
  /** Why it may not be recovered here, and what to do instead; null: it may. */
  readonly refusal: string | null;
  readonly next: string;
  /** Where this host's log ends; `time` in Unix seconds, null: of a command that is in the log no more. */
  readonly last: { readonly index: number; readonly term: number; readonly time: number | null };
  readonly commit: number;
  /**
   * This one first. `silent_since` in Unix seconds, null: it answers, or was not heard since this agent
   * started.
   */
  readonly nodes: readonly {
    readonly name: string;
    readonly voter: boolean;
    readonly answers: boolean;
    readonly silent_since: number | null;
    readonly last_index: number | null;
  }[];
  /** Jobs that have not ended. */
  readonly jobs: readonly number[];
  readonly instances: readonly { readonly name: string; readonly node: string; readonly guarded: boolean }[];
  /** After an earlier recovery: nodes not seen since. */
  readonly unseen: readonly { readonly name: string; readonly word: boolean }[];
}

export interface HaStatus {
  /** What a cluster of one or two hosts cannot do; '': it has more. */
  readonly too_few: string;
  /** What holds repair back now, such as the storm brake, and the way on; '': nothing. */
  readonly held: string;
  readonly disarmed: { readonly left_s: number } | null;
  /** Names of nodes that were disarmed and have not said yet that they guard their guests again. */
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
  /** Nodes without a watchdog that is proven, and why. */
  readonly time_only: readonly { readonly node: string; readonly reason: string }[];
}

/** Of what is to run on a node: what would be started elsewhere, and what would stay. */
export interface VouchLook {
  readonly name: string;
  readonly boot: number;
  readonly moves: readonly string[];
  readonly stays: readonly string[];
  /** It is recreated on empty disks once the node is marked offline too. */
  readonly given_up: readonly string[];
  readonly offline: boolean;
}

export interface RaftStatus {
  readonly leader: string;
  readonly term: number;
  /** What the choice of voters lacks or waits for; '' when all is as it should be. */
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
  /** Numbers of the members of the Raft group, voters first, as this host's log has them. */
  readonly raft_members: readonly number[];
  readonly commit: number;
  readonly applied: number;
  readonly boot: number;
  readonly lease_left_ms: number;
  readonly lease_valid: boolean;
  readonly master_ip_held: boolean;
  readonly keeper: boolean;
  /**
   * `up`: a connection is open. For a node that this host connects to only on demand, the leader's view
   * counts too.
   */
  readonly peers: readonly {
    name: string;
    member: number;
    up: boolean;
    /** On which networks a connection is open. It is absent unless both hosts have two. */
    networks?: { primary: boolean; secondary: boolean; in_use: 'primary' | 'secondary' | null };
  }[];
  /** The number of nodes to which a connection is open. Older agents do not report it. */
  readonly connections?: number;
  readonly guests: readonly { name: string; state: string; epoch: number }[];
  readonly warnings: readonly string[];
  /** The distinct reasons of the warnings. Releases up to 0.2.0 do not send them. */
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
  /** e.g. `node`, `instance`, `job`, `leader`. */
  readonly kind: string;
  readonly name: string;
  readonly text: string;
  /** The text without its cause, if it has one that may name another instance or its job. */
  readonly summary?: string;
  /** What the text of a job's event says. An opcode's subject is usually the name of its object. */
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
  /** In base32. */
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
