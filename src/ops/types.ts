/**
 * The types of opcodes, and the interfaces (ports) through which the job engine reaches the rest of the
 * system.
 *
 * An opcode is a durable function that runs on the leader. Everything that it does or reads is a step: it
 * goes through {@link OpContext}, and is recorded in the Raft log before the next step begins. A step that
 * runs on a node is a remote call, which is called a verb. A new leader replays the function from the top,
 * and gets the recorded results instead of repeating the steps.
 */

import type { StateView } from '../config/api.ts';
import type { Command } from '../config/commands.ts';
import type { ExportDoubt } from '../config/copies/doubt-marks.ts';
import type { JobCommand } from '../config/copies/permitted.ts';
import type { CopyQuestion } from '../config/copies/questions.ts';
import type { Answer } from '../config/copies/rule.ts';
import type { KnownLevels } from '../config/levels.ts';
import type { LockRequest, OpInput, OpLogLine } from '../config/model.ts';
import type { StandbyCheck, StandbyQuestion, SwitchQuestion } from '../config/sites/standby-check.ts';
import type { StorageHang } from '../drivers/hypervisor/storage-hangs.ts';
import type { BrokenNic } from '../drivers/network/types.ts';
import type { DirectoryQuota, StorageVerdict } from '../drivers/storage/types.ts';
import { type ErrorInfo, withInfo } from '../errors/error-info.ts';
import type { PeriodLoads } from '../placement/balance/by-load.ts';
import type { TaskEnv } from '../runtime/task.ts';
import type { LockWish } from './engine/locks.ts';
import type { HookSpec } from './hooks/hook-spec.ts';
import type { Inspection } from './host-inspection.ts';
import type { ProbeReport } from './host-problems.ts';
import type { Verdict, VerifyAsk } from './opcodes/verify/finding.ts';
import type { PlacementQueue, PoolClaim } from './placement-types.ts';
import type { OpRights } from './rights.ts';
import type { ImportOffer } from './verbs/export-verbs.ts';
import type { NodeCopy, NodeVerifyReport } from './verbs/host-verbs.ts';
import type { NodeVerbs, VerbName } from './verbs/node-verbs.ts';

/**
 * Identifies a step permanently. If a node gets a second call with the same key, it returns the result of the
 * first call.
 */
export interface StepKey {
  readonly job: number;
  readonly op: number;
  readonly step: number;
  /** true for the call that undoes the step. */
  readonly undo: boolean;
}

type Queried = 'cluster' | 'os' | 'extstorage';

/**
 * A query that a job makes. With `cells`, each value comes with its status. With `values`, the rows have only
 * the values, and an unknown field is an error.
 */
export type Question =
  | { readonly form: 'info' }
  | { readonly form: 'fields'; readonly what: Queried; readonly fields: readonly string[] | null }
  | {
      readonly form: 'cells' | 'values';
      readonly what: Queried;
      readonly fields: readonly string[];
      readonly filter: readonly unknown[] | null;
    };

/**
 * The requests that jobs make to another site, which is a cluster that is paired with this one for disaster
 * recovery. A standby is the stopped copy of an instance at the site that does not run it.
 */
export interface SitePorts {
  /**
   * Tells the other site now which site is the primary of each instance, and learns its view. Resolves with
   * null once its answer has been applied, or with a description of the problem.
   */
  contact(site: string): Promise<string | null>;
  /** Checks whether the given standbys at the local site would work. */
  checkHere(questions: readonly StandbyQuestion[]): Promise<readonly StandbyCheck[]>;
  /**
   * Checks the standbys at the other site. Resolves with null if that site runs an earlier release, which
   * answers only `warnings` and `obstacles`.
   */
  checkThere(site: string, questions: SwitchQuestion[]): Promise<readonly StandbyCheck[] | null>;
  /** Returns the warnings about the standbys at the other site, by instance UUID. */
  warnings(site: string): Promise<ReadonlyMap<string, readonly string[]>>;
  /** Returns, for each instance, why the other site could not take it over, or null if it could. */
  obstacles(
    site: string,
    instances: { instance: string; start: boolean }[],
  ): Promise<readonly (string | null)[]>;
  /**
   * Returns those of the given instances that run at the other site and have a secondary replica that is out
   * of sync.
   */
  outOfSync(site: string, instances: string[]): Promise<readonly string[]>;
  /**
   * Has the other site begin or continue to compare the disks of its standbys with their checksums. Resolves
   * with null if its feature level is too low.
   */
  verify(site: string, instances: string[], since: number | null): Promise<StandbyChecks | null>;
}

export interface StandbyChecks {
  readonly since: number;
  /** How many standbys are still to be compared. */
  readonly pending: number;
  readonly findings: { instance: string; text: string; failed: boolean }[];
}

/**
 * The dependencies of the job engine. `propose` rejects with errors that have `code` and `outcome`, like a
 * ConsensusError.
 */
export interface OpsPorts {
  /**
   * Returns whether many agents get too little CPU time. If it is undefined, they never count as overloaded.
   */
  isOverloaded?(): boolean;
  /** The leader's own applied state; changes only between awaits. */
  readonly state: StateView;
  propose(command: Command): Promise<{ index: number; value: unknown }>;
  /**
   * Calls a verb on a node, for a step that is open at the Raft log index `index`, and resolves with the
   * verb's result. The call is retried until the node is lost, and then rejects with the code `node-lost`.
   * All failures are a {@link NodeCallError}.
   */
  call(
    node_uuid: string,
    key: StepKey,
    index: number,
    verb: VerbName,
    args: unknown,
    onProgress: (p: Progress) => void,
    signal: AbortSignal,
  ): Promise<unknown>;
  /**
   * Asks a node for its report like {@link OpsPorts.call}, but without a step in the Raft log. It needs
   * feature level 3.
   */
  verifyNode(node_uuid: string, signal: AbortSignal): Promise<NodeVerifyReport>;
  readonly askNode: AskNode;
  readonly supposePlacement: SupposePlacement;
  /**
   * Resolves when the node's agent answers. It retries and rejects like {@link OpsPorts.call}, but needs no
   * step.
   */
  ping(node_uuid: string, signal: AbortSignal): Promise<void>;
  /** Like {@link OpsPorts.ping}, but the node looks at copies of a guest's data before it answers. */
  observe(node_uuid: string, question: CopyQuestion, signal: AbortSignal): Promise<readonly Answer[]>;
  /**
   * Waits a few seconds for a node to apply the current packet filters of its guests' NICs, and returns
   * messages that say why it has not. It never rejects.
   */
  filterProblems(node_uuid: string): Promise<readonly string[]>;
  /** Absent in tests without a second site. */
  readonly sites?: SitePorts | undefined;
  /** Chooses the nodes for instances. */
  readonly placement: PlacementQueue;
  /**
   * Returns the number of CPUs that each instance keeps busy, by UUID. Undefined in tests.
   * @throws OpError
   */
  measuredLoad?(): Promise<Readonly<Record<string, number>>>;
  /** Like `measuredLoad`, for each of several periods. */
  periodLoads?(): Promise<PeriodLoads>;
  /**
   * Answers a query in Ganeti's format, from the leader's current knowledge.
   * @throws OpError
   */
  query(question: Question): Promise<unknown>;
  /** Live data of nodes, as of their last lease renewal; undefined when the leader has none. */
  live(node_uuid: string): LiveNode | undefined;
  /**
   * Returns the proof (fencing evidence) that this node's guests have stopped, which allows the leader to act
   * on the node's loss right now. Returns null if there is none. With `instance_uuid`, it also counts if the
   * node has given up that instance.
   */
  evidence(node_uuid: string, instance_uuid?: string): import('../config/model.ts').Evidence | null;
  /**
   * From now until the returned function is called, this node is granted no lease (docs/internals/fencing.md,
   * rule 4 for the leader).
   */
  barLease(node_uuid: string): () => void;
  /** Removes a member from the Raft group. Call it before the node is deleted from the configuration. */
  removeMember(member: number): Promise<void>;
  /**
   * Predicts the effect of each node's failure. If it is undefined, only capacity is checked.
   * @param nodes The UUIDs of the nodes.
   * @throws OpError
   */
  forecast?(
    nodes: readonly string[],
  ): Promise<readonly import('./planning/failure-forecast.ts').FailureForecast[]>;
  /** Asks the catalogue of problems, with what the nodes have just answered. */
  problems(ask: VerifyAsk): Promise<readonly Verdict[]>;
  /** Member numbers of the voters, both halves of a joint configuration. */
  voters(): readonly number[];
  /** Returns the UUID of the leader. */
  leader(): string;
  now_ms(): number;
  /** Wall clock in seconds, for timestamps only. */
  wall_s(): number;
  after(delay_ms: number, fn: () => void): () => void;
  readonly tasks?: TaskEnv['tasks'];
  uuid(): string;
  random(): number;
  log(level: 'debug' | 'info' | 'warn' | 'error', message: string, fields?: Record<string, unknown>): void;
}

export interface DiskSpace {
  readonly total_disk_mib: number;
  readonly free_disk_mib: number;
  /** Why the pool cannot be used; its sizes are 0 then. */
  readonly disk_problem?: string;
}

/**
 * The state of a guest's memory balloon. Placement relies only on a `working` balloon. docs/guide/memory.md
 * explains each state.
 */
export type BalloonState =
  'fixed' | 'manual' | 'booting' | 'testing' | 'working' | 'no-driver' | 'not-following';

export type { NodeCopy };

/** What a node has measured of one storage pool. */
export interface PoolReport extends DiskSpace {
  /** Pools of one node with the same value share their space, because they are on one file system. */
  readonly space_id?: string;
  /** Set if a quota leaves the pool less space than its file system has. Release 0.3.0 does not send it. */
  readonly quota?: DirectoryQuota;
  /** The logical sector size of a volume group. */
  readonly sector_bytes?: number;
}

export interface LiveNode extends DiskSpace {
  /**
   * The node's storage pools by name, including the default pools. A pool that has not been measured yet is
   * left out. The field is absent if the node has only default pools, or runs a release up to 0.2.0.
   */
  readonly pools?: Readonly<Record<string, PoolReport>>;
  readonly boot: number;
  readonly total_memory_mib: number;
  readonly free_memory_mib: number;
  /**
   * Present with automatic ballooning: the total memory for guests, the part of it that no guest can claim
   * now, and the amount that guests have given up.
   */
  readonly ballooning?: {
    readonly capacity_mib: number;
    readonly spare_mib: number;
    readonly withheld_mib: number;
  };
  readonly cpus: number;
  /** The accelerator that new KVM guests get. Undefined if it is unknown. */
  readonly accelerator?: import('../drivers/hypervisor/types.ts').HostAccelerator;
  /** This field and the next two describe the CPU topology. They are undefined if it is unknown. */
  readonly threads_per_core?: number;
  readonly numa_nodes?: number;
  readonly sockets?: number;
  /** Absent if the node has only one NUMA node, or runs an older release. */
  readonly numa?: readonly import('../drivers/hypervisor/types.ts').NumaResources[];
  readonly hugetlbfs?: readonly string[];
  /** Absent if the node has mounted no huge pages, or runs an older release. */
  readonly huge_pages?: readonly import('../drivers/hypervisor/types.ts').HugePages[];
  /**
   * The space in the volume group. The node's own {@link DiskSpace} fields describe the file storage
   * directory instead. Undefined if no enabled template uses a volume group, or if it has not been measured
   * yet.
   */
  readonly volume_group?: DiskSpace & {
    /** With exclusive storage, the number of physical volumes and how many of them are empty. */
    readonly spindles?: { readonly total: number; readonly free: number };
    /** Its logical sector size. Earlier releases do not report it. */
    readonly sector_bytes?: number;
    /** The thin pool that the node's disks inherit. */
    readonly thin_pool?: DiskSpace;
  };
  /**
   * The space in the shared pools, by disk template (see `sharedPoolTemplates`). A pool that has not been
   * measured yet is left out.
   */
  readonly shared_pools?: Readonly<Record<string, SharedPoolSpace>>;
  readonly devices?: import('./verbs/device-verbs.ts').DeviceReport;
  readonly guests: readonly {
    readonly name: string;
    readonly uuid: string;
    readonly epoch: number;
    readonly state: string;
    readonly memory_mib: number;
    /** Absent unless automatic ballooning is on. */
    readonly balloon?: { readonly state: BalloonState; readonly target_mib: number };
    readonly vcpus: number;
    readonly accel?: 'kvm' | 'tcg';
    /** Where VNC or SPICE listens. */
    readonly screen_port?: number;
    readonly assignment?: import('../drivers/hypervisor/types.ts').Assignment;
    /** The members of device pools that it has, by their UUIDs. */
    readonly devices?: readonly { readonly member: string; readonly pool: string }[];
    /** The indices of the disks whose storage is full. The guest is paused until there is free space. */
    readonly full_disks?: readonly number[];
    /** The local replica of its UEFI variables or its TPM has failed a write. The guest keeps running. */
    readonly state_disk_failed?: true;
    readonly storage_hang?: StorageHang;
    readonly halt?: import('../drivers/hypervisor/types.ts').GuestHalt;
  }[];
  /**
   * The latest test of Ceph and of each shared directory (see shared-storage.ts). `is_lasting` means that the
   * tests have all passed, or all failed, for a minute. Releases up to 0.3.0 do not report it.
   */
  readonly shared_storage?: Readonly<Record<string, StorageVerdict & { readonly is_lasting?: true }>>;
  /** The UUIDs of the instances whose killed processes cannot exit. They are not among `guests`. */
  readonly stuck_guests?: readonly string[];
  /**
   * The disks whose secondary replicas this node is resyncing, or cannot resync because the other node
   * reported a problem. Undefined if there are none.
   */
  readonly mirrors?: readonly {
    readonly disk: string;
    readonly left_bytes: number;
    /** The estimated remaining time. It is set once the resync has made progress. */
    readonly left_s?: number;
    readonly problem?: string;
    /**
     * Set once the secondary replica has kept failing for as long as repair waits for a lost host. The value
     * is `mirror.since`, which identifies the pair of replicas.
     */
    readonly keeps_failing?: number;
    /** The resync has made no progress for a minute, or its attempts keep failing. */
    readonly stalled?: true;
    /** Why the attempts to resync fail. */
    readonly stall_cause?: string;
  }[];
  /**
   * How writes reach the secondary replica, for each mirrored disk on this node that is connected to its
   * secondary. The keys are disk UUIDs.
   */
  readonly write_paths?: Readonly<Record<string, WritePath>>;
  readonly os: readonly string[];
  /** The feature levels that the node's agent supports. If undefined, it supports only level 1. */
  readonly levels?: KnownLevels;
  /** The version of the node's agent. If undefined, it is 0.1.0. */
  readonly version?: string;
  /** The names of the instances that the node has exports of. Undefined if there are none. */
  readonly backups?: readonly string[];
  /** The marks of the exports that were read from a doubtful replica. Undefined if there are none. */
  readonly export_doubts?: readonly ExportDoubt[];
  /**
   * The path of the reboot program, if the node lacks that program. Undefined if the node has it, or if its
   * agent does not report this.
   */
  readonly no_reboot_program?: string;
  /** Its agent is carrying out a planned shutdown. */
  readonly shutting_down?: true;
  /** The node keeps its lease, but does not count towards the quorum, and cannot fence a `mirror` disk. */
  readonly data_directory_failed?: true;
  /** The fault for which the host reports itself as degraded. Undefined if it is healthy. */
  readonly ailing?: string;
  /** One sentence for each storage directory that hangs or fails. Undefined if there are none. */
  readonly storage_problems?: readonly string[];
  /**
   * The machine-readable reason for each entry of `storage_problems`. Releases up to 0.2.0 do not report
   * them.
   */
  readonly storage_reasons?: readonly ErrorInfo[];
  /**
   * The entry of `storage_problems` that says why the cluster's shared directory cannot be written. Releases
   * up to 0.3.0 do not report it.
   */
  readonly shared_dir_problem?: string;
  /**
   * Messages about the packet filters and the services for guests, such as DHCP and DNS, that fail on this
   * node or were just repaired. Undefined if there are none.
   */
  readonly network_problems?: readonly string[];
  /** The NICs of running guests that the node cannot restore. Undefined if there are none. */
  readonly broken_nics?: readonly BrokenNic[];
  /**
   * The hosts that this node has refused because they are copies of other nodes. Undefined if there are none.
   */
  readonly copies?: readonly NodeCopy[];
  /** The results of the host's health checks. Undefined if it runs an earlier release. */
  readonly probes?: ProbeReport;
  /** Releases up to 0.3.0 do not report it, and inspect their host only for `cluster verify`. */
  readonly inspection?: Inspection;
  /**
   * The guests that shut themselves down on this node, each with the epoch (the instance's ownership counter)
   * under which it ran. Undefined if there are none.
   */
  readonly ended?: readonly { readonly uuid: string; readonly epoch: number }[];
  /**
   * Why guests that should run on this node have ended. An entry stays until its guest runs again. Undefined
   * if there are none, or if the node runs an earlier release.
   */
  readonly endings?: readonly import('./guest-endings.ts').ReportedEnding[];
  /** Its wall clock when it sent its last renewal. Earlier releases do not report it. */
  readonly wall_s?: number;
  readonly age_ms: number;
}

/** What a waiting job waits for. */
export interface JobWait {
  /** The IDs of the jobs that have its locks. */
  readonly blockers: readonly number[];
  /** Whether it only waits for a free job slot or for a rate limit. */
  readonly is_queued: boolean;
}

export interface Progress {
  readonly text: string;
  readonly done: number | null;
  readonly total: number | null;
  readonly unit: 'bytes' | 'percent' | '';
  readonly eta_s: number | null;
}

export class NodeCallError extends Error {
  /**
   * Why the call failed:
   * - `failed`: the node tried the verb and reported an error.
   * - `node-lost`: there is evidence that the node is lost.
   * - `refused`: the step is closed, the term is stale, or the node has no lease.
   * - `canceled`: the call's signal was aborted.
   */
  readonly code: 'failed' | 'node-lost' | 'refused' | 'canceled';
  constructor(code: NodeCallError['code'], message: string, info?: ErrorInfo) {
    super(message);
    this.name = 'NodeCallError';
    this.code = code;
    withInfo(this, info);
  }
}

/**
 * A failure that the operator sees, with Ganeti's error class and code. The op's result becomes
 * `[class, [message, ecode]]`.
 */
export class OpError extends Error {
  readonly kind: 'OpPrereqError' | 'OpExecError' | 'ParameterError' | 'HooksAbort';
  readonly ecode:
    | 'resolver_error'
    | 'insufficient_resources'
    | 'temp_insufficient_resources'
    | 'wrong_input'
    | 'wrong_state'
    | 'unknown_entity'
    | 'already_exists'
    | 'resource_not_unique'
    | 'internal_error'
    | 'environment_error'
    | '';
  constructor(kind: OpError['kind'], message: string, ecode: OpError['ecode'] = '', info?: ErrorInfo) {
    super(message);
    this.name = kind;
    this.kind = kind;
    this.ecode = ecode;
    withInfo(this, info);
  }
}

export interface StepOptions<V extends VerbName> {
  /**
   * The verb and arguments that undo this step. They are recorded before the step begins, so that a later
   * leader can undo it without running the opcode.
   */
  readonly undo?: { [U in VerbName]: { verb: U; args: NodeVerbs[U]['args'] } }[VerbName];
  /** If true, the loss of the node does not fail the opcode, and the step returns null. */
  readonly tolerate_lost?: boolean;
  /** Computes configuration changes to commit in one entry with the step's result. */
  readonly commit?: (result: NodeVerbs[V]['result']) => readonly JobCommand[];
}

/** The interface through which an opcode does everything that has an effect or can vary between runs. */
export interface OpContext {
  readonly job: number;
  readonly op: number;
  /**
   * The current state. A decision that is based on it must be made inside `learn`, or be checked again by a
   * condition in a command.
   */
  readonly state: StateView;
  /** Runs a verb on a node as a recorded step. A replay returns the recorded result. */
  step<V extends VerbName>(
    name: string,
    node: string,
    verb: V,
    args: NodeVerbs[V]['args'],
    options?: StepOptions<V>,
  ): Promise<NodeVerbs[V]['result']>;
  /**
   * Changes the configuration, and returns the result of each command. A refusal becomes an {@link OpError}.
   * @param undo The commands that restore the configuration if the op is rolled back.
   * @param extra Commands that follow `commands` in the same entry. A replay does not compare them, so a
   * release that lacks them can resume the job.
   */
  commit(
    name: string,
    commands: readonly JobCommand[],
    undo?: readonly JobCommand[],
    extra?: readonly JobCommand[],
  ): Promise<readonly unknown[]>;
  /**
   * Runs `fn` and records its result, such as a choice, a time or an ID. A replay returns the recorded result
   * without calling `fn`. The result must be plain data.
   */
  learn<T>(name: string, fn: () => T | Promise<T>): Promise<T>;
  /** After this call, a failure no longer rolls the op back. The changes stay, and the error is reported. */
  pointOfNoReturn(): void;
  time(): Promise<number>;
  uuid(name: string): Promise<string>;
  log(text: string, kind?: 'message' | 'warning'): Promise<void>;
  /**
   * Writes a job log entry of Ganeti's type `remote-import`. It tells the tool that moves an instance to this
   * cluster where to send the disks.
   */
  logImport(offer: ImportOffer): Promise<void>;
  /** Sends a progress message to the job's watchers. It is not recorded. */
  progress(p: Progress): void;
  /**
   * Sleeps until a recorded time, so that a new leader sleeps only for the remainder. A cancellation
   * interrupts it.
   */
  sleep(name: string, ms: number): Promise<void>;
  /** Throws if cancellation was requested. Every step calls this automatically. */
  checkCanceled(): void;
  readonly ports: Pick<
    OpsPorts,
    | 'placement'
    | 'forecast'
    | 'problems'
    | 'query'
    | 'live'
    | 'evidence'
    | 'barLease'
    | 'removeMember'
    | 'voters'
    | 'leader'
    | 'measuredLoad'
    | 'periodLoads'
    | 'sites'
  >;
}

/**
 * What an op does to the guest of an instance that it has locked, and therefore whether a repair interrupts
 * it.
 * - `none`: it neither stops nor starts the guest. Every urgent repair interrupts it.
 * - `power`: it may have stopped the guest on purpose. It is interrupted only if the guest's node is lost.
 * - `ownership`: it gives the instance to another node or cluster, or removes it. Repair waits for it.
 */
export type GuestEffect = 'none' | 'power' | 'ownership';

export interface Opcode<P> {
  readonly id: string;
  /** Increment this when the opcode's steps, their order or their arguments change. */
  readonly version: number;
  /** The hook scripts that run before and after the opcode. Undefined if it has no hooks. */
  readonly hooks?: HookSpec;
  readonly rights: OpRights;
  /**
   * Validates and fills the parameters; throws an {@link OpError} `wrong_input` naming the parameter, its
   * value and what was expected.
   */
  parse(input: OpInput): P;
  /** Ganeti's one-line summary, e.g. `INSTANCE_CREATE(web1)`. */
  summary(params: P): string;
  locks(params: P, state: StateView): readonly LockWish[];
  /**
   * Returns the op's effect on the guest of the named instance. If it is undefined, the effect is `power`.
   */
  effectOnGuest?(params: P, instance_name: string): GuestEffect;
  /**
   * Returns the locks that the op still needs until its end, including a rollback, once the state shows which
   * nodes it has chosen. Returns null while it needs all of its locks.
   * @param plan The result of its first step, `plan`, or null if that is not available yet.
   */
  locksLeft?(params: P, state: StateView, plan: unknown): readonly LockWish[] | null;
  /**
   * Set this if the opcode mainly waits for child jobs. It then does not count against `max_running_jobs`,
   * because it could otherwise wait forever for its children to get a slot. It must not take the `cluster`
   * lock either, because a job that waits for that lock exclusively would block the children.
   */
  readonly waits_for_jobs?: true;
  run(ctx: OpContext, params: P): Promise<unknown>;
}

/** A progress message for the watchers of a job. */
export interface JobProgress {
  readonly job: number;
  readonly op: number;
  readonly step: string;
  readonly progress: Progress;
}

export interface JobEngine {
  /**
   * Starts running jobs as the leader of this term. The first entry of the term must already be applied. A
   * second call for the same term does nothing.
   */
  start(term: number): void;
  /** Stops the engine immediately. Running jobs do not continue, and nothing more is proposed. */
  stop(): void;
  /** Must be called after every applied batch while started (new jobs, cancellations). */
  wake(): void;
  /**
   * Must be called when a node has sent a report, or when new fencing evidence may exist. Jobs wait for both,
   * and neither arrives through the Raft log.
   */
  nodesChanged(): void;
  onProgress(handler: (p: JobProgress) => void): () => void;
  /** Describes what a job is waiting for. Returns null if it is not waiting. */
  why(job: number): string | null;
  wait(job: number): JobWait;
  /**
   * Returns the last progress message of a running job's opcode, not counting those of its steps. Returns
   * null if there is none.
   */
  doing(job: number): string | null;
}

export type { LockRequest, OpInput, OpLogLine };

export interface SharedPoolSpace {
  readonly location: string;
  readonly total_mib: number;
  readonly free_mib: number;
  /** Why the pool cannot be read; its sizes are 0 then. */
  readonly problem?: string;
}

/** How the writes to a mirrored disk reach its secondary replica. */
export interface WritePath {
  readonly fast: boolean;
  /** Which guest operations free space on both replicas: only writing zeros, or discards as well. */
  readonly frees?: 'zeros' | 'discards';
}

/**
 * Runs a read-only verb on a node without a step, for a preview. Resolves to null if the node's release
 * cannot do that.
 * @throws OpError if the verb fails, or the node does not answer in time.
 */
export type AskNode = (
  node_uuid: string,
  verb: VerbName,
  args: unknown,
) => Promise<{ readonly result: unknown } | null>;

/**
 * Returns a queue for a hypothetical cluster. Its choices reserve nothing in the real one.
 * @param claims Returns the space that is taken there, but that the nodes report as free.
 */
export type SupposePlacement = (
  state: StateView,
  live: (node_uuid: string) => LiveNode | undefined,
  claims: () => readonly PoolClaim[],
) => PlacementQueue;
