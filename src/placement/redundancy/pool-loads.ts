/** Sums up what the instances of failed nodes need in each storage pool, for the quick N+1 checks. */
import type { PoolNeed } from '../model/cluster.ts';
import { type PoolColumn, type PoolSpaces, takesFrom, UNLIMITED, UNUSABLE } from '../model/pool-spaces.ts';

export interface PoolLoad {
  readonly pool: string;
  readonly column: PoolColumn;
  /** The most that one instance needs in the pool, and what all need together, in MiB. */
  largest: number;
  total: number;
}

export function addPoolLoad(loads: PoolLoad[], pools: PoolSpaces, needs: readonly PoolNeed[]): void {
  if (!pools.has_limits) return;
  for (const { pool, size_mib } of needs) {
    let at = 0;
    while (at < loads.length && loads[at]!.pool !== pool) at += 1;
    if (at === loads.length) loads.push({ pool, column: pools.columns.get(pool)!, largest: 0, total: 0 });
    const load = loads[at]!;
    load.largest = Math.max(load.largest, size_mib);
    load.total += size_mib;
  }
}

/**
 * Returns the least value of `measure` among the spaces that the loads would use on the node, or 0 if the
 * node cannot use one of the pools.
 * @param taken_mib This much less is assumed to be free in each space.
 */
export function leastOverSpaces(
  pools: PoolSpaces,
  loads: readonly PoolLoad[],
  node: number,
  taken_mib: number,
  measure: (free: number, largest: number, total: number) => number,
): number {
  let least = Number.POSITIVE_INFINITY;
  for (const { column } of loads) {
    if (column.spaces[node] === UNUSABLE) return 0;
    for (let space = column.spaces[node]!; space !== UNLIMITED; space = pools.outer[space]!) {
      let largest = 0;
      let total = 0;
      for (const other of loads) {
        if (!takesFrom(pools, other.column.spaces[node]!, space)) continue;
        largest += other.largest;
        total += other.total;
      }
      least = Math.min(least, measure(pools.free[space]! - taken_mib, largest, total));
    }
  }
  return least;
}
