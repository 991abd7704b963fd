/**
 * Stores a cluster in typed arrays: the resources of each node, and what its instances use. Four operations
 * change it: adding or removing a primary or a secondary. Each can be undone.
 *
 * The limits are Ganeti's. Hard limits (memory, disk, spindles) always apply. Soft limits (N+1, ratios,
 * exclusion tags, low disk space) are ignored with `force`. Forthcoming instances, which are only
 * reservations, count in the `FORTH_…` figures but not in the real ones.
 *
 * Checks never change the table, and changes never check limits, so call {@link primaryFailure} before
 * {@link addPrimary}. Every change is recorded in an undo journal: see {@link mark}, {@link undoTo} and
 * {@link forget}. No memory is allocated once the journal has reached its largest size. The
 * {@link PlacementCluster} from which a table was built is never changed.
 */

import type { PlacementRules } from '../rules/rules.ts';
import {
  addSize,
  copyTableRules,
  moveTo,
  openTableRules,
  removeNewestSize,
  type TableRules,
} from '../rules/table-rules.ts';
import {
  type InstancePolicy,
  mirrorKind,
  type PlacementCluster,
  type PlacementFailure,
  type PlacementInstance,
  type PoolNeed,
  takesNodeDisk,
} from './cluster.ts';
import { buildPoolSpaces, clonePoolSpaces, leastLeft, type PoolSpaces, takeSpace } from './pool-spaces.ts';
import { type ClusterTags, readTags } from './tags.ts';

/**
 * The offsets of a node's changing figures, which are stored at `state[node * STRIDE + offset]`. Memory and
 * disk space are in MiB.
 */
export const INSTANCE_MEMORY = 0;
export const FREE_DISK = 1;
export const USED_CPUS = 2;
export const FREE_SPINDLES = 3;
/**
 * The sum of the instances' `spindle_use`, which is their I/O demand in physical disks. It is counted only on
 * nodes without exclusive storage.
 */
export const INSTANCE_SPINDLES = 4;
export const PRIMARIES = 5;
export const SECONDARIES = 6;
/** The most memory that instances of any one other node would need here if that node died. */
export const RESERVED_MEMORY = 7;
/** 1 if the node could not take over the instances of some other node. */
export const FAILS_N1 = 8;
export const CPU_LOAD = 9;
export const MEMORY_LOAD = 10;
export const DISK_LOAD = 11;
export const NET_LOAD = 12;
/**
 * The penalty for locations, which are failure domains such as racks. It is summed over the node's primary
 * instances: the locations that an instance's two nodes share, plus its desired locations that this node
 * lacks.
 */
export const LOCATION_SCORE = 13;
/**
 * The number of times that an exclusion tag is repeated among the node's primary instances. Instances with
 * the same exclusion tag should not share a node.
 */
export const TAG_CONFLICTS = 14;
export const FORTH_FREE_MEMORY = 15;
export const FORTH_FREE_DISK = 16;
export const FORTH_USED_CPUS = 17;
export const FORTH_FREE_SPINDLES = 18;
export const FORTH_INSTANCE_SPINDLES = 19;
export const STRIDE = 20;

/** The result codes of the checks. `FITS` means success, and {@link failureOf} names the others. */
export const FITS = 0;
export const NO_MEMORY = 1;
export const NO_DISK = 2;
export const NO_CPU = 3;
export const NO_TAGS = 4;
export const NO_SPINDLES = 5;
export const NO_MIGRATION = 6;
export const NO_RULE = 7;

const failure_names: readonly (PlacementFailure | null)[] = [
  null,
  'memory',
  'disk',
  'cpu',
  'tags',
  'spindles',
  'migration',
  'rules',
];

/** What a check's result other than {@link FITS} means. */
export function failureOf(code: number): PlacementFailure {
  return failure_names[code] ?? 'internal';
}

/** The resources that an instance needs on its nodes. */
export interface Demand {
  readonly memory: number;
  /** The disk space that it needs on each of its nodes, if `local` is true. */
  readonly disk: number;
  /** What it needs in each storage pool. If null, `disk` is compared with the node's one disk figure. */
  readonly pools: readonly PoolNeed[] | null;
  readonly vcpus: number;
  readonly spindle_use: number;
  /** The total spindles of its disks, or -1 if they are unknown. */
  readonly spindles: number;
  /** Whether the instance is running or presumed to be, so that its memory is in use. */
  readonly uses_memory: boolean;
  /** Whether its secondary node reserves memory for a failover. */
  readonly reserves_memory: boolean;
  readonly uses_cpus: boolean;
  /** Whether its disks use space on its own nodes, as plain and mirrored disks do. */
  readonly local: boolean;
  /** Whether its template has a secondary node, as drbd and mirror do. */
  readonly mirrored: boolean;
  readonly forthcoming: boolean;
  readonly cpu_load: number;
  readonly memory_load: number;
  readonly disk_load: number;
  readonly net_load: number;
  /** The numbers of its exclusion tags and of its desired locations. See {@link ClusterTags}. */
  readonly exclusion: readonly number[];
  readonly desired: readonly number[];
}

export interface Table {
  readonly cluster: PlacementCluster;
  readonly tags: ClusterTags;
  readonly node_count: number;
  // The fields from here to `demands` do not change when instances move.
  readonly total_memory: Float64Array;
  /**
   * The memory for instances: the total, minus the node's own and the missing memory, plus any overcommitment
   * that the policy allows.
   */
  readonly usable_memory: Float64Array;
  /**
   * The memory that is in use, but not by a known instance or the node itself. It is negative if instances
   * use less than they were given.
   */
  readonly missing_memory: Float64Array;
  readonly total_disk: Float64Array;
  readonly low_disk: Float64Array;
  readonly total_cpus: Float64Array;
  readonly cpu_speed: Float64Array;
  readonly vcpu_ratio: Float64Array;
  readonly total_spindles: Float64Array;
  readonly high_spindles: Float64Array;
  /**
   * 1 if the node is offline, drained or not vm_capable. Such a node takes no instances, and its resources do
   * not count towards the score.
   */
  readonly offline: Uint8Array;
  readonly exclusive: Uint8Array;
  readonly demands: readonly Demand[];
  // The figures of each node that change when instances move, at `node * STRIDE + offset`.
  readonly state: Float64Array;
  /** The storage pools. If local pools are in use, a node's disk figures are the sums over them. */
  readonly pools: PoolSpaces;
  /**
   * The memory that `node` reserves for the primary instances of `other`, at index `node × nodes + other`.
   */
  readonly peers: Float64Array;
  /**
   * The number of primary instances with each exclusion tag, at index `node × tags + tag`. `real_tag_counts`
   * excludes forthcoming instances.
   */
  readonly tag_counts: Int32Array;
  readonly real_tag_counts: Int32Array;
  /** The nodes of each instance, or -1 while it is not placed. {@link place} changes them. */
  readonly primary: Int32Array;
  readonly secondary: Int32Array;
  /**
   * Skein's placement rules, or null if there are none. {@link place}, {@link lift} and {@link addSized}
   * update them.
   */
  readonly rules: TableRules | null;
  readonly journal: Journal;
}

export interface TableOptions {
  /**
   * Prefixes of exclusion tags in addition to those that the cluster's tags define. Each includes its colon.
   */
  readonly exclusion_tags?: readonly string[];
  /** Instances that are on no node yet; in the table they come after the cluster's own. */
  readonly waiting?: readonly PlacementInstance[];
  /** The storage pools of hypothetical instances that will be added. */
  readonly pools?: readonly PoolNeed[];
  /** The indexes of nodes to treat as offline. */
  readonly offline?: ReadonlySet<number>;
  /**
   * The maximum number of virtual CPUs for each physical CPU. It overrides the ratio in the instance
   * policies.
   */
  readonly max_cpu?: number | null;
  /** The fraction of each node's disk space that must stay free. */
  readonly min_disk?: number;
  /**
   * Skein's placement rules, which must cover the cluster's instances on their current nodes and the
   * `waiting` ones. The table works on a copy.
   */
  readonly rules?: PlacementRules | null;
}

export function buildTable(cluster: PlacementCluster, options: TableOptions = {}): Table {
  const { nodes, groups } = cluster;
  const waiting = options.waiting ?? [];
  const instances = waiting.length === 0 ? cluster.instances : [...cluster.instances, ...waiting];
  const tags = readTags(cluster, options.exclusion_tags, waiting);
  const policyOf = (group: number): InstancePolicy => groups[group]?.policy ?? cluster.policy;
  const figure = (of: (node: PlacementCluster['nodes'][number], at: number) => number): Float64Array =>
    new Float64Array(nodes.map(of));
  const flag = (of: (node: PlacementCluster['nodes'][number], at: number) => boolean): Uint8Array =>
    Uint8Array.from(nodes, (node, at) => (of(node, at) ? 1 : 0));
  const min_disk = options.min_disk ?? 0;
  const used = new Map(options.pools?.map((need) => [need.pool, need]));
  const demands = instances.map((instance, at) => {
    const demand = demandOf(instance, tags.exclusion[at] ?? none, tags.desired[at] ?? none);
    if (demand.pools !== null)
      for (const need of demand.pools) if (!used.has(need.pool)) used.set(need.pool, need);
    return demand;
  });
  const pools = buildPoolSpaces(cluster, used.values());
  const total_disk = figure((node, at) =>
    pools.fills.length === 0
      ? node.total_disk_mib
      : pools.fills.reduce((sum, { total }) => sum + total[at]!, 0),
  );
  const table: Table = {
    cluster,
    tags,
    node_count: nodes.length,
    total_memory: figure((node) => node.total_memory_mib),
    usable_memory: new Float64Array(nodes.length),
    missing_memory: new Float64Array(nodes.length),
    total_disk,
    low_disk: total_disk.map((total) => Math.floor(min_disk * total)),
    total_cpus: figure((node) => node.total_cpus),
    cpu_speed: figure((node) => node.cpu_speed),
    vcpu_ratio: figure((node) => options.max_cpu ?? policyOf(node.group).vcpu_ratio),
    total_spindles: figure((node) => node.spindles),
    high_spindles: figure((node) => policyOf(node.group).spindle_ratio * node.spindles),
    offline: flag(
      (node, at) => node.offline || node.drained || !node.vm_capable || (options.offline?.has(at) ?? false),
    ),
    exclusive: flag((node) => node.exclusive_storage),
    demands,
    pools,
    state: new Float64Array(nodes.length * STRIDE),
    peers: new Float64Array(nodes.length * nodes.length),
    tag_counts: new Int32Array(nodes.length * tags.exclusion_names.length),
    real_tag_counts: new Int32Array(nodes.length * tags.exclusion_names.length),
    primary: new Int32Array(instances.map((instance) => instance.primary)),
    secondary: new Int32Array(instances.map((instance) => instance.secondary)),
    rules: openTableRules(options.rules ?? null),
    journal: newJournal(),
  };
  fill(table, policyOf);
  return table;
}

/** Returns an independent copy of the table. Changes from before the copy cannot be undone in it. */
export function cloneTable(table: Table): Table {
  return {
    ...table,
    state: table.state.slice(),
    pools: clonePoolSpaces(table.pools),
    peers: table.peers.slice(),
    tag_counts: table.tag_counts.slice(),
    real_tag_counts: table.real_tag_counts.slice(),
    primary: table.primary.slice(),
    secondary: table.secondary.slice(),
    rules: copyTableRules(table.rules),
    journal: newJournal(),
  };
}

/**
 * Overwrites the state of `to` with that of `from`. One must be a clone of the other. Existing undo marks of
 * `to` become invalid.
 */
export function copyTable(from: Table, to: Table): void {
  to.state.set(from.state);
  to.pools.free.set(from.pools.free);
  to.pools.forth_free.set(from.pools.forth_free);
  to.pools.fill_free.set(from.pools.fill_free);
  to.peers.set(from.peers);
  to.tag_counts.set(from.tag_counts);
  to.real_tag_counts.set(from.real_tag_counts);
  to.primary.set(from.primary);
  to.secondary.set(from.secondary);
  if (to.rules !== null) {
    for (const [at, primary] of to.primary.entries()) moveTo(to.rules, at, primary, to.secondary[at]!);
  }
  forget(to);
}

const none: readonly number[] = [];

/**
 * Caches the demand of instances without exclusion tags or desired locations. Repeated requests about a live
 * cluster mostly pass the same instance objects.
 */
const known_demands = new WeakMap<PlacementInstance, Demand>();

/** Returns the demand of an instance. `exclusion` and `desired` are its tag numbers from {@link readTags}. */
export function demandOf(
  instance: PlacementInstance,
  exclusion: readonly number[] = none,
  desired: readonly number[] = none,
): Demand {
  if (exclusion.length > 0 || desired.length > 0) return newDemand(instance, exclusion, desired);
  const known = known_demands.get(instance) ?? newDemand(instance, none, none);
  known_demands.set(instance, known);
  return known;
}

function newDemand(
  instance: PlacementInstance,
  exclusion: readonly number[],
  desired: readonly number[],
): Demand {
  const { status, template, forthcoming } = instance;
  return {
    memory: instance.memory_mib,
    disk: instance.disk_mib,
    pools: instance.pools ?? null,
    vcpus: instance.vcpus,
    spindle_use: instance.spindle_use,
    spindles: instance.disks.some((disk) => disk.spindles === null)
      ? -1
      : instance.disks.reduce((sum, disk) => sum + (disk.spindles ?? 0), 0),
    uses_memory:
      !forthcoming &&
      (status === 'running' ||
        status === 'ERROR_up' ||
        status === 'ERROR_nodedown' ||
        status === 'ERROR_nodeoffline' ||
        status === 'ERROR_wrongnode'),
    reserves_memory: instance.auto_balance && status !== 'ADMIN_offline',
    uses_cpus: status !== 'ADMIN_offline',
    local: takesNodeDisk(template) || instance.local_disk === true,
    mirrored: mirrorKind[template] === 'internal',
    forthcoming,
    cpu_load: instance.utilisation.cpu,
    memory_load: instance.utilisation.memory,
    disk_load: instance.utilisation.disk,
    net_load: instance.utilisation.net,
    exclusion,
    desired,
  };
}

/**
 * Initialises the table from the figures that the nodes reported, with each instance on its current nodes.
 */
function fill(table: Table, policyOf: (group: number) => InstancePolicy): void {
  const { cluster, state, demands } = table;
  const { fills, fill_free } = table.pools;
  for (const [node, figures] of cluster.nodes.entries()) {
    const at = node * STRIDE;
    const in_pools = fills.reduce((sum, _, each) => sum + fill_free[node * fills.length + each]!, 0);
    state[at + FREE_DISK] = fills.length === 0 ? figures.free_disk_mib : in_pools;
    state[at + USED_CPUS] = figures.node_cpus;
    state[at + FREE_SPINDLES] = figures.free_spindles;
    state[at + FORTH_FREE_MEMORY] = figures.free_memory_mib;
    state[at + FORTH_FREE_DISK] = state[at + FREE_DISK]!;
    state[at + FORTH_USED_CPUS] = figures.node_cpus;
    state[at + FORTH_FREE_SPINDLES] = figures.free_spindles;
  }
  for (const [at, instance] of cluster.instances.entries()) {
    const demand = demands[at]!;
    foundPrimary(
      table,
      instance.primary,
      demand,
      commonLocations(table, instance.primary, instance.secondary),
    );
    if (instance.secondary >= 0) foundSecondary(table, instance.secondary, demand, instance.primary);
  }
  for (const [node, figures] of cluster.nodes.entries()) {
    const at = node * STRIDE;
    const recorded = Math.trunc(figures.total_memory_mib) - figures.node_memory_mib;
    if (figures.cpu_load !== undefined) state[at + CPU_LOAD] = figures.cpu_load;
    const missing = recorded - state[at + INSTANCE_MEMORY]! - figures.free_memory_mib;
    // The additional memory that the policy's `memory_ratio` allows by overcommitment.
    const over = Math.max(0, policyOf(figures.group).memory_ratio - 1) * recorded;
    table.missing_memory[node] = missing;
    table.usable_memory[node] = recorded - Math.max(0, missing) + over;
    state[at + FORTH_FREE_MEMORY]! += over;
    state[at + RESERVED_MEMORY] = mostReserved(table, node);
    // The initial N+1 check uses the reported free memory and `<`. Later changes use the computed unallocated
    // memory and `<=`.
    state[at + FAILS_N1] = figures.free_memory_mib + over < state[at + RESERVED_MEMORY]! ? 1 : 0;
  }
}

/**
 * Counts an existing primary instance, whose use of resources is already reflected in the node's reported
 * free figures.
 */
function foundPrimary(table: Table, node: number, demand: Demand, common: number): void {
  const { state } = table;
  const at = node * STRIDE;
  if (!demand.forthcoming) {
    if (demand.uses_memory) state[at + INSTANCE_MEMORY]! += demand.memory;
    countPrimary(table, node, demand, common, 1);
  } else {
    if (demand.local) state[at + FORTH_FREE_DISK]! -= demand.disk;
    takeSpace(table.pools, node, demand, 1);
    takeForthSpindles(table, node, demand);
  }
  countTags(table, node, demand, 1);
  if (!demand.uses_memory) state[at + FORTH_FREE_MEMORY]! -= demand.memory;
  if (demand.uses_cpus) state[at + FORTH_USED_CPUS]! += demand.vcpus;
  if (demand.local && table.exclusive[node] === 0) {
    state[at + FORTH_INSTANCE_SPINDLES]! += demand.spindle_use;
    if (!demand.forthcoming) state[at + INSTANCE_SPINDLES]! += demand.spindle_use;
  }
}

function foundSecondary(table: Table, node: number, demand: Demand, primary: number): void {
  const { state } = table;
  const at = node * STRIDE;
  if (!demand.forthcoming) {
    state[at + SECONDARIES]! += 1;
    state[at + DISK_LOAD]! += demand.disk_load;
    if (demand.reserves_memory) table.peers[node * table.node_count + primary]! += demand.memory;
  } else {
    if (demand.local) state[at + FORTH_FREE_DISK]! -= demand.disk;
    takeSpace(table.pools, node, demand, 1);
    takeForthSpindles(table, node, demand);
  }
  if (demand.local && table.exclusive[node] === 0) {
    state[at + FORTH_INSTANCE_SPINDLES]! += demand.spindle_use;
    if (!demand.forthcoming) state[at + INSTANCE_SPINDLES]! += demand.spindle_use;
  }
}

/** Returns the node's memory that is neither allocated to an instance nor counted as missing. */
export function unallocatedMemory(table: Table, node: number): number {
  return table.usable_memory[node]! - table.state[node * STRIDE + INSTANCE_MEMORY]!;
}

/**
 * Returns the disk space that the node would have left with the instance, in the tightest of its pools. It is
 * negative infinity if the node cannot use one of them.
 * @param forth Whether the space of forthcoming instances counts as used.
 */
export function diskLeft({ pools, state }: Table, node: number, demand: Demand, forth: boolean): number {
  if (demand.pools !== null)
    return leastLeft(pools, forth ? pools.forth_free : pools.free, node, demand.pools, 1);
  return state[node * STRIDE + (forth ? FORTH_FREE_DISK : FREE_DISK)]! - (demand.local ? demand.disk : 0);
}

/** Like {@link diskLeft}, for an instance whose disks are already on the node. */
export function diskFree({ pools, state }: Table, node: number, demand: Demand): number {
  if (demand.pools !== null) return leastLeft(pools, pools.free, node, demand.pools, 0);
  return state[node * STRIDE + FREE_DISK]!;
}

function poolFailure(table: Table, node: number, demand: Demand): number {
  return diskFree(table, node, demand) === Number.NEGATIVE_INFINITY ? NO_DISK : FITS;
}

/** Whether the instance would leave less free than `min_disk`, which applies to all pools together. */
function leavesLowDisk(table: Table, node: number, demand: Demand, figure: number): boolean {
  const low = table.low_disk[node]!;
  return low > 0 && table.state[node * STRIDE + figure]! - demand.disk < low;
}

/** Returns the number of locations that two nodes share, or 0 if there is no secondary. */
export function commonLocations(table: Table, primary: number, secondary: number): number {
  const { locations, location_count } = table.tags;
  if (location_count === 0 || secondary < 0) return 0;
  const others = locations[secondary]!;
  let common = 0;
  for (const location of locations[primary]!) if (others.includes(location)) common += 1;
  return common;
}

/** Returns how many of an instance's desired locations a node does not have. */
export function missedLocations(table: Table, node: number, demand: Demand): number {
  const { desired } = demand;
  if (desired.length === 0) return 0;
  const locations = table.tags.locations[node]!;
  let missed = 0;
  for (const location of desired) if (!locations.includes(location)) missed += 1;
  return missed;
}

/** Returns whether the nodes' migration tags allow a migration from `source` to `target`. */
export function mayMigrate(table: Table, source: number, target: number): boolean {
  const { migration } = table.tags;
  return migration === null || migration[source * table.node_count + target] === 1;
}

/**
 * Returns the failure code that says why the node cannot be the instance's primary, or {@link FITS} if it
 * can.
 */
export function primaryFailure(table: Table, node: number, demand: Demand, force: boolean): number {
  if (!demand.local && poolFailure(table, node, demand) !== FITS) return NO_DISK;
  if (demand.forthcoming)
    return force ? poolFailure(table, node, demand) : forthPrimaryFailure(table, node, demand);
  const { state } = table;
  const at = node * STRIDE;
  const unallocated = unallocatedMemory(table, node) - (demand.uses_memory ? demand.memory : 0);
  if (unallocated <= 0) return NO_MEMORY;
  if (demand.local) {
    const disk = diskLeft(table, node, demand, false);
    if (disk <= 0 || (!force && leavesLowDisk(table, node, demand, FREE_DISK))) return NO_DISK;
    if (table.exclusive[node] === 1) {
      if (spindlesAfterAdding(state[at + FREE_SPINDLES]!, demand) < 0) return NO_SPINDLES;
    } else if (!force && state[at + INSTANCE_SPINDLES]! + demand.spindle_use > table.high_spindles[node]!) {
      return NO_DISK;
    }
  }
  if (force) return FITS;
  if (unallocated <= state[at + RESERVED_MEMORY]! && state[at + FAILS_N1] === 0) return NO_MEMORY;
  const cpus = state[at + USED_CPUS]! + (demand.uses_cpus ? demand.vcpus : 0);
  const ratio = table.vcpu_ratio[node]!;
  if (ratio >= 0 && ratio < cpus / table.total_cpus[node]!) return NO_CPU;
  if (demand.exclusion.length > 0 && meetsTag(table, node, demand)) return NO_TAGS;
  return forthPrimaryFailure(table, node, demand);
}

function forthPrimaryFailure(table: Table, node: number, demand: Demand): number {
  const { state } = table;
  const at = node * STRIDE;
  if (state[at + FORTH_FREE_MEMORY]! - demand.memory <= 0) return NO_MEMORY;
  if (demand.local) {
    const disk = diskLeft(table, node, demand, true);
    if (disk <= 0 || leavesLowDisk(table, node, demand, FORTH_FREE_DISK)) return NO_DISK;
    if (table.exclusive[node] === 1) {
      if (spindlesAfterAdding(state[at + FORTH_FREE_SPINDLES]!, demand) < 0) return NO_SPINDLES;
    } else if (state[at + FORTH_INSTANCE_SPINDLES]! + demand.spindle_use > table.high_spindles[node]!) {
      return NO_DISK;
    }
  }
  const cpus = state[at + FORTH_USED_CPUS]! + (demand.uses_cpus ? demand.vcpus : 0);
  const ratio = table.vcpu_ratio[node]!;
  return ratio >= 0 && ratio < cpus / table.total_cpus[node]! ? NO_CPU : FITS;
}

function meetsTag(table: Table, node: number, demand: Demand): boolean {
  const row = node * table.tags.exclusion_names.length;
  for (const tag of demand.exclusion) if (table.tag_counts[row + tag]! > 0) return true;
  return false;
}

/**
 * Returns the failure code that says why the node cannot be the secondary of an instance on `primary`, or
 * {@link FITS} if it can.
 * @param ignore_disks Skips the hard limit for disk space. Use it when the roles are swapped because the old
 * primary is offline, so that the disks already exist there.
 */
export function secondaryFailure(
  table: Table,
  node: number,
  demand: Demand,
  primary: number,
  force: boolean,
  ignore_disks = false,
): number {
  if (demand.forthcoming) {
    if (!force) return forthSecondaryFailure(table, node, demand);
    return ignore_disks ? FITS : poolFailure(table, node, demand);
  }
  if (!demand.mirrored) return NO_DISK;
  const { state } = table;
  const at = node * STRIDE;
  const disk = diskLeft(table, node, demand, false);
  if (!ignore_disks && disk <= 0) return NO_DISK;
  if (!force && (disk < 0 || leavesLowDisk(table, node, demand, FREE_DISK))) return NO_DISK;
  const exclusive = table.exclusive[node] === 1;
  if (exclusive && spindlesAfterAdding(state[at + FREE_SPINDLES]!, demand) < 0) return NO_SPINDLES;
  if (force) return FITS;
  const spindles = exclusive ? 0 : state[at + INSTANCE_SPINDLES]! + demand.spindle_use;
  if (spindles > table.high_spindles[node]!) return NO_DISK;
  const unallocated = unallocatedMemory(table, node);
  const needed = demand.reserves_memory ? demand.memory : 0;
  if (needed >= unallocated) return NO_MEMORY;
  return losesReserve(table, node, demand, primary) ? NO_MEMORY : forthSecondaryFailure(table, node, demand);
}

/**
 * Whether the node would newly fail N+1 as the secondary. No other limit of a secondary depends on the
 * primary.
 */
export function losesReserve(table: Table, node: number, demand: Demand, primary: number): boolean {
  const at = node * STRIDE;
  const kept = table.peers[node * table.node_count + primary]! + (demand.reserves_memory ? demand.memory : 0);
  const reserved = Math.max(table.state[at + RESERVED_MEMORY]!, kept);
  return unallocatedMemory(table, node) <= reserved && table.state[at + FAILS_N1] === 0;
}

function forthSecondaryFailure(table: Table, node: number, demand: Demand): number {
  if (!demand.mirrored) return NO_DISK;
  const { state } = table;
  const at = node * STRIDE;
  const disk = diskLeft(table, node, demand, true);
  if (disk <= 0 || leavesLowDisk(table, node, demand, FORTH_FREE_DISK)) return NO_DISK;
  const exclusive = table.exclusive[node] === 1;
  if (exclusive && spindlesAfterAdding(state[at + FORTH_FREE_SPINDLES]!, demand) < 0) return NO_SPINDLES;
  const spindles = exclusive ? 0 : state[at + FORTH_INSTANCE_SPINDLES]! + demand.spindle_use;
  if (spindles > table.high_spindles[node]!) return NO_DISK;
  const needed = demand.reserves_memory ? demand.memory : 0;
  return needed >= state[at + FORTH_FREE_MEMORY]! ? NO_MEMORY : FITS;
}

/**
 * Returns the free spindles after adding the instance. The result is negative if there are too few, or if the
 * instance's number is unknown.
 */
function spindlesAfterAdding(free: number, demand: Demand): number {
  return demand.spindles < 0 ? -1 : free - demand.spindles;
}

/**
 * Adds an instance to a node as its primary, without checking any limits.
 * @param common The {@link commonLocations} of the instance's new nodes.
 */
export function addPrimary(table: Table, node: number, demand: Demand, common: number): void {
  note(table, ADDED_PRIMARY, node, demand, -1);
  takeSpace(table.pools, node, demand, 1);
  const { state } = table;
  const at = node * STRIDE;
  if (!demand.forthcoming) {
    if (demand.uses_memory) state[at + INSTANCE_MEMORY]! += demand.memory;
    if (demand.local) state[at + FREE_DISK]! -= demand.disk;
    addSpindles(table, node, demand, FREE_SPINDLES, INSTANCE_SPINDLES);
    state[at + FAILS_N1] = unallocatedMemory(table, node) <= state[at + RESERVED_MEMORY]! ? 1 : 0;
    countPrimary(table, node, demand, common, 1);
  }
  countTags(table, node, demand, 1);
  state[at + FORTH_FREE_MEMORY]! -= demand.memory;
  if (demand.local) state[at + FORTH_FREE_DISK]! -= demand.disk;
  addSpindles(table, node, demand, FORTH_FREE_SPINDLES, FORTH_INSTANCE_SPINDLES);
  if (demand.uses_cpus) state[at + FORTH_USED_CPUS]! += demand.vcpus;
}

/**
 * Removes a primary instance from a node.
 * @param common The same value with which the primary was added.
 */
export function removePrimary(table: Table, node: number, demand: Demand, common: number): void {
  note(table, REMOVED_PRIMARY, node, demand, -1);
  takeSpace(table.pools, node, demand, -1);
  const { state } = table;
  const at = node * STRIDE;
  if (!demand.forthcoming) {
    if (demand.uses_memory) state[at + INSTANCE_MEMORY]! -= demand.memory;
    if (demand.local) state[at + FREE_DISK]! += demand.disk;
    removeSpindles(table, node, demand, FREE_SPINDLES, INSTANCE_SPINDLES);
    state[at + FAILS_N1] = unallocatedMemory(table, node) <= state[at + RESERVED_MEMORY]! ? 1 : 0;
    countPrimary(table, node, demand, common, -1);
  }
  countTags(table, node, demand, -1);
  state[at + FORTH_FREE_MEMORY]! += demand.memory;
  if (demand.local) state[at + FORTH_FREE_DISK]! += demand.disk;
  removeSpindles(table, node, demand, FORTH_FREE_SPINDLES, FORTH_INSTANCE_SPINDLES);
  if (demand.uses_cpus) state[at + FORTH_USED_CPUS]! -= demand.vcpus;
}

/**
 * Adds an instance's secondary replica to a node, without checking any limits.
 * @param primary The instance's current or future primary node.
 */
export function addSecondary(table: Table, node: number, demand: Demand, primary: number): void {
  note(table, ADDED_SECONDARY, node, demand, primary);
  takeSpace(table.pools, node, demand, 1);
  const { state } = table;
  const at = node * STRIDE;
  if (!demand.forthcoming) {
    state[at + FREE_DISK]! -= demand.disk;
    addSpindles(table, node, demand, FREE_SPINDLES, INSTANCE_SPINDLES);
    const peer = node * table.node_count + primary;
    if (demand.reserves_memory) table.peers[peer]! += demand.memory;
    if (table.peers[peer]! > state[at + RESERVED_MEMORY]!) state[at + RESERVED_MEMORY] = table.peers[peer]!;
    state[at + FAILS_N1] = unallocatedMemory(table, node) <= state[at + RESERVED_MEMORY]! ? 1 : 0;
    state[at + DISK_LOAD]! += demand.disk_load;
    state[at + SECONDARIES]! += 1;
  }
  state[at + FORTH_FREE_DISK]! -= demand.disk;
  addSpindles(table, node, demand, FORTH_FREE_SPINDLES, FORTH_INSTANCE_SPINDLES);
}

/**
 * Removes an instance's secondary replica from a node.
 * @param primary The primary node that was given when the secondary was added.
 */
export function removeSecondary(table: Table, node: number, demand: Demand, primary: number): void {
  note(table, REMOVED_SECONDARY, node, demand, primary);
  takeSpace(table.pools, node, demand, -1);
  const { state } = table;
  const at = node * STRIDE;
  if (!demand.forthcoming) {
    if (demand.local) state[at + FREE_DISK]! += demand.disk;
    removeSpindles(table, node, demand, FREE_SPINDLES, INSTANCE_SPINDLES);
    const peer = node * table.node_count + primary;
    const kept = table.peers[peer]!;
    if (demand.reserves_memory) table.peers[peer] = Math.max(0, kept - demand.memory);
    if (kept >= state[at + RESERVED_MEMORY]!) state[at + RESERVED_MEMORY] = mostReserved(table, node);
    state[at + FAILS_N1] = unallocatedMemory(table, node) <= state[at + RESERVED_MEMORY]! ? 1 : 0;
    state[at + DISK_LOAD]! -= demand.disk_load;
    state[at + SECONDARIES]! -= 1;
  }
  if (demand.local) state[at + FORTH_FREE_DISK]! += demand.disk;
  removeSpindles(table, node, demand, FORTH_FREE_SPINDLES, FORTH_INSTANCE_SPINDLES);
}

function mostReserved(table: Table, node: number): number {
  const { peers, node_count } = table;
  let most = 0;
  for (let at = node * node_count; at < (node + 1) * node_count; at++)
    if (peers[at]! > most) most = peers[at]!;
  return most;
}

function addSpindles(table: Table, node: number, demand: Demand, free: number, used: number): void {
  const { state } = table;
  const at = node * STRIDE;
  if (table.exclusive[node] === 1) {
    state[at + free] = spindlesAfterAdding(state[at + free]!, demand);
    state[at + used] = 0;
  } else {
    state[at + free] = 0;
    if (demand.local) state[at + used]! += demand.spindle_use;
  }
}

function takeForthSpindles(table: Table, node: number, demand: Demand): void {
  const { state } = table;
  const at = node * STRIDE + FORTH_FREE_SPINDLES;
  state[at] = table.exclusive[node] === 1 ? spindlesAfterAdding(state[at]!, demand) : 0;
}

function removeSpindles(table: Table, node: number, demand: Demand, free: number, used: number): void {
  const { state } = table;
  const at = node * STRIDE;
  if (table.exclusive[node] === 1) {
    if (demand.spindles >= 0) state[at + free]! += demand.spindles;
    state[at + used] = 0;
  } else {
    state[at + free] = 0;
    if (demand.local) state[at + used]! -= demand.spindle_use;
  }
}

/**
 * Updates the figures other than memory and disk for a primary instance that is not forthcoming.
 * @param by 1 to add the instance, or -1 to remove it.
 */
function countPrimary(table: Table, node: number, demand: Demand, common: number, by: number): void {
  const { state } = table;
  const at = node * STRIDE;
  state[at + PRIMARIES]! += by;
  if (demand.uses_cpus) state[at + USED_CPUS]! += by * demand.vcpus;
  state[at + CPU_LOAD]! += by * demand.cpu_load;
  state[at + MEMORY_LOAD]! += by * demand.memory_load;
  state[at + DISK_LOAD]! += by * demand.disk_load;
  state[at + NET_LOAD]! += by * demand.net_load;
  state[at + LOCATION_SCORE]! += by * (common + missedLocations(table, node, demand));
}

function countTags(table: Table, node: number, demand: Demand, by: number): void {
  if (demand.exclusion.length === 0) return;
  const row = node * table.tags.exclusion_names.length;
  for (const tag of demand.exclusion) {
    const before = table.tag_counts[row + tag]!;
    table.tag_counts[row + tag] = before + by;
    if (by > 0 ? before > 0 : before > 1) table.state[node * STRIDE + TAG_CONFLICTS]! += by;
    if (!demand.forthcoming) table.real_tag_counts[row + tag]! += by;
  }
}

/**
 * Records an instance's new nodes. It does not update the nodes' figures, which {@link addPrimary} and its
 * siblings do.
 */
export function place(table: Table, instance: number, primary: number, secondary: number): void {
  const { journal } = table;
  const entry = nextEntry(journal);
  journal.kinds[entry] = PLACED;
  journal.nodes[entry] = instance;
  journal.figures[entry * NOTE] = table.primary[instance]!;
  journal.figures[entry * NOTE + 1] = table.secondary[instance]!;
  table.primary[instance] = primary;
  table.secondary[instance] = secondary;
  if (table.rules !== null) moveInRules(table.rules, journal, entry, instance, primary, secondary);
}

/**
 * Makes the placement rules treat an instance as being on no node until it is placed again. This lets
 * instances that must stay together move one after another.
 */
export function lift(table: Table, instance: number): void {
  if (table.rules === null) return;
  const entry = nextEntry(table.journal);
  table.journal.kinds[entry] = LIFTED;
  table.journal.nodes[entry] = instance;
  moveInRules(table.rules, table.journal, entry, instance, -1, -1);
}

/**
 * Counts a hypothetical instance, which has no index in the table, in the capacity sums of the placement
 * rules. It does not update the node's figures.
 */
export function addSized(table: Table, node: number, size: PlacementInstance): void {
  if (table.rules === null) return;
  table.journal.kinds[nextEntry(table.journal)] = SIZED;
  addSize(table.rules, size, node);
}

function moveInRules(
  own: TableRules,
  { figures }: Journal,
  entry: number,
  instance: number,
  primary: number,
  secondary: number,
): void {
  figures[entry * NOTE + 2] = own.rules.primary[instance]!;
  figures[entry * NOTE + 3] = own.rules.secondary[instance]!;
  moveTo(own, instance, primary, secondary);
}

const ADDED_PRIMARY = 1;
const REMOVED_PRIMARY = 2;
const ADDED_SECONDARY = 3;
const REMOVED_SECONDARY = 4;
const PLACED = 5;
const LIFTED = 6;
const SIZED = 7;

/** The changes since the last {@link forget}, with the data that is needed to undo them. */
interface Journal {
  length: number;
  readonly kinds: number[];
  /** The node that each entry changed, or the instance if the entry is `PLACED` or `LIFTED`. */
  readonly nodes: number[];
  readonly primaries: number[];
  readonly demands: Demand[];
  /**
   * For each entry: the node's previous figures, followed by the memory that it reserved for the primary. For
   * `PLACED` and `LIFTED`, it holds the instance's previous nodes.
   */
  figures: Float64Array;
}

const NOTE = STRIDE + 1;

function newJournal(): Journal {
  return {
    length: 0,
    kinds: [],
    nodes: [],
    primaries: [],
    demands: [],
    figures: new Float64Array(16 * NOTE),
  };
}

function note(table: Table, kind: number, node: number, demand: Demand, primary: number): void {
  const { journal, state } = table;
  const entry = nextEntry(journal);
  journal.kinds[entry] = kind;
  journal.nodes[entry] = node;
  journal.primaries[entry] = primary;
  journal.demands[entry] = demand;
  const from = node * STRIDE;
  const to = entry * NOTE;
  for (let at = 0; at < STRIDE; at++) journal.figures[to + at] = state[from + at]!;
  if (primary >= 0) journal.figures[to + STRIDE] = table.peers[node * table.node_count + primary]!;
}

function nextEntry(journal: Journal): number {
  const entry = journal.length;
  if ((entry + 1) * NOTE > journal.figures.length) {
    const larger = new Float64Array(journal.figures.length * 2);
    larger.set(journal.figures);
    journal.figures = larger;
  }
  journal.length = entry + 1;
  return entry;
}

/** Returns the current position in the journal, to pass to {@link undoTo}. */
export function mark(table: Table): number {
  return table.journal.length;
}

/** Undoes every change since the mark. The previous values are restored exactly, without rounding errors. */
export function undoTo(table: Table, to: number): void {
  const { journal, state } = table;
  while (journal.length > to) {
    const entry = journal.length - 1;
    journal.length = entry;
    const kind = journal.kinds[entry]!;
    const node = journal.nodes[entry]!;
    const from = entry * NOTE;
    if (kind === PLACED) {
      table.primary[node] = journal.figures[from]!;
      table.secondary[node] = journal.figures[from + 1]!;
    }
    if (kind === PLACED || kind === LIFTED) {
      if (table.rules !== null)
        moveTo(table.rules, node, journal.figures[from + 2]!, journal.figures[from + 3]!);
      continue;
    }
    if (kind === SIZED) {
      if (table.rules !== null) removeNewestSize(table.rules);
      continue;
    }
    const primary = journal.primaries[entry]!;
    const was_added = kind === ADDED_PRIMARY || kind === ADDED_SECONDARY;
    takeSpace(table.pools, node, journal.demands[entry]!, was_added ? -1 : 1);
    if (kind === ADDED_PRIMARY) countTags(table, node, journal.demands[entry]!, -1);
    if (kind === REMOVED_PRIMARY) countTags(table, node, journal.demands[entry]!, 1);
    const at = node * STRIDE;
    for (let figure = 0; figure < STRIDE; figure++) state[at + figure] = journal.figures[from + figure]!;
    if (primary >= 0) table.peers[node * table.node_count + primary] = journal.figures[from + STRIDE]!;
  }
}

/** Clears the journal, which makes all changes so far permanent. Earlier marks become invalid. */
export function forget(table: Table): void {
  table.journal.length = 0;
}
