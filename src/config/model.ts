/**
 * The objects of a cluster, with Ganeti's names, fields and units (memory and disk sizes in MiB, times in seconds as
 * floats), so that existing tools understand them. They are plain, immutable data: a change replaces the object.
 *
 * Fields that a command can carry are described in object-schemas.ts. Fields that only `apply` writes are added here.
 */

import type { Session, User } from './access/user-schemas.ts';
import type { Alert, AlertTarget } from './alerts/alert-schemas.ts';
import type { BackupSchedule } from './backups/backup-schedule.ts';
import type { BackupStatus, BackupTarget } from './backups/backups.ts';
import type { Failover } from './ha/failovers.ts';
import type { ReasonTrail } from './jobs/reason-trail.ts';
import type * as is from './object-schemas.ts';
import type { CopyStatus, consistency, newSnapshot } from './snapshots/snapshot-schemas.ts';
import type { Infer } from './table-schema.ts';
import type { Params } from './value-types.ts';

export type { GroupIPolicy, InstanceSpec, IPolicy, SpecRange } from './cluster/ipolicy.ts';
export type { Params };

type Stamps = Pick<Cluster, 'serial_no' | 'ctime' | 'mtime'>;

/** cluster-parameters.ts describes most of its fields. */
export interface Cluster extends Infer<typeof is.cluster> {}
/** ha-parameters.ts describes its fields. */
export interface HaParams extends Infer<typeof is.haParams> {}
export interface Balancing extends Infer<typeof is.balancing> {}
export type HostShutdown = NonNullable<HaParams['host_shutdown']>;
export type Admission = NonNullable<Cluster['admission']>;
export type StaticState = Pick<Cluster, keyof typeof is.static_state>;

export interface NodeGroup extends Infer<typeof is.nodeGroup> {}

/** Only the NICs record which addresses are in use, so the size of a network costs nothing. */
export interface Network extends Infer<typeof is.newNetwork>, Stamps {}

export interface Node extends Infer<typeof is.node> {
  /** The times at which it was lost, within an hour of the last loss and since it was last undrained. */
  readonly losses?: readonly number[];
}
export type NodeHealth = Node['health'];
export type PowerOff = NonNullable<Node['power_off']>;
export type Noted = NonNullable<Node['noted']>;
export type Ailing = NonNullable<Node['ailing']>;
export interface CpuSupport extends Infer<typeof is.cpuSupport> {}
export interface NodeNote extends Infer<typeof is.nodeNote> {}
export interface NodeWatchdog extends Infer<typeof is.watchdog> {}
export interface WatchdogTest extends Infer<typeof is.watchdogTest> {}
export interface Word extends Infer<typeof is.word> {}

export interface Owner extends Infer<typeof is.owner> {}
export interface Evidence extends Infer<typeof is.evidence> {}

export interface OwnerChange extends Owner {
  readonly time: number;
  readonly evidence: Evidence;
  readonly from: Owner | null;
}

export interface Nic extends Infer<typeof is.nic> {}

/** A live migration in progress. While it is recorded, neither side resumes the guest on its own. */
export interface Migration {
  readonly job: number;
  /** The uuid and the boot of the target node. */
  readonly node: string;
  readonly boot: number;
  /** The instance gets these two at the switch. The target process was started with them. */
  readonly epoch: number;
  readonly guarded: boolean;
}

export interface Instance extends Infer<typeof is.newInstance>, Stamps {
  /** The earlier names under which it may have backups, oldest first. */
  readonly former_names?: readonly string[];
  /** Devices that were removed or changed, but which the guest may use until it stops (apply-retired.ts). */
  readonly retired?: {
    /** With `keep`, the disk is then detached instead of deleted. */
    readonly disks: readonly { readonly uuid: string; readonly keep: boolean }[];
    readonly nics: readonly Nic[];
  };
  readonly owner: Owner;
  /**
   * The owner's keeper stops the guest when its lease expires. Only then may missing heartbeats alone cause a failover.
   * It is decided with each epoch, because the keeper learns it when the guest is started.
   */
  readonly guarded: boolean;
  readonly migration?: Migration;
  /**
   * Set during post-copy: the guest runs, but part of its memory may still be only in the source process. That process
   * stays paused until this job has seen all memory arrive, or has ended.
   */
  readonly memory_from?: Owner & { readonly job: number };
  /** The rollback or restore that has begun to write its disks and has not finished. The guest cannot start meanwhile. */
  readonly overwritten_by?: string;
  /** The uuid of the drained node that it left, and returns to with `node undrain`. */
  readonly home?: string;
  /** Its node has stopped it and will never start it again under this epoch. */
  readonly released?: { readonly epoch: number; readonly text: string };
  /**
   * The highest epoch that must not be reused, if that is above the owner's. A migration target may still be waiting
   * with it, or voters that were lost may have used it.
   */
  readonly last_epoch?: number;
  /** The last eight changes of owner, newest last. */
  readonly owner_log: readonly OwnerChange[];
}
export type AdminState = Instance['admin_state'];

export interface DiskMirror extends Infer<typeof is.diskMirror> {
  /**
   * According to this Raft log, the secondary replica was in sync when the cluster was recovered, and the owner has not been
   * seen since. An operator may start the guest from it. If the owner's replica has failed, the mark stays until an operator
   * has chosen, even if the owner is seen.
   */
  readonly doubted?: true;
  /** Those of the `stale` replicas that are not deleted yet, because no successor is in sync. */
  readonly kept?: readonly KeptReplica[];
  /** The administrator has activated the disk of a stopped instance, and may be writing the primary replica. */
  readonly activated?: true;
}

export interface KeptReplica {
  readonly node: string;
  /** When it was replaced. */
  readonly time: number;
  /** It had every acknowledged write at that time. */
  readonly in_sync: boolean;
}

export interface Disk extends Infer<typeof is.newDisk>, Stamps {
  /** Set while no instance has it. */
  readonly detached?: {
    /** The uuid of the node that has its data; null if every node reaches it. */
    readonly node: string | null;
    /** The uuid of the last instance that had it, which may no longer exist. */
    readonly from: string;
  };
  readonly mirror?: DiskMirror;
}

export type OpStatus = Infer<typeof is.opStatus>;
export interface OpInput extends Infer<typeof is.opInput> {}

/** A line of an opcode's log, as in Ganeti: [serial, [seconds, microseconds], type, text]. */
export type OpLogLine = readonly [number, readonly [number, number], string, unknown];

export interface JobOp {
  readonly input: OpInput;
  /** The version of the opcode that started it, or 0 before it starts. Another version refuses to replay it. */
  readonly version: number;
  readonly status: OpStatus;
  readonly result: unknown;
  /** At most 1,000 lines; the oldest are dropped first. */
  readonly log: readonly OpLogLine[];
  readonly priority: number;
  readonly start_timestamp: number | null;
  readonly exec_timestamp: number | null;
  readonly end_timestamp: number | null;
}

export interface LockRequest extends Infer<typeof is.lockRequest> {}

export interface Job {
  readonly id: number;
  readonly request_id: string;
  readonly ops: readonly JobOp[];
  readonly status: OpStatus;
  readonly depends: readonly Infer<typeof is.dependency>[];
  /** The locks that it holds while it runs. A new leader takes them again before it grants any others. */
  readonly locks: readonly LockRequest[];
  readonly cancel_requested: boolean;
  /** Why it waits at its next hold point until it is told to continue. */
  readonly hold?: string;
  readonly received_timestamp: number;
  readonly start_timestamp: number | null;
  readonly end_timestamp: number | null;
  readonly reason: ReasonTrail;
}

export interface JobFilter extends Infer<typeof is.newFilter> {
  /** The highest job id at the time when it was created or replaced. */
  readonly watermark: number;
}
export type FilterAction = JobFilter['action'];

/** A recorded step of a running job, removed when the job ends. Its key is `JOB/OP/STEP`, padded so that keys sort. */
export interface Step extends Infer<typeof is.newStep> {
  readonly status: 'open' | 'done' | 'failed' | 'node-lost' | 'undone';
  readonly result: unknown;
}

/** A one-time permission to join. Only the SHA-256 of its secret is stored. */
export interface JoinToken {
  readonly id: string;
  readonly secret_hash: string;
  readonly expires: number;
  /** '' until it is used. Then it is bound to this peer, so that only this peer can retry. */
  readonly used_by: string;
  readonly group: string;
  readonly master_capable: boolean;
  readonly vm_capable: boolean;
  readonly node?: JoinSettings;
}
export interface JoinSettings extends Infer<typeof is.joinSettings> {}
export interface ApiToken extends Infer<typeof is.apiToken> {}

export interface Image extends Infer<typeof is.image> {
  readonly ctime: number;
}

export interface Snapshot extends Infer<typeof newSnapshot> {
  readonly ctime: number;
  readonly status: 'creating' | 'ready' | 'removing';
  /** By the uuid of each node that may have its volumes. */
  readonly copies: Readonly<Record<string, CopyStatus>>;
  /** These two are known when it is ready. */
  readonly consistency?: Infer<typeof consistency>;
  readonly paused_ms?: number;
  /** It was begun at feature level 4 or above, where every node copies a running guest's disks at one instant. */
  readonly one_instant?: true;
}

/** The last `cluster recover`, and the nodes that have not been seen since. */
export interface Recovery {
  readonly generation: number;
  readonly time: number;
  /** The uuid of the node that was recovered. The other nodes join the generation when they are first seen in it. */
  readonly node: string;
  /** By uuid. `word`: an operator has confirmed that the node is powered off. */
  readonly unseen: readonly { readonly node: string; readonly word: boolean }[];
}

export interface Meta {
  readonly next_member: number;
  readonly next_job: number;
  /** Absent in a cluster that was never recovered. */
  readonly recovery?: Recovery;
  /** New jobs are refused. */
  readonly queue_drained?: true;
  /** Absent while high availability is armed. */
  readonly disarmed?: Disarmed;
}

/** For a limited time, nothing is paused, killed, fenced or failed over. */
export interface Disarmed {
  /** It is never reused. */
  readonly id: string;
  readonly time: number;
  readonly for_s: number;
}

/** A request id that was accepted, so that a retry does not create its jobs twice. `limits.requests` of them are kept. */
export interface AcceptedRequest {
  readonly request_id: string;
  readonly jobs: readonly number[];
  readonly index: number;
}

export interface Tables {
  cluster: Cluster;
  groups: NodeGroup;
  nodes: Node;
  instances: Instance;
  disks: Disk;
  jobs: Job;
  steps: Step;
  tokens: JoinToken;
  users: User;
  sessions: Session;
  api_tokens: ApiToken;
  alert_targets: AlertTarget;
  alerts: Alert;
  backup_targets: BackupTarget;
  backup_status: BackupStatus;
  backup_schedules: BackupSchedule;
  snapshots: Snapshot;
  images: Image;
  filters: JobFilter;
  failovers: Failover;
  requests: AcceptedRequest;
  meta: Meta;
  networks: Network;
}
export type TableName = keyof Tables;
