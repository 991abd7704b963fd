/**
 * The objects of a cluster, with Ganeti's names, fields and units (memory and disk sizes in MiB, times in seconds as
 * floats), so that existing tools understand them. Plain data, treated as immutable: a change replaces the object.
 */

import type * as is from './object-schemas.ts';
import type { Infer } from './table-schema.ts';
import type { Params } from './value-types.ts';

export type { Params };

interface Item {
  readonly uuid: string;
  readonly serial_no: number;
  readonly ctime: number;
  readonly mtime: number;
}

export interface Tagged {
  /** Sorted, unique. */
  readonly tags: readonly string[];
}

/** The parameters of leases, fencing and repair; ha-parameters.ts describes them. */
export interface HaParams extends Infer<typeof is.haParams> {}
export type HostShutdown = NonNullable<HaParams['host_shutdown']>;
export type Admission = NonNullable<Cluster['admission']>;

/** Amounts of what an instance may have, with Ganeti's names; sizes in MiB. */
export interface InstanceSpec {
  readonly 'memory-size': number;
  readonly 'cpu-count': number;
  readonly 'disk-count': number;
  /** Of each disk. */
  readonly 'disk-size': number;
  readonly 'nic-count': number;
  readonly 'spindle-use': number;
}

export interface SpecRange {
  readonly min: InstanceSpec;
  readonly max: InstanceSpec;
}

/** What instances may be like, in Ganeti's wire form (docs/policies.md). */
export interface IPolicy {
  /** An instance has to fit one of them. */
  readonly minmax: readonly SpecRange[];
  /** What capacity is counted in. */
  readonly std: InstanceSpec;
  readonly 'disk-templates': readonly string[];
  /** Virtual CPUs for each CPU of a node. */
  readonly 'vcpu-ratio': number;
  readonly 'spindle-ratio': number;
  /** Memory that guests may be given for each MiB of a node's; 1: none is promised twice. Not Ganeti's. */
  readonly 'memory-ratio': number;
}

/** A group has no standard spec of its own. */
export type GroupIPolicy = Partial<Omit<IPolicy, 'std'>>;

/** cluster-parameters.ts describes most of its fields. */
export interface Cluster extends Infer<typeof is.cluster> {}

/** Moves that the cluster makes by itself. Gains are differences of the score (docs/placement.md). */
export interface Balancing {
  readonly moves_per_hour: number;
  /** Nothing begins until all moves together would gain so much; once begun, it goes on as long as one gains `min_gain`. */
  readonly start_gain: number;
  readonly min_gain: number;
  /** What a move must gain beyond that for each GiB that it copies, and for each second that its instance stands still. */
  readonly gain_per_gib: number;
  readonly gain_per_down_s: number;
  /** Instances that cannot be migrated may be stopped and started elsewhere. */
  readonly allow_restart: boolean;
}

export interface NodeGroup extends Item, Tagged, StaticState {
  readonly name: string;
  readonly alloc_policy: 'preferred' | 'last_resort' | 'unallocable';
  readonly ndparams: Params;
  readonly diskparams: { readonly [template: string]: Params };
  /** What differs from the cluster's. Absent in states of early versions. */
  readonly ipolicy?: GroupIPolicy;
  /** Networks that its nodes reach, by uuid, and how: `mode`, `link`, `vlan`. Absent: none. */
  readonly networks?: { readonly [network: string]: Params };
}

/**
 * Addresses that instances are given. Which are in use is told by the NICs alone: what is stored here is only what nobody
 * may be given, so that a pool's size costs nothing.
 */
export interface Network extends Item, Tagged {
  readonly name: string;
  /** Prefix, `10.0.0.0/8`; null: none. It has this or `network6`, or both. */
  readonly network: string | null;
  readonly gateway: string | null;
  readonly network6: string | null;
  readonly gateway6: string | null;
  /** Of the MAC addresses that are drawn for its NICs; null: the cluster's. */
  readonly mac_prefix: string | null;
  /** Addresses of either family that are others': `FIRST` or `FIRST-LAST`, in order, none touching the next. */
  readonly reserved: readonly string[];
}

export type NodeHealth = 'member' | 'lost' | 'fenced' | 'returning';

export interface Node extends Item, Tagged, StaticState {
  readonly name: string;
  /** The member number in the Raft group; never used again. */
  readonly member: number;
  readonly peer_id: string;
  /** The life of its agent that asked to join, and had begun as no member: it may ask again. Absent for the founder. */
  readonly joined_in?: string;
  /** Multiaddrs where the mesh reaches it. */
  readonly addresses: readonly string[];
  readonly primary_ip: string;
  readonly secondary_ip: string;
  /** uuid of its node group. */
  readonly group: string;
  readonly offline: boolean;
  readonly drained: boolean;
  readonly master_candidate: boolean;
  readonly master_capable: boolean;
  readonly vm_capable: boolean;
  readonly ndparams: Params;
  /** What the last out-of-band command to switch it made of it (Ganeti's record, no proof of anything). Absent: true. */
  readonly powered?: boolean;
  /** Absent: never. */
  readonly power_off?: PowerOff;
  /** Absent: none is given of this boot. */
  readonly word?: Word;
  /** Its host is shut down in order, and what the node is to be when that is back; until then it takes nothing. Absent: it is not. */
  readonly returns?: 'drained' | 'undrained';
  /** What the host reports to be wrong with itself, or a leader finds. Absent: nothing. */
  readonly ailing?: Ailing;
  /** Absent: it was never suspect or repaired. */
  readonly noted?: Noted;
  /** When it was lost, within an hour of the last time and since it was last undrained. Absent: never. */
  readonly losses?: readonly number[];
  /** Operations for which it has hook scripts, such as `instance-add-pre` (docs/hooks.md). Absent: none. */
  readonly hooks?: readonly string[];
  /** Absent: none. */
  readonly watchdog?: NodeWatchdog;
  /** The disarming after which it has not said yet that its keeper is armed again: until then its silence proves nothing. */
  readonly disarmed?: string;
  /** The private half of the cluster's `secrets_key`, sealed to this node's own key. Absent: it was not given it yet. */
  readonly secrets_key?: string;
  /** The highest boot number this node was seen with; ownership is good for one boot. */
  readonly boot: number;
  readonly health: NodeHealth;
  readonly health_since: number;
  readonly health_reason: string;
}

/** The last time that a leader had a silent node switched off by itself. */
export interface PowerOff {
  /** Of the node. */
  readonly boot: number;
  readonly time: number;
  /** In this boot. */
  readonly tries: number;
  /** `begun`: its end was not recorded (yet). `done`: the program said so; whether the host is off its status tells. */
  readonly state: 'begun' | 'done' | 'failed';
  readonly reason: string;
  /** What came of it; '' while it is begun. */
  readonly result: string;
}

/** What a leader says of a node beside its health; `heard` ends the other two. Nothing is decided by it. */
export interface NodeNote {
  readonly uuid: string;
  readonly condition: 'suspect' | 'repaired' | 'heard';
  readonly reason: string;
}

/** The last {@link NodeNote}, and how many there were. */
export interface Noted extends Omit<NodeNote, 'uuid'> {
  readonly time: number;
  readonly suspect_count: number;
  readonly repaired_count: number;
}

/** A host that runs and says that it will not for long: memory, disks, whatever its operator has it look at. Or its clock is wrong. */
export interface Ailing {
  readonly since: number;
  readonly text: string;
  /** By which fraction its clock runs faster than those of the others; less than 0: slower. Absent: it is as good as theirs. */
  readonly clock_off?: number;
}

/** What resets a host whose keeper stands still (docs/ha.md, "Watchdog"). */
export interface NodeWatchdog {
  /** The driver's name for it; '' when it is in use no more. */
  readonly identity: string;
  /** W. In one boot of the host it only rises: a keeper with the longer one may still be at work. */
  readonly timeout_ms: number;
  readonly boot: number;
  /** Why it proves nothing of a host that stands still as a whole; '' when it may. */
  readonly time_only: string;
  /** Absent: never seen to reset the host. */
  readonly test?: WatchdogTest;
}

/** The host was not petted any more, lived for so long, and came back in a later boot. */
export interface WatchdogTest {
  readonly identity: string;
  readonly timeout_ms: number;
  /** The boot that it ended. */
  readonly boot: number;
  readonly lived_ms: number;
}

/** An operator's word that a host is off, and will not come back with what it ran. It is about this boot and no other. */
export interface Word {
  readonly boot: number;
  /** Whose it is. */
  readonly by: string;
  readonly time: number;
  /** How they know; may be ''. */
  readonly text: string;
}

/** Who may run an instance. Every change raises `epoch` and is conditional on the old one. */
export interface Owner {
  /** uuid of the node. */
  readonly node: string;
  readonly boot: number;
  readonly epoch: number;
}

/** Why it was permitted to start an instance elsewhere (docs/ha.md, "Evidence"). */
export interface Evidence {
  readonly kind: 'create' | 'stopped' | 'migrated' | 'boot' | 'power' | 'released' | 'word' | 'horizon';
  readonly text: string;
}

export interface OwnerChange extends Owner {
  readonly time: number;
  readonly evidence: Evidence;
  readonly from: Owner | null;
}

export interface Nic {
  readonly uuid: string;
  readonly name: string | null;
  readonly mac: string;
  /** The first of its addresses, an IPv4 one if it has any. */
  readonly ip: string | null;
  /** Absent: none but `ip`. */
  readonly more_ips?: readonly string[];
  /** uuid */
  readonly network: string | null;
  /** Only what the NIC itself sets of mode, link, vlan: nothing in a network. */
  readonly nicparams: Params;
  /** PCI slot that it had in Ganeti: guests name NICs by it (`ens13`). Absent: wherever the hypervisor puts it. */
  readonly slot?: number;
}

/** A live migration under way (docs/migration.md): while it is recorded, nobody lets the guest go on by himself. */
export interface Migration {
  /** The job that does it. */
  readonly job: number;
  /** Where the guest's copy waits: uuid of the node, and its boot. */
  readonly node: string;
  readonly boot: number;
  /** What the instance gets with the switch: the copy was started for this epoch, and guarded so or not. */
  readonly epoch: number;
  readonly guarded: boolean;
}

export type AdminState = 'up' | 'down' | 'offline';

export interface Instance extends Item, Tagged {
  readonly name: string;
  /** uuid of the node that owns it (always equal to `owner.node`). */
  readonly primary_node: string;
  /** `name` or `name+variant`; '' for none. */
  readonly os: string;
  readonly hypervisor: string;
  readonly hvparams: Params;
  readonly beparams: Params;
  readonly osparams: Params;
  /** Values sealed. Absent: none. */
  readonly osparams_private?: Params;
  /** Only reserved: no host has anything of it, nor of its disks, and it is never up. Absent: it is real. */
  readonly forthcoming?: true;
  readonly admin_state: AdminState;
  readonly admin_state_source: 'admin' | 'user';
  readonly disk_template: string;
  /** uuids in order. */
  readonly disks: readonly string[];
  readonly nics: readonly Nic[];
  /** What it has lost, or had otherwise, and its guest may use until it ends (apply-retired.ts). Absent: nothing. */
  readonly retired?: {
    /** `keep`: it is detached then, not deleted. */
    readonly disks: readonly { readonly uuid: string; readonly keep: boolean }[];
    readonly nics: readonly Nic[];
  };
  readonly owner: Owner;
  /**
   * The owner's keeper ends the guest by itself once its lease has run out: only then may silence alone have it started
   * elsewhere. Decided with each epoch, as the keeper learns it when the guest is started.
   */
  readonly guarded: boolean;
  /** Absent: none. */
  readonly migration?: Migration;
  /**
   * Post-copy: the guest runs, and part of its memory may still be in its former process alone, which stands still there
   * until this job has seen all of it arrive, or is over. Absent: nothing of it is elsewhere.
   */
  readonly memory_from?: Owner & { readonly job: number };
  /** uuid of the drained node that it left, and goes back to with `node undrain`. Absent: it is where it belongs. */
  readonly home?: string;
  /** Its node has ended it and never starts it again under this epoch (docs/ha.md, `released`). Absent: not in the present one. */
  readonly released?: { readonly epoch: number; readonly text: string };
  /**
   * The highest epoch that a migration has named, since a copy that never got it may be there still; or that voters which were
   * lost may have named. Absent: no higher than the owner's.
   */
  readonly last_epoch?: number;
  /** The last eight changes of owner, newest last. */
  readonly owner_log: readonly OwnerChange[];
}

/**
 * Where the copies of a mirrored disk are, and which of them count (docs/mirror.md). What decides is this, never what
 * lies on a host.
 */
export interface DiskMirror {
  /** uuids of the two nodes that have a copy; the owner's is one of them, and the only one where there is no second copy. */
  readonly nodes: readonly string[];
  /** Raised whenever another set of copies begins to count, so that what was allowed under the last one is over. */
  readonly epoch: number;
  /** uuids of the nodes whose copies have every write that was acknowledged; the owner's always. */
  readonly in_sync: readonly string[];
  /**
   * The epoch with which these two became a pair: who remembers what differs since an earlier one remembers another second
   * copy.
   */
  readonly since: number;
  /**
   * Both copies are the same, byte by byte: the guest ended with nothing in flight, and nobody has written since. Whoever
   * is to write takes it away first. Absent: not known.
   */
  readonly even?: true;
  /**
   * The second copy counted until the cluster was recovered, as far as this log knows, and the owner was not seen since: a
   * person may have the guest go on from it. Where the owner's copy has failed it stays so, seen or not, until a person has chosen.
   */
  readonly doubted?: true;
  /** The owner's copy has answered its guest with an error, and may lack what the other has. Until another node owns it. */
  readonly own_failed?: true;
  /** uuids of nodes that had a copy, and may have it still: they remove it by themselves. Absent: none. */
  readonly stale?: readonly string[];
}

export interface Disk extends Item {
  readonly name: string | null;
  /** The name of its disk template. */
  readonly dev_type: string;
  /** MiB. */
  readonly size: number;
  readonly mode: 'rw' | 'ro';
  /** file and sharedfile: [driver, absolute path]. */
  readonly logical_id: readonly (string | number)[];
  readonly iv_name: string;
  /** uuid; '', like `iv_name`, while it is detached. */
  readonly instance: string;
  /** Absent: an instance has it. */
  readonly detached?: {
    /** uuid of the node that has its data; null: all reach it. */
    readonly node: string | null;
    /** uuid of the instance that had it last, which may be gone. */
    readonly from: string;
  };
  /** Of template `mirror`, and of no other. */
  readonly mirror?: DiskMirror;
}

export type OpStatus = 'queued' | 'waiting' | 'canceling' | 'running' | 'canceled' | 'success' | 'error';

/** An opcode's parameters as submitted: `OP_ID` names it (Ganeti's wire form). */
export interface OpInput {
  readonly OP_ID: string;
  readonly [key: string]: unknown;
}

/** [serial, [seconds, microseconds], type, text]: Ganeti's op log line. */
export type OpLogLine = readonly [number, readonly [number, number], string, unknown];

export interface JobOp {
  readonly input: OpInput;
  /** Version of the opcode's code that began it; a replay by another version is refused. 0 until begun. */
  readonly version: number;
  readonly status: OpStatus;
  readonly result: unknown;
  /** At most 1,000 lines; the oldest go first. */
  readonly log: readonly OpLogLine[];
  readonly priority: number;
  readonly start_timestamp: number | null;
  readonly exec_timestamp: number | null;
  readonly end_timestamp: number | null;
}

export interface LockRequest {
  /** `cluster`, `group/UUID`, `node/UUID`, `instance/NAME`, `network/UUID`; NAME may not exist yet. */
  readonly name: string;
  readonly exclusive: boolean;
}

export interface Job {
  readonly id: number;
  readonly request_id: string;
  readonly ops: readonly JobOp[];
  readonly status: OpStatus;
  /** Jobs that must have ended in one of the named states ([] = any final state). */
  readonly depends: readonly { readonly job: number; readonly states: readonly OpStatus[] }[];
  /** What it holds while it runs; a new leader takes these again before anything else is granted. */
  readonly locks: readonly LockRequest[];
  readonly cancel_requested: boolean;
  /** Why it waits, or will at its next place to wait, until somebody lets it go on. Absent: it does not. */
  readonly hold?: string;
  readonly received_timestamp: number;
  readonly start_timestamp: number | null;
  readonly end_timestamp: number | null;
  readonly reason: readonly (readonly [string, string, number])[];
}

export type FilterAction = 'ACCEPT' | 'PAUSE' | 'REJECT' | 'CONTINUE' | readonly ['RATE_LIMIT', number];

/** A rule of the job queue (Ganeti's gnt-filter). */
export interface JobFilter {
  readonly uuid: string;
  /** The highest job id of when it was made or replaced. */
  readonly watermark: number;
  /** The lowest is looked at first; among equals that with the lower watermark, then uuid. */
  readonly priority: number;
  /** All must hold: what is looked at (`jobid`, `opcode`, `reason`), and an expression (job-filter.ts). */
  readonly predicates: readonly (readonly [string, unknown])[];
  readonly action: FilterAction;
  readonly reason_trail: Job['reason'];
}

/** One recorded step of a running job; removed when the job has ended. Key: `JOB/OP/STEP`, each padded so that keys sort. */
export interface Step {
  readonly job: number;
  readonly op: number;
  readonly step: number;
  readonly name: string;
  /** uuid of the node that acts; '' for the leader itself. */
  readonly node: string;
  readonly verb: string;
  /** Hash of verb and arguments: a replay that asks for something else stops loudly. */
  readonly args_hash: string;
  readonly args: unknown;
  /** What to call on the same node if the job is undone; null: nothing to undo. */
  readonly undo: { readonly verb: string; readonly args: unknown } | null;
  readonly status: 'open' | 'done' | 'failed' | 'node-lost' | 'undone';
  readonly result: unknown;
}

/** A one-time permission to join. Only the secret's SHA-256 is here. */
export interface JoinToken {
  readonly id: string;
  readonly secret_hash: string;
  readonly expires: number;
  /** '' until used; then the peer that it is bound to, so that this peer's retry works and no other's. */
  readonly used_by: string;
  readonly group: string;
  readonly master_capable: boolean;
  readonly vm_capable: boolean;
  readonly node?: JoinSettings;
}

/** What else a node is to have from the moment it joins. */
export type JoinSettings = Partial<Pick<Node, 'secondary_ip' | 'ndparams'>> & StaticState;

/** What operators say of the resources of hosts. Recorded and told, as in Ganeti: placement goes by what nodes report. */
export interface StaticState {
  readonly hv_state_static?: { readonly [hypervisor: string]: Params };
  readonly disk_state_static?: { readonly [template: string]: { readonly [name: string]: Params } };
}

/** Lets its bearer use the remote API. Kept under its name. */
export interface ApiToken {
  readonly name: string;
  /** Tells its jobs from those of an earlier one of that name. */
  readonly uuid: string;
  readonly secret_hash: string;
  /** Each `KIND:VERB,…[:NAME]` (api-token.ts). */
  readonly rights: readonly string[];
  /** null: never. */
  readonly expires: number | null;
}

/** The last `cluster recover`: what it began, and whom it has not heard since. */
export interface Recovery {
  readonly generation: number;
  readonly time: number;
  /** uuid of the node that was recovered; the others are of the generation once they were seen in it. */
  readonly node: string;
  /** uuids; `word`: an operator says that it is off. */
  readonly unseen: readonly { readonly node: string; readonly word: boolean }[];
}

export interface Meta {
  readonly next_member: number;
  readonly next_job: number;
  /** Absent in a cluster that was never recovered. */
  readonly recovery?: Recovery;
  /** No new jobs are taken. Absent: they are. */
  readonly queue_drained?: true;
  /** Absent: high availability is armed. */
  readonly disarmed?: Disarmed;
}

/** Nothing is paused, killed, fenced or failed over for a while (docs/ha.md, "Disarming"). */
export interface Disarmed {
  /** Never used again. */
  readonly id: string;
  readonly time: number;
  readonly for_s: number;
}

/** Request ids already accepted, so that no retry makes a job twice. Bounded: the oldest 10,000 are kept. */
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
  api_tokens: ApiToken;
  filters: JobFilter;
  requests: AcceptedRequest;
  meta: Meta;
  networks: Network;
}
export type TableName = keyof Tables;
