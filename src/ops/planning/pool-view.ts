/** Describes storage pools to placement, and hides them from the htools where those must not see them. */
import type { StateView } from '../../config/api.ts';
import { usesNodeSpace } from '../../config/disk-templates.ts';
import type { Disk } from '../../config/model.ts';
import type { CapacityPool } from '../../placement/capacity/capacity.ts';
import type { NodePool, OuterSpace, PlacementCluster } from '../../placement/model/cluster.ts';
import { clusterOf } from '../opcodes/common/lookup.ts';
import type { PoolClaim } from '../placement-types.ts';
import type { LiveNode } from '../types.ts';
import { recordedChoices } from './choices.ts';
import { type KnownPool, knownPoolsOn } from './node-pools.ts';
import { allClaims, claimedMib, unclaimedMib } from './pool-claims.ts';
import { poolNeeds } from './pool-needs.ts';

/**
 * Returns a node's pools with the claims subtracted.
 * @param arriving The claims of instances that the view already has on the node.
 * @param others The other claims. They may be partly written and thus counted twice, so they never make a
 * pool look full, which would keep guests from failing over to the replicas that it already holds.
 */
export function poolRows(
  known: ReadonlyMap<string, KnownPool>,
  node: string,
  arriving: readonly PoolClaim[],
  others: readonly PoolClaim[],
  worksAnywhere: (pool: string) => boolean,
): readonly NodePool[] {
  function leftIn(limit: OuterSpace): number {
    const left_mib = limit.free_mib - claimedMib(known, limit, node, arriving);
    return Math.max(Math.min(1, left_mib), left_mib - claimedMib(known, limit, node, others));
  }
  const rows: NodePool[] = [];
  for (const pool of known.values()) {
    const { name, space, outer, report, unusable, is_shared, is_named } = pool;
    // A move takes no shared space. Whether guests can use default shared storage is left to the obstacles
    // (obstacles.ts).
    if (is_shared && !(is_named && unusable)) continue;
    // If no node reports the pool as working, its disks may still be usable, as after the loss of its marker.
    // Refusing every node would keep guests down, so the job asks its target instead.
    if (is_shared && report !== undefined && !worksAnywhere(name)) continue;
    rows.push({
      name,
      space,
      total_mib: report?.total_disk_mib ?? 0,
      free_mib: leftIn({ space, free_mib: report?.free_disk_mib ?? 0 }),
      ...(outer && { outer: { ...outer, free_mib: leftIn(outer) } }),
      ...(unusable && { unusable }),
    });
  }
  return rows;
}

/** @param name The pool's name, or undefined for the pool that disks of the template get by default. */
export function capacityPool(
  state: StateView,
  live: ReadonlyMap<string, LiveNode>,
  template: string,
  name: string | undefined,
): CapacityPool | undefined {
  const disk = { size: 0, params: name === undefined ? {} : { pool: name } };
  const [need] = poolNeeds(clusterOf(state), template, [disk], state.list('groups'));
  if (need === undefined) return undefined;
  const claims = allClaims(state, recordedChoices(state));
  const free = [...live].flatMap(([node, report]) => {
    const known = knownPoolsOn(state, node, report);
    const pool = known.get(need.pool);
    return pool?.is_shared && !pool.unusable ? unclaimedMib(known, pool, node, claims) : [];
  });
  return {
    ...need,
    is_local: usesNodeSpace(template),
    ...(free.length > 0 && { shared_free_mib: Math.min(...free) }),
  };
}

/**
 * Returns the cluster as the htools get it. Without named pools, they see one disk figure for each node,
 * which does not cover disks with their own volume group or thin pool.
 */
export function forHtools(state: StateView, cluster: PlacementCluster): PlacementCluster {
  const { storage_pools = [], volume_group_name } = clusterOf(state);
  if (storage_pools.length > 0) return cluster;
  const isElsewhere = ({ params = {} }: Disk): boolean =>
    'thin-pool' in params || (!!params['vg'] && params['vg'] !== volume_group_name);
  return {
    ...cluster,
    nodes: cluster.nodes.map(({ pools: _pools, ...node }) => node),
    instances: cluster.instances.map(({ pools: _pools, ...row }) => {
      const disks =
        state.get('instances', row.uuid)?.disks.flatMap((uuid) => state.get('disks', uuid) ?? []) ?? [];
      return {
        ...row,
        disk_mib: disks.filter(isElsewhere).reduce((left, { size }) => left - size, row.disk_mib),
      };
    }),
  };
}
