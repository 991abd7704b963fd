/** Computes how much of each storage pool a project uses, and how much it may use. */

import { cluster_key } from '../keys.ts';
import type { Cluster } from '../model.ts';
import { configuredPools, isSamePlace, type Pool, poolOfDisk } from '../storage/pools.ts';
import type { Project } from './tables.ts';
import { type CountedVolume, countedVolumes, type UsageView } from './usage.ts';

/** MiB by the name of the pool. */
export type PoolAmounts = ReadonlyMap<string, number>;

/** Node groups are ignored, so that a failover never changes the result and cannot be refused for it. */
function amountsOf(cluster: Cluster, volumes: readonly CountedVolume[]): PoolAmounts {
  const amounts = new Map<string, number>();
  for (const volume of volumes) {
    const name = poolOfDisk(cluster, volume)?.name;
    if (name !== undefined) amounts.set(name, (amounts.get(name) ?? 0) + volume.size);
  }
  return amounts;
}

export function poolUsage(state: Pick<UsageView, 'get' | 'find'>, project: string): PoolAmounts {
  return amountsOf(state.get('cluster', cluster_key)!, [
    ...state.find('disks', `project ${project}`),
    ...state.find('instances', `project ${project}`).flatMap((instance) => countedVolumes(state, instance)),
  ]);
}

/** Returns the quota in MiB, null if there is no limit, or undefined if the pool is not granted. */
export function poolQuota(
  cluster: Cluster,
  { pools = {} }: Project,
  name: string,
): number | null | undefined {
  if (Object.hasOwn(pools, name)) return pools[name];
  const named = cluster.storage_pools?.find((pool) => pool.name === name);
  if (named === undefined) return null;
  // A named pool is open to all projects if the cluster's defaults point to it.
  const defaults = configuredPools({ ...cluster, storage_pools: [] });
  return defaults.some((pool) => isSamePlace(pool, named)) ? null : undefined;
}

/** Returns the pools that the project's members may choose. */
export const usablePools = (cluster: Cluster, project: Project): readonly Pool[] =>
  configuredPools(cluster).filter(({ name }) => poolQuota(cluster, project, name) !== undefined);

/** Returns by how much the usage of each limited pool rises if `next` replaces `former`. */
export function poolRises(
  cluster: Cluster,
  project: Project,
  former: readonly CountedVolume[],
  next: readonly CountedVolume[],
): PoolAmounts {
  if (!project.pools && !cluster.storage_pools?.length) return new Map();
  const before = amountsOf(cluster, former);
  const changes = [...amountsOf(cluster, next)].map(
    ([name, mib]) => [name, mib - (before.get(name) ?? 0)] as const,
  );
  return new Map(changes.filter(([name, mib]) => mib > 0 && poolQuota(cluster, project, name) !== null));
}
