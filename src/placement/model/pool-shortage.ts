/** Finds the storage pool that keeps an instance off a node, for messages. */
import type { PoolNeed } from './cluster.ts';
import { nodePool, poolNameOn, takesFrom, UNLIMITED } from './pool-spaces.ts';
import { type Demand, FORTH_FREE_DISK, FREE_DISK, STRIDE, type Table } from './table.ts';

interface TightestPool {
  /** Words to append to "disk" or "storage", such as ` in pool fast`. Empty if the instance has no pools. */
  readonly where: string;
  readonly need: number;
  readonly free: number;
}

/** Returns why the node cannot use one of the instance's pools, worded to follow its name, or null. */
export function whyNoPool({ cluster }: Table, node: number, { pools }: Demand): string | null {
  return pools?.map((need) => nodePool(cluster, node, need)?.unusable).find(Boolean) ?? null;
}

/**
 * Returns the pool that would have the least space left with the instance on the node. Pools that share their
 * space count as one.
 * @param forth Whether the space of forthcoming instances counts as used.
 */
export function tightestPool(table: Table, node: number, demand: Demand, forth: boolean): TightestPool {
  const { pools, cluster, state } = table;
  if (demand.pools === null)
    return {
      where: '',
      need: demand.disk,
      free: state[node * STRIDE + (forth ? FORTH_FREE_DISK : FREE_DISK)]!,
    };
  const spaceOf = ({ pool }: PoolNeed): number => pools.columns.get(pool)!.spaces[node]!;
  const all = demand.pools;
  const own = all.map(spaceOf);
  const outer = own.map((space) => pools.outer[space]!).filter((space) => space !== UNLIMITED);
  return [...new Set([...own, ...outer])]
    .map((space) => [space, all.filter((need) => takesFrom(pools, spaceOf(need), space))] as const)
    .map(([space, needs]) => ({
      where: ` in pool ${needs.map((need) => poolNameOn(cluster, node, need)).join(' and pool ')}`,
      need: needs.reduce((sum, { size_mib }) => sum + size_mib, 0),
      free: (forth ? pools.forth_free : pools.free)[space]!,
    }))
    .reduce((least, one) => (one.free - one.need < least.free - least.need ? one : least));
}
