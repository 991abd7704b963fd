/**
 * A cluster as placement sees it: plain data, whatever it was read from (a live state, Ganeti's text format,
 * a RAPI, an IAllocator request). All sizes in MiB. Nothing here refers to a running cluster; nothing of it
 * is ever changed.
 *
 * Nodes, groups and instances are known by their place in these arrays, so that the engine can work on typed
 * arrays.
 */

/** Ganeti's disk templates, by name. */
export type DiskTemplate =
  | 'diskless'
  | 'file'
  | 'sharedfile'
  | 'plain'
  | 'blockdev'
  | 'drbd'
  | 'rbd'
  | 'ext'
  | 'gluster'
  | 'mirror';

/** How an instance of a template can leave its node. */
export type MirrorKind =
  /** Its disks are on one node only, or it has none: it cannot be moved by roles alone. */
  | 'none'
  /** A copy on a secondary node. */
  | 'internal'
  /** Reachable from every node of the group. */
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
  /** At least one pair; an instance has to fit one of them. */
  readonly minmax: readonly MinMaxSpec[];
  readonly disk_templates: readonly DiskTemplate[];
  readonly vcpu_ratio: number;
  readonly spindle_ratio: number;
  /** Memory that guests may be given for each MiB a node has; 1: none is promised twice. Skein's own. */
  readonly memory_ratio: number;
}

export type AllocPolicy = 'preferred' | 'last_resort' | 'unallocable';

export interface PlacementGroup {
  readonly name: string;
  readonly uuid: string;
  readonly alloc_policy: AllocPolicy;
  readonly tags: readonly string[];
  /** uuids of the networks that its nodes reach. */
  readonly networks: readonly string[];
  readonly policy: InstancePolicy;
}

export interface PlacementNode {
  readonly name: string;
  /** Its name where the source knows none. */
  readonly uuid: string;
  /** Index in {@link PlacementCluster.groups}. */
  readonly group: number;
  readonly total_memory_mib: number;
  /** What the node itself takes. */
  readonly node_memory_mib: number;
  readonly free_memory_mib: number;
  readonly total_disk_mib: number;
  readonly free_disk_mib: number;
  /** Why it has no disk space at all, for messages. Skein's own. */
  readonly disk_problem?: string;
  readonly total_cpus: number;
  readonly node_cpus: number;
  /** What its CPUs are made of, as it says itself. Absent: as its tags say, or 1. Skein's own. */
  readonly threads_per_core?: number;
  readonly numa_nodes?: number;
  /** Absent if it has only one NUMA node or does not report them. Skein's own. */
  readonly numa?: readonly PlacementNuma[];
  /** With `numa`: the mount points of its huge pages. */
  readonly hugetlbfs?: readonly string[];
  /** Absent if it has mounted none, or does not report them. Skein's own. */
  readonly huge_pages?: readonly HugePool[];
  readonly cpu_speed: number;
  /** Equal for nodes with identical CPUs; absent if it is not known. Skein's own. */
  readonly cpu_kind?: string;
  /** A probe has found a problem, so moves prefer other nodes. */
  readonly has_problem?: true;
  readonly offline: boolean;
  readonly drained: boolean;
  readonly vm_capable: boolean;
  readonly master: boolean;
  readonly exclusive_storage: boolean;
  /** All of them, and the free ones; they count where storage is exclusive. */
  readonly spindles: number;
  readonly free_spindles: number;
  readonly tags: readonly string[];
  /** The CPU load that was measured of the whole node; absent: the sum of its instances'. */
  readonly cpu_load?: number;
  /**
   * Where it is, beside what its tags say: `rack:r7`, `room:a`; a level and a domain. Skein's own; empty: not
   * known.
   */
  readonly failure_domains: readonly string[];
}

/** The huge pages of one size, and where they are mounted. */
export interface HugePool {
  readonly paths: readonly string[];
  readonly free_mib: number;
}

export interface PlacementNuma {
  readonly cpus: number;
  readonly total_mib: number;
  /** What guests with bound memory can have: the free memory, and what they hold already. */
  readonly memory_mib: number;
  /** The same for huge pages. */
  readonly huge_mib: number;
  /** The uuids of the guests that run on its exclusive cores. */
  readonly guests: readonly string[];
}

export interface PlacementDisk {
  readonly size_mib: number;
  /** null: not given. */
  readonly spindles: number | null;
}

/** Ganeti's names. */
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

/** What an instance uses of its nodes, for each; 1 where nothing was measured. */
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
  /** Of all its disks together. */
  readonly disk_mib: number;
  /** Each one, where the source says; otherwise one that is the sum. */
  readonly disks: readonly PlacementDisk[];
  readonly vcpus: number;
  readonly status: RunStatus;
  readonly auto_balance: boolean;
  /** Index in {@link PlacementCluster.nodes}. */
  readonly primary: number;
  /** -1: none. */
  readonly secondary: number;
  readonly template: DiskTemplate;
  readonly tags: readonly string[];
  readonly spindle_use: number;
  /** A reservation for one that does not exist yet. */
  readonly forthcoming: boolean;
  readonly nic_count: number;
  /** uuids of the networks that its NICs are in. */
  readonly networks: readonly string[];
  readonly utilisation: Utilisation;
  /**
   * Its disks are on its node although its template does not say so (files, in Skein); absent: as the
   * template says.
   */
  readonly local_disk?: boolean;
  /** Its hypervisor can send it to another node while it runs; absent: as far as is known. */
  readonly migratable?: boolean;
  /** Its guest gets the CPU of the host on which it starts. Skein's own. */
  readonly uses_host_cpu?: true;
  /** It is meant to run, and to fail over by itself. */
  readonly is_ha_managed?: true;
  readonly obstacles?: Obstacles;
  /** The directory that backs its memory. Skein's own. */
  readonly mem_path?: string;
  /** With `mem_path`: its guest runs on its primary node, whose figures therefore count its memory. */
  readonly has_memory?: true;
  /** What only one guest on a node can have, such as `TCP port 5901`. Skein's own. */
  readonly claims?: readonly string[];
}

/**
 * What a move does to an instance: it goes on running, is stopped and started there, or does not run anyway.
 */
export type HowItMoves = 'migrates' | 'restarts' | 'stays-down';

/** Of one whose disks are reached from every node. */
export function howItMoves({ status, migratable }: PlacementInstance): HowItMoves {
  if (!isRunning(status)) return 'stays-down';
  // What runs and is not to is stopped.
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
  /** One of Skein's own. */
  | 'rules'
  | 'internal';

/** As the htools print them. */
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

/** The templates that the htools assume where a request names none. */
export const assumed_template = { one_node: 'plain', two_nodes: 'drbd' } as const;

/**
 * Whether the htools give it a secondary node. They do not know `mirror`, so this differs from
 * {@link mirrorKind}.
 */
export const hasSecondaryInHtools = (template: DiskTemplate): boolean => template === 'drbd';

/** The name by which Ganeti's own htools know a template. */
export const htoolsTemplate = (template: DiskTemplate): DiskTemplate =>
  template === 'mirror' ? 'drbd' : template;

/** Whether its disks count against the space of their nodes. The htools do not count files. */
export const takesNodeDisk = (template: DiskTemplate): boolean =>
  template === 'plain' || mirrorKind[template] === 'internal';

/** The htools do not count on an adopted block device being there on other nodes. */
export const startsAnywhere = (template: DiskTemplate): boolean =>
  mirrorKind[template] === 'external' && template !== 'blockdev';

/** Why a guest would not work on a node, according to that node's last checks. */
export interface Obstacle {
  readonly reason: string;
  /** Otherwise the guest would start, but be cut off from its network. */
  readonly prevents_start: boolean;
}

/** By the UUID of the node. */
export type Obstacles = Readonly<Record<string, Obstacle>>;
