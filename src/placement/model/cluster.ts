/**
 * The types that describe a cluster for placement. They are plain, immutable data, whatever their source: the
 * live state, Ganeti's text format, the remote API or an IAllocator request. They hold no references to a
 * running cluster. All sizes are in MiB.
 *
 * Nodes, groups and instances are identified by their index in the cluster's arrays, so that the algorithms
 * can use typed arrays. Fields marked "Skein only" do not exist in Ganeti's htools.
 */

/** Ganeti's disk templates, by name. */
export type DiskTemplate =
  'diskless' | 'file' | 'sharedfile' | 'plain' | 'blockdev' | 'drbd' | 'rbd' | 'ext' | 'gluster' | 'mirror';

/**
 * How a disk template makes an instance's data available on other nodes, which determines how the instance
 * can move.
 */
export type MirrorKind =
  /** The disks are on one node only, so the instance cannot move without copying them. */
  | 'none'
  /** The disks have a replica on a secondary node. */
  | 'internal'
  /** Every node of the group can access the disks, or there are none. */
  | 'external';

export interface Spec {
  readonly memory_mib: number;
  readonly cpus: number;
  readonly disk_mib: number;
  readonly disk_count: number;
  readonly nic_count: number;
  readonly spindle_use: number;
}

export interface MinMaxSpec {
  readonly min: Spec;
  readonly max: Spec;
}

/** Ganeti's instance policy. */
export interface InstancePolicy {
  readonly std: Spec;
  /** The allowed size ranges. There is at least one, and an instance must fit into one of them. */
  readonly minmax: readonly MinMaxSpec[];
  readonly disk_templates: readonly DiskTemplate[];
  readonly vcpu_ratio: number;
  readonly spindle_ratio: number;
  /**
   * The MiB of memory that guests may be given for each MiB that a node has. 1 means no overcommitment. Skein
   * only.
   */
  readonly memory_ratio: number;
}

export type AllocPolicy = 'preferred' | 'last_resort' | 'unallocable';

export interface PlacementGroup {
  readonly name: string;
  readonly uuid: string;
  readonly alloc_policy: AllocPolicy;
  readonly tags: readonly string[];
  /** The UUIDs of the networks to which the group is connected. */
  readonly networks: readonly string[];
  readonly policy: InstancePolicy;
}

export interface PlacementNode {
  /** The devices that work, including those that its instances take. Skein only. */
  readonly devices?: readonly DeviceNeed[];
  readonly name: string;
  /** The UUID, or the node's name if the source has no UUIDs. */
  readonly uuid: string;
  /** Index in {@link PlacementCluster.groups}. */
  readonly group: number;
  readonly total_memory_mib: number;
  /** The memory that the node uses itself. */
  readonly node_memory_mib: number;
  readonly free_memory_mib: number;
  readonly total_disk_mib: number;
  readonly free_disk_mib: number;
  /**
   * The local storage pools that the node has measured, and all pools that it cannot use. Any other pool is
   * assumed to have enough space. The disk figures above limit only instances without `pools`. Skein only.
   */
  readonly pools?: readonly NodePool[];
  readonly total_cpus: number;
  readonly node_cpus: number;
  /**
   * The CPU topology that the node reports. If a field is undefined, the node's tags supply it, or else it
   * counts as one. Skein only.
   */
  readonly threads_per_core?: number;
  readonly numa_nodes?: number;
  /** The host's NUMA nodes. Undefined if it has only one or does not report them. Skein only. */
  readonly numa?: readonly PlacementNuma[];
  /** The mount points of the node's huge pages. It is set only together with `numa`. */
  readonly hugetlbfs?: readonly string[];
  /** The node's pools of huge pages. Undefined if it has mounted none or does not report them. Skein only. */
  readonly huge_pages?: readonly HugePool[];
  readonly cpu_speed: number;
  /** An identifier that is equal for nodes with identical CPUs. Undefined if it is unknown. Skein only. */
  readonly cpu_kind?: string;
  /** A health check has found a problem, so moves prefer other nodes. */
  readonly has_problem?: true;
  readonly offline: boolean;
  readonly drained: boolean;
  readonly vm_capable: boolean;
  readonly master: boolean;
  readonly exclusive_storage: boolean;
  /**
   * The total and the free number of spindles (physical disks). With exclusive storage, each is given to only
   * one instance, and they are the measure of disk capacity.
   */
  readonly spindles: number;
  readonly free_spindles: number;
  readonly tags: readonly string[];
  /** The measured CPU load of the whole node. If it is undefined, the sum of its instances' loads is used. */
  readonly cpu_load?: number;
  /**
   * The node's failure domains in addition to those in its tags, each as `level:name`, such as `rack:r7`.
   * Empty if they are unknown. Skein only.
   */
  readonly failure_domains: readonly string[];
}

/** The file system of a pool that a quota limits. Pools without a quota have it as their own `space`. */
export interface OuterSpace {
  readonly space: string;
  readonly free_mib: number;
}

export interface NodePool {
  readonly name: string;
  /** Pools of one node with the same value share their free space. It is not empty. */
  readonly space: string;
  readonly outer?: OuterSpace;
  readonly total_mib: number;
  readonly free_mib: number;
  /** Why the node cannot use the pool, worded to follow the node's name. */
  readonly unusable?: string;
}

/** The total size of an instance's disks in one storage pool. */
export interface PoolNeed {
  /** The pool's name. With `by_group`, it is a key that identifies that choice of pools. */
  readonly pool: string;
  readonly size_mib: number;
  /** The name of the pool by the UUID of the group, for new disks whose pool depends on the node's group. */
  readonly by_group?: Readonly<Record<string, string>>;
}

/** A number of devices of one device pool. */
export interface DeviceNeed {
  readonly pool: string;
  readonly count: number;
  /** The UUID of the only node that has the devices to which an instance is tied. */
  readonly tied_to?: string;
}

/** The huge pages of one size, and where they are mounted. */
export interface HugePool {
  readonly paths: readonly string[];
  readonly free_mib: number;
}

export interface PlacementNuma {
  readonly cpus: number;
  readonly total_mib: number;
  /**
   * The memory available to guests that are bound to this NUMA node: the free memory plus what such guests
   * already use.
   */
  readonly memory_mib: number;
  /** Like `memory_mib`, for huge pages. */
  readonly huge_mib: number;
  /** The UUIDs of the guests that have cores of this NUMA node for their exclusive use. */
  readonly guests: readonly string[];
}

export interface PlacementDisk {
  readonly size_mib: number;
  /** Null if the disk does not specify its number of spindles. */
  readonly spindles: number | null;
}

/** The status of an instance, with Ganeti's names. */
export type RunStatus =
  | 'running'
  | 'ADMIN_down'
  | 'ADMIN_offline'
  | 'ERROR_up'
  | 'ERROR_down'
  | 'ERROR_nodedown'
  | 'ERROR_nodeoffline'
  | 'ERROR_wrongnode'
  | 'USER_down';

/** Whether there is a guest that a move would have to stop, or to migrate. */
export function isRunning(status: RunStatus): boolean {
  return status === 'running' || status === 'ERROR_up';
}

/** The load that an instance puts on its nodes, for each resource. A value that was not measured is 1. */
export interface Utilisation {
  readonly cpu: number;
  readonly memory: number;
  readonly disk: number;
  readonly net: number;
}

export interface PlacementInstance {
  readonly name: string;
  readonly uuid: string;
  readonly memory_mib: number;
  /** The total size of all disks. */
  readonly disk_mib: number;
  /** The individual disks. If the source gives only the total, this is one disk of that size. */
  readonly disks: readonly PlacementDisk[];
  /** What the disks need in each storage pool, on each of the instance's nodes. Never empty. Skein only. */
  readonly pools?: readonly PoolNeed[];
  readonly vcpus: number;
  readonly status: RunStatus;
  readonly auto_balance: boolean;
  /** The index of the primary node in {@link PlacementCluster.nodes}. */
  readonly primary: number;
  /** The index of the secondary node, or -1 if there is none. */
  readonly secondary: number;
  readonly template: DiskTemplate;
  readonly tags: readonly string[];
  readonly spindle_use: number;
  /** Whether this only reserves capacity for an instance that does not exist yet. */
  readonly forthcoming: boolean;
  readonly nic_count: number;
  /** uuids of the networks that its NICs are in. */
  readonly networks: readonly string[];
  readonly utilisation: Utilisation;
  /**
   * True if the disks use the node's disk space although the htools do not count their template, as with
   * files in Skein. If undefined, the template decides.
   */
  readonly local_disk?: boolean;
  /** Whether the hypervisor can migrate the instance while it runs. Undefined counts as true. */
  readonly migratable?: boolean;
  /** The guest gets the CPU model of the host on which it starts. Skein only. */
  readonly uses_host_cpu?: true;
  /** The instance is meant to run, and to fail over automatically. */
  readonly is_ha_managed?: true;
  readonly obstacles?: Obstacles;
  /** The sets of host CPUs to which `cpu_mask` pins the guest or its virtual CPUs. */
  readonly cpu_masks?: readonly (readonly number[])[];
  /** Set if the guest needs exclusive CPUs. It lists those that it has on its primary node now. */
  readonly own_cpus?: readonly number[];
  /** The directory whose files back the guest's memory, such as a huge page mount. Skein only. */
  readonly mem_path?: string;
  /**
   * Set with `mem_path` if the guest is running, so that its primary node's figures already include its
   * memory.
   */
  readonly has_memory?: true;
  /** The resources that only one guest on a node can have, such as `TCP port 5901`. Skein only. */
  readonly claims?: readonly string[];
  /** The devices that it takes on its primary node, even while it is stopped. Never empty. Skein only. */
  readonly devices?: readonly DeviceNeed[];
}

/**
 * What a move does to an instance: it keeps running, it is stopped and restarted on the target, or it was not
 * running anyway.
 */
export type HowItMoves = 'migrates' | 'restarts' | 'stays-down';

/** Returns what a move does to an instance whose disks are accessible on the target node. */
export function howItMoves({ status, migratable }: PlacementInstance): HowItMoves {
  if (!isRunning(status)) return 'stays-down';
  // A guest that runs although it should be down (`ERROR_up`) is stopped instead of migrated.
  return status === 'running' && migratable !== false ? 'migrates' : 'restarts';
}

export interface PlacementCluster {
  readonly groups: readonly PlacementGroup[];
  readonly nodes: readonly PlacementNode[];
  readonly instances: readonly PlacementInstance[];
  readonly tags: readonly string[];
  readonly policy: InstancePolicy;
}

/** Why an instance cannot be put on a node; Ganeti's names are in `failureName`. */
export type PlacementFailure =
  | 'memory'
  | 'disk'
  | 'cpu'
  | 'n1'
  | 'tags'
  | 'migration'
  | 'disk-count'
  | 'spindles'
  /** One of Skein's placement rules forbids the node. */
  | 'rules'
  | 'internal';

/** The name of each failure as the htools print it. */
export const failureName: { readonly [failure in PlacementFailure]: string } = {
  memory: 'FailMem',
  disk: 'FailDisk',
  cpu: 'FailCPU',
  n1: 'FailN1',
  tags: 'FailTags',
  migration: 'FailMig',
  'disk-count': 'FailDiskCount',
  spindles: 'FailSpindles',
  rules: 'FailRule',
  internal: 'FailInternal',
};

export const mirrorKind: { readonly [template in DiskTemplate]: MirrorKind } = {
  diskless: 'external',
  file: 'none',
  sharedfile: 'external',
  plain: 'none',
  blockdev: 'external',
  drbd: 'internal',
  rbd: 'external',
  ext: 'external',
  gluster: 'external',
  mirror: 'internal',
};

/**
 * The disk templates that the htools assume for an instance with one node and with two nodes, if a request
 * names none.
 */
export const assumed_template = { one_node: 'plain', two_nodes: 'drbd' } as const;

/**
 * Whether the htools give instances of this template a secondary node. They do not know `mirror`, so this
 * differs from {@link mirrorKind}.
 */
export const hasSecondaryInHtools = (template: DiskTemplate): boolean => template === 'drbd';

/** The name by which Ganeti's own htools know a template. */
export const htoolsTemplate = (template: DiskTemplate): DiskTemplate =>
  template === 'mirror' ? 'drbd' : template;

/**
 * Whether disks of this template count against the disk space of their nodes. The htools do not count files.
 */
export const takesNodeDisk = (template: DiskTemplate): boolean =>
  template === 'plain' || mirrorKind[template] === 'internal';

/**
 * Whether an instance of this template can start on any node. The htools do not assume that an adopted block
 * device exists on other nodes.
 */
export const startsAnywhere = (template: DiskTemplate): boolean =>
  mirrorKind[template] === 'external' && template !== 'blockdev';

/** Why a guest would not work on a node, according to that node's last checks. */
export interface Obstacle {
  readonly reason: string;
  /** True if the guest could not start. If false, it would start but be cut off from its network. */
  readonly prevents_start: boolean;
}

/** The obstacles for one instance, by the UUID of the node. */
export type Obstacles = Readonly<Record<string, Obstacle>>;
