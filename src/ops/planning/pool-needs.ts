/** Adds up what disks need in each storage pool. */
import type { StateView } from '../../config/api.ts';
import { poolOf } from '../../config/disk-templates.ts';
import type { Cluster, Disk, NodeGroup } from '../../config/model.ts';
import { fillDiskParams } from '../../config/params.ts';
import { type PooledDisk, paramsInPool, poolOfDisk } from '../../config/storage/pools.ts';
import type { PoolNeed } from '../../placement/model/cluster.ts';
import { clusterOf } from '../opcodes/common/lookup.ts';
import type { SizedDisk } from '../placement-types.ts';

type Group = NodeGroup | undefined;

/** A Gluster volume is no kind of storage pool, but nodes report its space, so it gets a name here too. */
export function poolNameOf(cluster: Cluster, disk: PooledDisk, group: Group): string | undefined {
  const pool = poolOfDisk(cluster, disk, group);
  const parameter = poolOf(disk.dev_type)?.parameter;
  if (pool !== undefined || parameter === undefined) return pool?.name;
  return `${disk.dev_type}.${{ ...fillDiskParams(cluster, group, disk.dev_type), ...disk.params }[parameter]}`;
}

/** A requested disk that chooses neither files nor logical volumes is stored like the first one that does. */
export function pooledDisks(
  cluster: Cluster,
  dev_type: string,
  disks: readonly SizedDisk[],
): readonly (PooledDisk & Pick<Disk, 'size'>)[] {
  const [storage] = disks.flatMap(({ logical_id, params = {} }) => {
    if (logical_id !== undefined) return [];
    const pool = params['pool'] === undefined ? undefined : poolOfDisk(cluster, { dev_type, params });
    return (pool ? paramsInPool(pool, dev_type) : params)['storage'] ?? [];
  });
  return disks.map((disk) => ({
    ...disk,
    dev_type,
    ...(storage && { params: { storage, ...disk.params } }),
  }));
}

/** @param groups The groups in which the disks may be. Their disk parameters can select different pools. */
export function poolNeeds(
  cluster: Cluster,
  template: string,
  disks: readonly SizedDisk[],
  groups: readonly Group[],
): readonly PoolNeed[] {
  const needs = new Map<string, PoolNeed>();
  for (const disk of pooledDisks(cluster, template, disks)) {
    const names = groups.flatMap((group) => poolNameOf(cluster, disk, group) ?? []);
    if (names.length === 0) continue;
    const differs = names.some((name) => name !== names[0]);
    const pool = differs ? names.join() : names[0]!;
    needs.set(pool, {
      pool,
      size_mib: (needs.get(pool)?.size_mib ?? 0) + disk.size,
      ...(differs && { by_group: Object.fromEntries(groups.map((group, at) => [group!.uuid, names[at]!])) }),
    });
  }
  return [...needs.values()];
}

export function poolNeedsOn(
  state: StateView,
  template: string,
  disks: readonly SizedDisk[],
  node_uuid: string,
): readonly PoolNeed[] {
  const group = state.get('groups', state.get('nodes', node_uuid)?.group ?? '');
  return poolNeeds(clusterOf(state), template, disks, [group]);
}
