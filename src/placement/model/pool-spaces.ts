/**
 * Tracks the free space of each storage pool on each node, as part of a table (table.ts). A "space" is what
 * disks are allocated from, such as a file system. Several pools of a node may use the same one. A quota is
 * a space of its own, inside the space of its file system. All sizes are in MiB.
 */
import type { NodePool, OuterSpace, PlacementCluster, PoolNeed } from './cluster.ts';

/** The space of a pool that is shared or has not been measured. It never runs out. */
export const UNLIMITED = 0;
/** The space of a pool that the node lacks or cannot use. Removing disks from it frees nothing. */
export const UNUSABLE = 1;

export interface PoolColumn {
  /** For each node, the index of the space that the pool uses. */
  readonly spaces: Int32Array;
  /** The index of the pool's entry in {@link PoolSpaces.fills}, or -1 if it has no space on any node. */
  readonly fill: number;
}

/** The storage whose use is balanced as one: a local pool, or pools that share their space on all nodes. */
interface Fill {
  /** For each node, the size of the storage. It is 0 if that is unknown or the node cannot use it. */
  readonly total: Float64Array;
  /** For each group, the fraction that was free on average when the table was built. */
  readonly mean_free: readonly number[];
}

export interface PoolSpaces {
  /** The pools that the instances use, by {@link PoolNeed.pool}. */
  readonly columns: ReadonlyMap<string, PoolColumn>;
  readonly fills: readonly Fill[];
  /** False if every node can take any amount in each of the pools. */
  readonly has_limits: boolean;
  /** For each space, the space of its file system if it is a quota, and otherwise {@link UNLIMITED}. */
  readonly outer: Int32Array;
  /** The free size of each space, without and with the forthcoming instances. */
  readonly free: Float64Array;
  readonly forth_free: Float64Array;
  /** The free size of each fill with the forthcoming instances, at index `node × fills + fill`. */
  readonly fill_free: Float64Array;
  /** The columns of the needs that were last looked up. Searches try one instance on many nodes. */
  readonly last: { needs: readonly PoolNeed[] | null; readonly columns: PoolColumn[] };
}

export function poolNameOn(
  { nodes, groups }: PlacementCluster,
  node: number,
  need: Omit<PoolNeed, 'size_mib'>,
): string {
  return need.by_group?.[groups[nodes[node]!.group]!.uuid] ?? need.pool;
}

/** Returns undefined if the node has not measured the pool. */
export function nodePool(
  cluster: PlacementCluster,
  node: number,
  need: Omit<PoolNeed, 'size_mib'>,
): NodePool | undefined {
  const name = poolNameOn(cluster, node, need);
  return cluster.nodes[node]!.pools?.find((pool) => pool.name === name);
}

/** @param used One need for each pool to track. */
export function buildPoolSpaces(cluster: PlacementCluster, used: Iterable<PoolNeed>): PoolSpaces {
  const free = [Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY];
  const totals = [0, 0];
  const outer = [UNLIMITED, UNLIMITED];
  const indexes: Map<string, number>[] = [];
  const columns = new Map<string, PoolColumn>();
  const filled: Int32Array[] = [];

  function indexOf(node: number, { space: id, free_mib }: OuterSpace): number {
    indexes[node] ??= new Map();
    const space = indexes[node].get(id) ?? outer.push(UNLIMITED) - 1;
    indexes[node].set(id, space);
    free[space] = Math.min(free[space] ?? free_mib, free_mib);
    return space;
  }

  function spaceOf(node: number, pool: NodePool | undefined): number {
    if (pool?.unusable !== undefined) return UNUSABLE;
    if (pool === undefined) return UNLIMITED;
    const space = indexOf(node, pool);
    if (pool.outer) outer[space] = indexOf(node, pool.outer);
    totals[space] = pool.total_mib;
    return space;
  }

  for (const need of [...used].sort((a, b) => (a.pool < b.pool ? -1 : 1))) {
    const spaces = new Int32Array(cluster.nodes.length);
    for (let node = 0; node < spaces.length; node++)
      spaces[node] = spaceOf(node, nodePool(cluster, node, need));
    columns.set(need.pool, { spaces, fill: joinFill(filled, spaces) });
  }
  const fill_free = new Float64Array(cluster.nodes.length * filled.length);
  const fills = filled.map((spaces, fill): Fill => {
    const total = new Float64Array(spaces.length);
    const groups = cluster.groups.map(() => ({ sum: 0, count: 0 }));
    for (const [node, { group, offline }] of cluster.nodes.entries()) {
      total[node] = totals[spaces[node]!]!;
      if (total[node] === 0) continue;
      fill_free[node * filled.length + fill] = free[spaces[node]!]!;
      if (offline) continue;
      groups[group]!.sum += free[spaces[node]!]! / total[node]!;
      groups[group]!.count += 1;
    }
    return { total, mean_free: groups.map(({ sum, count }) => sum / Math.max(1, count)) };
  });
  const last = { needs: null, columns: [] };
  return {
    columns,
    fills,
    has_limits: [...columns.values()].some(({ spaces }) => spaces.some((space) => space !== UNLIMITED)),
    outer: new Int32Array(outer),
    free: new Float64Array(free),
    forth_free: new Float64Array(free),
    fill_free,
    last,
  };
}

/** Adds a pool to the fill with which it shares its space on all common nodes, or else to a new fill. */
function joinFill(fills: Int32Array[], spaces: Int32Array): number {
  const nodes = [...spaces.keys()].filter((node) => spaces[node]! > UNUSABLE);
  if (nodes.length === 0) return -1;
  const fill = fills.findIndex((other) => {
    const common = nodes.filter((node) => other[node]! > UNUSABLE);
    return common.length > 0 && common.every((node) => other[node] === spaces[node]);
  });
  if (fill === -1) return fills.push(spaces.slice()) - 1;
  for (const node of nodes) fills[fill]![node] = spaces[node]!;
  return fill;
}

export function clonePoolSpaces(pools: PoolSpaces): PoolSpaces {
  const { free, forth_free, fill_free } = pools;
  return { ...pools, free: free.slice(), forth_free: forth_free.slice(), fill_free: fill_free.slice() };
}

/** Returns the column of each need. The list may be longer, and is valid only until the next call. */
function columnsOf({ columns, last }: PoolSpaces, needs: readonly PoolNeed[]): readonly PoolColumn[] {
  if (last.needs !== needs) {
    last.needs = needs;
    for (let at = 0; at < needs.length; at++) last.columns[at] = columns.get(needs[at]!.pool)!;
  }
  return last.columns;
}

/** Whether what is taken from the space `own` is also taken from the space `limit`. */
export const takesFrom = ({ outer }: PoolSpaces, own: number, limit: number): boolean =>
  own === limit || outer[own] === limit;

/**
 * Returns the least space that any of these pools would have left on the node.
 * @param free The `free` or the `forth_free` of the pools.
 * @param times 1 to add the disks, or 0 for the free space as it is.
 */
export function leastLeft(
  pools: PoolSpaces,
  free: Float64Array,
  node: number,
  needs: readonly PoolNeed[],
  times: 0 | 1,
): number {
  const columns = columnsOf(pools, needs);
  let least = Number.POSITIVE_INFINITY;
  for (let at = 0; at < needs.length; at++)
    for (let space = columns[at]!.spaces[node]!; space !== UNLIMITED; space = pools.outer[space]!) {
      let size = needs[at]!.size_mib;
      for (let other = 0; other < at; other++)
        if (takesFrom(pools, columns[other]!.spaces[node]!, space)) size += needs[other]!.size_mib;
      const left = free[space]! - times * size;
      if (left < least) least = left;
    }
  return least;
}

/** @param by 1 to add an instance's disks to the node, or -1 to remove them. */
export function takeSpace(
  pools: PoolSpaces,
  node: number,
  demand: { readonly pools: readonly PoolNeed[] | null; readonly forthcoming: boolean },
  by: number,
): void {
  const needs = demand.pools;
  if (needs === null || pools.fills.length === 0) return;
  const columns = columnsOf(pools, needs);
  for (let at = 0; at < needs.length; at++) {
    const { spaces, fill } = columns[at]!;
    const size = by * needs[at]!.size_mib;
    for (let space = spaces[node]!; space !== UNLIMITED; space = pools.outer[space]!) {
      if (!demand.forthcoming) pools.free[space]! -= size;
      pools.forth_free[space]! -= size;
    }
    if (fill >= 0) pools.fill_free[node * pools.fills.length + fill]! -= size;
  }
}

/** Returns how much of the needs is in the pools of one fill. */
export function sizeInFill({ columns }: PoolSpaces, needs: readonly PoolNeed[] | null, fill: number): number {
  return (needs ?? []).reduce(
    (sum, need) => sum + (columns.get(need.pool)!.fill === fill ? need.size_mib : 0),
    0,
  );
}
