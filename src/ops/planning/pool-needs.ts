/** Adds up what disks need in each storage pool. */
import type { StateView } from '../../config/api.ts';
import { poolOf } from '../../config/disk-templates.ts';
import type { Cluster, NodeGroup } from '../../config/model.ts';
import { fillDiskParams } from '../../config/params.ts';
import { type PooledDisk, poolOfDisk } from '../../config/storage/pools.ts';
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

/** @param groups The groups in which the disks may be. Their disk parameters can select different pools. */
export function poolNeeds(
  cluster: Cluster,
  template: string,
  disks: readonly SizedDisk[],
  groups: readonly Group[],
): readonly PoolNeed[] {
  const needs = new Map<string, PoolNeed>();
  // A requested disk that chooses neither files nor logical volumes is stored like one that does.
  const storage = disks.find(({ params }) => params?.['storage'] && !params['pool'])?.params?.['storage'];
  for (const given of disks) {
    const disk = { ...given, dev_type: template, ...(storage && { params: { storage, ...given.params } }) };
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
