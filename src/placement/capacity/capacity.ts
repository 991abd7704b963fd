/**
 * Computes how many more instances fit into a cluster, like Ganeti's hspace. Instances are placed like new
 * ones until no more fit. They either all have one size (standard), or start at the largest size and shrink
 * step by step (tiered).
 *
 * To shrink a size, the resource that most candidate nodes lacked is reduced by one step. If that reaches the
 * minimum without success, the search looks for the smallest reduction of any single resource with which an
 * instance fits. It tries the most frequently lacking resource first.
 */
import {
  type Allocation,
  type AllocationOptions,
  allocate,
  type Candidates,
  type FailureCounts,
  failure_order,
  type Placing,
  type Solution,
  settle,
  type Wanted,
} from '../allocate/allocate.ts';
import { othersOf } from '../allocate/allocate-group.ts';
import {
  type DiskTemplate,
  hasSecondaryInHtools,
  type PlacementFailure,
  type PlacementInstance,
  type PoolNeed,
  type Spec,
} from '../model/cluster.ts';
import { nodePool } from '../model/pool-spaces.ts';
import { demandOf, mark, type Table, undoTo } from '../model/table.ts';
import { isRedundant, openRedundancy } from '../redundancy/redundancy.ts';
import { moveOutNewest, residentOf } from '../redundancy/residents.ts';

/** The size of the hypothetical instances that are placed. */
export interface InstanceSize {
  readonly memory_mib: number;
  readonly disk_mib: number;
  readonly vcpus: number;
  readonly spindles: number;
}

export interface PlacedSize extends Pick<Solution, 'primary' | 'secondary'> {
  readonly size: InstanceSize;
}

export interface CapacityRun {
  /** The instances that fit, in the order in which they were placed. */
  readonly placed: readonly PlacedSize[];
  /** The reasons why one more instance does not fit. */
  readonly failures: FailureCounts;
}

/** The storage pool of the hypothetical instances. The table must have been built with it. */
export interface CapacityPool extends Omit<PoolNeed, 'size_mib'> {
  readonly is_local: boolean;
  /** The free space of a shared pool, if it is known. */
  readonly shared_free_mib?: number;
}

export interface CapacityOptions extends AllocationOptions {
  readonly pool?: CapacityPool | undefined;
  readonly template: DiskTemplate;
  readonly spindle_use: number;
  readonly candidates: Candidates;
  /** The maximum number of instances to place, or null for as many as fit. */
  readonly limit: number | null;
}

export function sizeOf(spec: Spec): InstanceSize {
  return {
    memory_mib: spec.memory_mib,
    disk_mib: spec.disk_mib,
    vcpus: spec.cpus,
    spindles: spec.spindle_use,
  };
}

/** The amount by which each resource shrinks in one step. It is also the minimum for that resource. */
const step: InstanceSize = { memory_mib: 64, disk_mib: 256, vcpus: 1, spindles: 1 };

const shrunk_for: { readonly [failure in PlacementFailure]?: keyof InstanceSize } = {
  memory: 'memory_mib',
  disk: 'disk_mib',
  cpu: 'vcpus',
  spindles: 'spindles',
};

/**
 * Returns the size with one step less of the resource that caused the failure, or null if it cannot be
 * reduced.
 */
export function shrink(size: InstanceSize, failure: PlacementFailure): InstanceSize | null {
  const key = shrunk_for[failure];
  if (key === undefined) return null;
  const less = size[key] - step[key];
  return less < step[key] ? null : { ...size, [key]: less };
}

/** Trying all pairs for thousands of instances takes too long, so only hspace's results require it. */
const most_secondaries = 16;

/**
 * Returns all online nodes of the usable groups as candidates. If the template needs a secondary, it pairs
 * nodes of the same group.
 */
export function capacityCandidates(
  table: Table,
  template: DiskTemplate,
  mayUse: (group: number) => boolean,
  has_secondary = hasSecondaryInHtools(template),
  pool?: CapacityPool,
): Candidates {
  const { nodes } = table.cluster;
  const online = nodes.flatMap(({ group }, node) =>
    table.offline[node] === 0 && mayUse(group) && !(pool && nodePool(table.cluster, node, pool)?.unusable)
      ? [node]
      : [],
  );
  if (!has_secondary) return { primaries: online, secondariesOf: null };
  const secondaries = new Map(
    online.map((node) => {
      const mates = online.filter((other) => nodes[other]!.group === nodes[node]!.group);
      if (hasSecondaryInHtools(template)) return [node, othersOf(mates)(node)];
      const at = mates.indexOf(node);
      return [node, [...mates.slice(at + 1), ...mates.slice(0, at)].slice(0, most_secondaries)];
    }),
  );
  const secondariesOf = (node: number): readonly number[] => secondaries.get(node) ?? [];
  return { primaries: online.filter((node) => secondariesOf(node).length > 0), secondariesOf };
}

/** Returns a hypothetical instance of the given size, which can be placed any number of times. */
function wantedOf(size: InstanceSize, { template, spindle_use, pool }: CapacityOptions): Wanted {
  const instance: PlacementInstance = {
    name: 'new',
    uuid: 'new',
    memory_mib: size.memory_mib,
    disk_mib: size.disk_mib,
    disks: [{ size_mib: size.disk_mib, spindles: size.spindles }],
    ...(pool && { pools: [{ ...pool, size_mib: size.disk_mib }], local_disk: pool.is_local }),
    vcpus: size.vcpus,
    status: 'running',
    auto_balance: true,
    primary: -1,
    secondary: -1,
    template,
    tags: [],
    spindle_use,
    forthcoming: false,
    nic_count: 0,
    networks: [],
    utilisation: { cpu: 1, memory: 1, disk: 1, net: 1 },
  };
  return { index: -1, instance, demand: demandOf(instance) };
}

/** Places instances of one size until no more fit. They remain in `placing`. */
export function fillStandard(placing: Placing, size: InstanceSize, options: CapacityOptions): CapacityRun {
  const wanted = wantedOf(size, options);
  const run = fillUp(placing, wanted, options, options.limit);
  return { placed: run.solutions.map((solution) => placedAt(size, solution)), failures: run.failures };
}

function placedAt(size: InstanceSize, { primary, secondary }: Solution): PlacedSize {
  return { size, primary, secondary };
}

interface Filling {
  readonly solutions: readonly Solution[];
  readonly failures: FailureCounts;
}

/** The number of instances to place between two N+1 checks, after a long run has failed the check. */
const short_run = 10;
const least_long_run = 20;

/**
 * Places instances until no more fit. To save time, the N+1 redundancy check runs only after each batch (a
 * "run") of instances: if the cluster is redundant after a run, it was redundant throughout. The first runs
 * are long, as estimated from the free memory. After a failed check they are short. After a second failed
 * check, each further instance is checked individually.
 *
 * The run lengths are the same as in hspace. They can affect the result, because additional instances change
 * how the instances of a failed node would be packed. As in hspace, instances with a secondary skip the
 * check, because their secondary reserves memory for them.
 */
function fillUp(placing: Placing, wanted: Wanted, options: CapacityOptions, most: number | null): Filling {
  const trail = openTrail(placing, wanted);
  const unchecked = { ...options, capacity_checks: false };
  if (!options.capacity_checks || options.candidates.secondariesOf !== null) {
    return { failures: extend(trail, unchecked, most), solutions: trail.solutions };
  }
  let limit = most;
  for (let long = true; ;) {
    const run = long ? longRun(placing, wanted) : short_run;
    const start = trail.solutions.length;
    const failures = extend(trail, unchecked, limit === null ? run : Math.min(run, limit));
    if (passesN1Check(placing, options)) {
      limit = limit === null ? null : Math.max(0, limit - run);
      if (limit === 0 || trail.solutions.length === start) return { failures, solutions: trail.solutions };
    } else {
      goBack(trail, start);
      if (!long) return { failures: extend(trail, options, limit), solutions: trail.solutions };
      long = false;
    }
  }
}

/**
 * Returns the length of a long run: roughly how many instances fit into the free memory without the largest
 * node, minus one for each node.
 */
function longRun({ table }: Placing, { instance }: Wanted): number {
  const { nodes } = table.cluster;
  const free = nodes.reduce((sum, node) => sum + node.free_memory_mib, 0);
  const largest = nodes.reduce((most, node) => Math.max(most, node.total_memory_mib), 0);
  const fitting = Math.floor((free - Math.round(largest)) / Math.max(1, instance.memory_mib));
  return Math.max(least_long_run, fitting - nodes.length);
}

function passesN1Check({ table, residents, nodes }: Placing, { redundancy }: CapacityOptions): boolean {
  return isRedundant(openRedundancy(table, residents, nodes, redundancy));
}

/**
 * The instances placed so far. For each, `marks` has the position in the cluster model's undo log from before
 * it was placed.
 */
interface Trail {
  readonly placing: Placing;
  readonly wanted: Wanted;
  readonly solutions: Solution[];
  readonly marks: number[];
}

function openTrail(placing: Placing, wanted: Wanted): Trail {
  return { placing, wanted, solutions: [], marks: [] };
}

function take(trail: Trail, solution: Solution): void {
  trail.marks.push(mark(trail.placing.table));
  trail.solutions.push(solution);
  settle(trail.placing, trail.wanted, solution);
}

/**
 * Places instances until none fits or `limit` more have been placed. Returns the failure counts for the next
 * instance.
 */
function extend(trail: Trail, options: CapacityOptions, limit: number | null): FailureCounts {
  for (let count = 0; ; count++) {
    const { solution, failures } = allocate(trail.placing, trail.wanted, options.candidates, options);
    if (solution === null || (limit !== null && count >= limit)) return failures;
    take(trail, solution);
  }
}

/** Undoes all placements except the first `length`. */
function goBack(trail: Trail, length: number): void {
  const { placing, wanted, solutions, marks } = trail;
  while (solutions.length > length) {
    const { primary, secondary } = solutions.pop()!;
    undoTo(placing.table, marks.pop()!);
    moveOutNewest(placing.residents, primary, residentOf(wanted.instance, wanted.demand, secondary, -1));
  }
}

/**
 * A size at which no more instances fit, with the failure reasons. `by_frequency` has the most frequent
 * reason first.
 */
interface Level {
  readonly size: InstanceSize;
  readonly failures: FailureCounts;
  readonly by_frequency: readonly PlacementFailure[];
  readonly limit: number | null;
}

/**
 * Places instances of decreasing size, starting from each of `sizes` in turn. They remain in `placing`.
 *
 * The limit on their number is counted down in the same way as in hspace.
 */
export function fillTiered(
  placing: Placing,
  sizes: readonly InstanceSize[],
  options: CapacityOptions,
): CapacityRun {
  const placed: PlacedSize[] = [];
  let failures: FailureCounts = new Map();
  for (const size of sizes) {
    if (options.limit !== null && options.limit <= placed.length) break;
    const limit = options.limit === null ? null : options.limit - placed.length;
    failures = fillFrom(placing, firstSize(placing.table, size, options), options, limit, placed);
  }
  return { placed, failures };
}

/**
 * Skips the sizes that no node could hold, of which a generous policy has millions. hspace tries them all.
 */
function firstSize(table: Table, size: InstanceSize, { pool, candidates }: CapacityOptions): InstanceSize {
  if (pool === undefined) return size;
  const atMost = (key: keyof InstanceSize, limitOn: (node: number) => number): number => {
    const excess = size[key] - Math.max(step[key], ...candidates.primaries.map(limitOn));
    return size[key] - Math.max(0, Math.ceil(excess / step[key])) * step[key];
  };
  const freeOn = (node: number) => nodePool(table.cluster, node, pool)?.free_mib ?? pool.shared_free_mib;
  return {
    ...size,
    memory_mib: atMost('memory_mib', (node) => table.usable_memory[node]!),
    disk_mib: atMost('disk_mib', (node) => freeOn(node) ?? size.disk_mib),
    vcpus: atMost('vcpus', (node) => table.vcpu_ratio[node]! * table.total_cpus[node]!),
  };
}

function fillFrom(
  placing: Placing,
  first: InstanceSize,
  options: CapacityOptions,
  first_limit: number | null,
  placed: PlacedSize[],
): FailureCounts {
  // The sizes tried since an instance was last placed, the largest first. The failures of the first one are
  // reported in the end.
  let levels: Level[] = [];
  let tried = new Map<string, Allocation>();
  let size: InstanceSize | null = first;
  let limit = first_limit;
  while (size !== null) {
    const { solutions, failures } = fillUp(placing, wantedOf(size, options), options, limit);
    for (const solution of solutions) placed.push(placedAt(size, solution));
    if (solutions.length > 0) {
      levels = [];
      tried = new Map();
    }
    if (levels.length === 0 && isHopeless(placing, options, size, Object.values(shrunk_for), tried))
      return failures;
    const full = limit !== null && limit <= placed.length;
    const by_frequency = mostFrequentFirst(failures);
    limit = limit === null ? null : limit - placed.length;
    levels.push({ size, failures, by_frequency, limit });
    size = full ? null : shrink(size, by_frequency[0]!);
    // If the limit on the number of instances is reached, the current size is not shrunk further, but the
    // larger sizes that were tried before it may be.
    for (let depth = levels.length - (full ? 2 : 1); size === null && depth >= 0; depth--) {
      const level = levels[depth]!;
      size = largeStep(placing, level, options, tried);
      limit = level.limit;
      if (size !== null) levels.length = depth + 1;
    }
  }
  return levels[0]?.failures ?? new Map();
}

/**
 * Sorts the failure reasons by descending count. On a tie, the later one in {@link failure_order} comes
 * first.
 */
function mostFrequentFirst(failures: FailureCounts): readonly PlacementFailure[] {
  const count = (failure: PlacementFailure): number => failures.get(failure) ?? 0;
  return [...failure_order].sort((a, b) => count(a) - count(b)).reverse();
}

/**
 * Returns the largest size that fits if only one resource is reduced, or null. A resource is reduced only
 * while some candidate still fails because of it.
 */
function largeStep(
  placing: Placing,
  { size, by_frequency }: Level,
  options: CapacityOptions,
  tried: Map<string, Allocation>,
): InstanceSize | null {
  for (const failure of by_frequency) {
    const key = shrunk_for[failure];
    if (key && isHopeless(placing, options, size, [key], tried)) continue;
    for (let less: InstanceSize | null = size; less !== null; less = shrink(less, failure)) {
      const allocation = tryOnce(placing, less, options, tried);
      if (allocation.solution !== null) return less;
      if ((allocation.failures.get(failure) ?? 0) === 0) break;
    }
  }
  return null;
}

/**
 * Returns whether nothing fits even with these resources reduced as far as the policy allows. This saves
 * millions of trials when a pool is full. It does not apply to hspace, which has no pool and reports the
 * failures of those trials.
 */
function isHopeless(
  placing: Placing,
  options: CapacityOptions,
  size: InstanceSize,
  resources: readonly (keyof InstanceSize)[],
  tried: Map<string, Allocation>,
): boolean {
  if (options.pool === undefined) return false;
  return placing.table.cluster.policy.minmax.every(({ min }) => {
    const least = { ...size };
    for (const key of resources) {
      const spare = Math.max(0, size[key] - Math.max(step[key], sizeOf(min)[key]));
      least[key] -= spare - (spare % step[key]);
    }
    return tryOnce(placing, least, options, tried).solution === null;
  });
}

function tryOnce(
  placing: Placing,
  size: InstanceSize,
  options: CapacityOptions,
  tried: Map<string, Allocation>,
): Allocation {
  const key = `${size.memory_mib},${size.disk_mib},${size.vcpus},${size.spindles}`;
  let allocation = tried.get(key);
  if (allocation === undefined) {
    allocation = allocate(placing, wantedOf(size, options), options.candidates, options);
    tried.set(key, allocation);
  }
  return allocation;
}
