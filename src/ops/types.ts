/**
 * Opcodes as durable functions, and what the job engine needs from the world. An opcode runs on the leader;
 * whatever it does or learns goes through {@link OpContext}, is recorded in the log before the next step
 * begins, and is not done again when another leader runs the function from the top.
 */

import type { StateView } from '../config/api.ts';
import type { Command } from '../config/commands.ts';
import type { KnownLevels } from '../config/levels.ts';
import type { LockRequest, OpInput, OpLogLine } from '../config/model.ts';
import type { StandbyCheck, StandbyQuestion, SwitchQuestion } from '../config/sites/standby-check.ts';
import type { StorageHang } from '../drivers/hypervisor/storage-hangs.ts';
import type { BrokenNic } from '../drivers/network/types.ts';
import { type ErrorInfo, withInfo } from '../errors/error-info.ts';
import type { TaskEnv } from '../runtime/task.ts';
import type { LockWish } from './engine/locks.ts';
import type { HookSpec } from './hooks/hook-spec.ts';
import type { ProbeReport } from './host-problems.ts';
import type { PlacementQueue } from './placement-types.ts';
import type { OpRights } from './rights.ts';
import type { ImportOffer } from './verbs/export-verbs.ts';
import type { NodeCopy, NodeVerifyReport } from './verbs/host-verbs.ts';
import type { NodeVerbs, VerbName } from './verbs/node-verbs.ts';

/** Identifies one step for ever: the node joins a second call with the same key to the first. */
export interface StepKey {
  readonly job: number;
  readonly op: number;
  readonly step: number;
  /** true for the call that undoes the step. */
  readonly undo: boolean;
}

type Queried = 'cluster' | 'os' | 'extstorage';

/**
 * A query of a job. `cells`: each value with its status; `values`: bare rows, and an unknown field is an
 * error.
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

/** What jobs ask of another site. */
export interface SitePorts {
  /** Exchanges the roles now. It resolves with null once the answer is applied, or with the problem. */
  contact(site: string): Promise<string | null>;
  /** Whether these standbys of this site would work. */
  checkHere(questions: readonly StandbyQuestion[]): Promise<readonly StandbyCheck[]>;
  /**
   * The same for that site. Null if it runs an earlier release, which answers only `warnings` and
   * `obstacles`.
   */
  checkThere(site: string, questions: SwitchQuestion[]): Promise<readonly StandbyCheck[] | null>;
  /** Those of the standbys at that site, by UUID. */
  warnings(site: string): Promise<ReadonlyMap<string, readonly string[]>>;
  /** For each instance, why that site could not take it over. */
  obstacles(
    site: string,
    instances: { instance: string; start: boolean }[],
  ): Promise<readonly (string | null)[]>;
  /** Those of the instances that run at that site with a secondary replica out of sync. */
  outOfSync(site: string, instances: string[]): Promise<readonly string[]>;
  /**
   * Begins or continues the comparison of the standbys at that site. Null if its feature level is too low.
   */
  verify(site: string, instances: string[], since: number | null): Promise<StandbyChecks | null>;
}

export interface StandbyChecks {
  readonly since: number;
  /** How many standbys are still to be compared. */
  readonly pending: number;
  readonly findings: { instance: string; text: string; failed: boolean }[];
}

/** What the engine needs. `propose` rejects with ConsensusError-like errors (`code`, `outcome`). */
export interface OpsPorts {
  /** Whether many agents get too little CPU time. If it is absent, they never do. */
  isOverloaded?(): boolean;
  /** The leader's own applied state; changes only between awaits. */
  readonly state: StateView;
  propose(command: Command): Promise<{ index: number; value: unknown }>;
  /**
   * Calls a verb on a node for a step that is open at `index`; resolves with its result. Rejects with
   * {@link NodeCallError}. Retries by itself while the node is not lost; ends with `node-lost` when it is.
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
  /**
   * Resolves when the node's agent answers. It retries and rejects like {@link OpsPorts.call}, but needs no
   * step.
   */
  ping(node_uuid: string, signal: AbortSignal): Promise<void>;
  /**
   * Waits a few seconds for a node to apply the present filters, and says why it has not. It never rejects.
   */
  filterProblems(node_uuid: string): Promise<readonly string[]>;
  /** Absent in tests without a second site. */
  readonly sites?: SitePorts | undefined;
  /** Where instances go. */
  readonly placement: PlacementQueue;
  /** The number of CPUs that each instance keeps busy, by UUID. Absent in tests. @throws OpError */
  measuredLoad?(): Promise<Readonly<Record<string, number>>>;
  /** Answers in Ganeti's form, from what the leader knows now. @throws OpError */
  query(question: Question): Promise<unknown>;
  /** Live data of nodes, as of their last lease renewal; undefined when the leader has none. */
  live(node_uuid: string): LiveNode | undefined;
  /**
   * Whether the leader, right now, may act on this node's loss (evidence), and by what; with `instance_uuid`,
   * or on its having given up that instance.
   */
  evidence(node_uuid: string, instance_uuid?: string): import('../config/model.ts').Evidence | null;
  /**
   * From now until the returned function is called, this node is granted no lease (docs/internals/fencing.md,
   * rule 4 for the leader).
   */
  barLease(node_uuid: string): () => void;
  /** Removes a member from the Raft group before its node object goes. */
  removeMember(member: number): Promise<void>;
  /**
   * What the failure of each of these nodes would do, by their UUIDs. Absent: only capacity is judged.
   * @throws OpError
   */
  forecast?(
    nodes: readonly string[],
  ): Promise<readonly import('./planning/failure-forecast.ts').FailureForecast[]>;
  /** Member numbers of the voters, both halves of a joint configuration. */
  voters(): readonly number[];
  /** uuid of the node that leads. */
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

/** Only a `working` balloon is relied on. The guide explains each state (docs/guide/memory.md). */
export type BalloonState =
  | 'fixed'
  | 'manual'
  | 'booting'
  | 'testing'
  | 'working'
  | 'no-driver'
  | 'not-following';

export type { NodeCopy };

export interface LiveNode extends DiskSpace {
  readonly boot: number;
  readonly total_memory_mib: number;
  readonly free_memory_mib: number;
  /**
   * With automatic ballooning: the memory for guests, the part that no guest can claim now, and what guests
   * have given up.
   */
  readonly ballooning?: {
    readonly capacity_mib: number;
    readonly spare_mib: number;
    readonly withheld_mib: number;
  };
  readonly cpus: number;
  /** What new KVM guests get. Absent: not known. */
  readonly accelerator?: import('../drivers/hypervisor/types.ts').HostAccelerator;
  /** What the CPUs are made of. Absent: not known. */
  readonly threads_per_core?: number;
  readonly numa_nodes?: number;
  readonly sockets?: number;
  /** Absent if the node has only one NUMA node, or runs an older release. */
  readonly numa?: readonly import('../drivers/hypervisor/types.ts').NumaResources[];
  readonly hugetlbfs?: readonly string[];
  /** Absent if the node has mounted no huge pages, or runs an older release. */
  readonly huge_pages?: readonly import('../drivers/hypervisor/types.ts').HugePages[];
  /**
   * The node's own {@link DiskSpace} is that of the file storage directory. Absent: no enabled template uses
   * a volume group, or it is not measured yet.
   */
  readonly volume_group?: DiskSpace & {
    /** With exclusive storage: its physical volumes, and the empty ones. */
    readonly spindles?: { readonly total: number; readonly free: number };
    /** Its logical sector size. Earlier releases do not report it. */
    readonly sector_bytes?: number;
    /** The thin pool that the node's disks inherit. */
    readonly thin_pool?: DiskSpace;
  };
  /** By disk template, for `sharedPoolTemplates`. A pool that is not measured yet is absent. */
  readonly shared_pools?: Readonly<Record<string, SharedPoolSpace>>;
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
    /** Disks, by index, that are full: it stands still until there is room. */
    readonly full_disks?: readonly number[];
    readonly storage_hang?: StorageHang;
    readonly halt?: import('../drivers/hypervisor/types.ts').GuestHalt;
  }[];
  /** The UUIDs of the instances whose killed processes cannot exit. They are not among `guests`. */
  readonly stuck_guests?: readonly string[];
  /**
   * Disks whose second copies it brings up to date now, or cannot for a reason that the other node gave.
   * Absent: none.
   */
  readonly mirrors?: readonly {
    readonly disk: string;
    readonly left_bytes: number;
    /** An estimate, once the resync has advanced. */
    readonly left_s?: number;
    readonly problem?: string;
    /** It has failed for as long as a lost host is waited for: `since` of the pair that is meant. */
    readonly keeps_failing?: number;
    /** It has not advanced for a minute, or its attempts keep failing. */
    readonly stalled?: true;
    /** Why they fail. */
    readonly stall_cause?: string;
  }[];
  /** By the UUID of each primary disk that is connected to its secondary. */
  readonly write_paths?: Readonly<Record<string, WritePath>>;
  readonly os: readonly string[];
  /** Feature levels that its agent knows. Absent: the first. */
  readonly levels?: KnownLevels;
  /** The version of its agent. Absent: 0.1.0. */
  readonly version?: string;
  /** Names of the instances that it has backups of. Absent: none. */
  readonly backups?: readonly string[];
  /**
   * Path of the program that would reboot it, which it lacks. Absent: it has one, or its agent does not say.
   */
  readonly no_reboot_program?: string;
  /** Its agent is carrying out a planned shutdown. */
  readonly shutting_down?: true;
  /** What the host says to be wrong with itself. Absent: nothing. */
  readonly ailing?: string;
  /** Storage directories that hang or fail, a sentence each. Absent: none. */
  readonly storage_problems?: readonly string[];
  /** The reason of each storage problem. Releases up to 0.2.0 do not report them. */
  readonly storage_reasons?: readonly ErrorInfo[];
  /** Filters and network services that fail, or were just repaired. Absent: none. */
  readonly network_problems?: readonly string[];
  /** The NICs of its running guests that it cannot restore. Absent: none. */
  readonly broken_nics?: readonly BrokenNic[];
  /** The copies of other nodes that it has refused. Absent: none. */
  readonly copies?: readonly NodeCopy[];
  /** Earlier releases have no probes. */
  readonly probes?: ProbeReport;
  /** Guests that shut themselves down here, and the epoch that they had. Absent: none. */
  readonly ended?: readonly { readonly uuid: string; readonly epoch: number }[];
  /**
   * How the guests that should run here have ended, until they run again. Absent: none, or an earlier
   * release.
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
   * `failed`: the node tried and says why. `node-lost`: evidence ended the step. `refused`: step closed,
   * stale term or no lease. `canceled`: by signal.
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
 * An operator-visible failure, with Ganeti's class and code: [class, [message, ecode]] is the op's result.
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
   * What undoes this step, as data: recorded before the step begins, so that a leader that never saw the
   * opcode run can undo it.
   */
  readonly undo?: { [U in VerbName]: { verb: U; args: NodeVerbs[U]['args'] } }[VerbName];
  /** The node being lost does not fail the opcode: the step ends with null. */
  readonly tolerate_lost?: boolean;
  /** Computes configuration changes to commit in one entry with the step's result. */
  readonly commit?: (result: NodeVerbs[V]['result']) => readonly Command[];
}

/** All of a durable function's dealings with the world. */
export interface OpContext {
  readonly job: number;
  readonly op: number;
  /**
   * The state as of now; anything decided from it must go through `learn`, or be re-checked by a condition in
   * a command.
   */
  readonly state: StateView;
  /** A recorded act on a node. Returns the recorded result on replay. */
  step<V extends VerbName>(
    name: string,
    node: string,
    verb: V,
    args: NodeVerbs[V]['args'],
    options?: StepOptions<V>,
  ): Promise<NodeVerbs[V]['result']>;
  /**
   * Changes the configuration; a refusal becomes an {@link OpError}. Returns each command's apply value.
   * @param undo restores the configuration when the job is undone
   * @param extra follow `commands` in the same entry. A replay does not compare them, so a release that lacks
   * them can resume the job.
   */
  commit(
    name: string,
    commands: readonly Command[],
    undo?: readonly Command[],
    extra?: readonly Command[],
  ): Promise<readonly unknown[]>;
  /** Records what `fn` found (a choice, a time, an id, a reading): plain data. */
  learn<T>(name: string, fn: () => T | Promise<T>): Promise<T>;
  /** From here on the op is not undone by a failure: what was built stays, the error is reported. */
  pointOfNoReturn(): void;
  time(): Promise<number>;
  uuid(name: string): Promise<string>;
  log(text: string, kind?: 'message' | 'warning'): Promise<void>;
  /**
   * Tells whoever moves an instance here where its disks are taken: a line of Ganeti's log type
   * `remote-import`.
   */
  logImport(offer: ImportOffer): Promise<void>;
  /** Not recorded: shown to whoever watches. */
  progress(p: Progress): void;
  /** Sleeps durably: a new leader sleeps only the rest. Interrupted by cancellation. */
  sleep(name: string, ms: number): Promise<void>;
  /** Throws if cancellation was requested. Called by every step by itself. */
  checkCanceled(): void;
  readonly ports: Pick<
    OpsPorts,
    | 'placement'
    | 'forecast'
    | 'query'
    | 'live'
    | 'evidence'
    | 'barLease'
    | 'removeMember'
    | 'voters'
    | 'leader'
    | 'measuredLoad'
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
  /** Raise when steps, their order or their arguments change. */
  readonly version: number;
  /** The hook scripts that run before and after it. Absent: none. */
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
  /** Absent: `power`. */
  effectOnGuest?(params: P, instance_name: string): GuestEffect;
  /**
   * Those that it needs from now to its end, undoing included, once the state shows what it has chosen; null:
   * still all.
   * @param plan what its first step, `plan`, has recorded; null: nothing yet
   */
  locksLeft?(params: P, state: StateView, plan: unknown): readonly LockWish[] | null;
  /**
   * It spends its time waiting for jobs of its own: it counts not against the number of running jobs, or it
   * might wait for ever. Nor may it take the lock `cluster`: whoever waited for that would stand between it
   * and them.
   */
  readonly waits_for_jobs?: true;
  run(ctx: OpContext, params: P): Promise<unknown>;
}

/** What watchers see of a job, besides state changes. */
export interface JobProgress {
  readonly job: number;
  readonly op: number;
  readonly step: string;
  readonly progress: Progress;
}

export interface JobEngine {
  /** Takes up the leader's duty for this term; the own-term entry must be applied. Idempotent per term. */
  start(term: number): void;
  /** Stops at once: nothing that was begun goes on, no proposal leaves afterwards. */
  stop(): void;
  /** Must be called after every applied batch while started (new jobs, cancellations). */
  wake(): void;
  /**
   * Must be called when a node has reported, or evidence may have come: jobs wait for these, which are in no
   * entry.
   */
  nodesChanged(): void;
  onProgress(handler: (p: JobProgress) => void): () => void;
  /** What a waiting job waits for, in words; null when it does not wait. */
  why(job: number): string | null;
  wait(job: number): JobWait;
  /** What a job that runs last told of itself, beside its steps; null: nothing. */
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
  /** What frees space on both replicas: the zeros that the guest writes, or its discards as well. */
  readonly frees?: 'zeros' | 'discards';
}
