/**
 * The storage pools, with the space that the nodes last reported, and the
 * backup targets. Pure.
 */

import type { StateView } from '../../../config/api.ts';
import { lastBackupFailed } from '../../../config/backups/backups.ts';
import { poolLocation, poolOf, sharedPoolTemplates } from '../../../config/disk-templates.ts';
import type { Cluster, Node } from '../../../config/model.ts';
import { nodePools } from '../../../config/storage/node-pools.ts';
import { hasPools, pool_kinds, storageTypeOf } from '../../../config/storage/pool-kinds.ts';
import { configuredPools, type Pool } from '../../../config/storage/pools.ts';
import { clusterOf } from '../../../ops/opcodes/common/lookup.ts';
import { knownPoolsOn } from '../../../ops/planning/node-pools.ts';
import type { DiskSpace, LiveNode, SharedPoolSpace } from '../../../ops/types.ts';
import type { BackupTargetRow, StoragePoolRow } from './plan-types.ts';

const unknown = { total_mib: null, free_mib: null };

/**
 * @param spaces What each node that has measured the pool reports. The row has the problem of any of them.
 */
function rowOf(
  state: StateView,
  pool: Pool,
  node: string | null,
  spaces: readonly DiskSpace[],
): StoragePoolRow {
  const { name, kind, origin, location } = pool;
  const nodes = pool.nodes?.map((uuid) => state.get('nodes', uuid)?.name ?? uuid);
  return {
    name,
    kind,
    origin,
    ...(nodes && { nodes }),
    type: storageTypeOf(kind),
    location,
    node,
    ...figures(spaces),
  };
}

function figures(spaces: readonly DiskSpace[]): Pick<StoragePoolRow, 'total_mib' | 'free_mib' | 'problem'> {
  const space = spaces.find(({ disk_problem }) => !disk_problem);
  return {
    ...(space ? { total_mib: space.total_disk_mib, free_mib: space.free_disk_mib } : unknown),
    problem: spaces.find(({ disk_problem }) => disk_problem)?.disk_problem ?? null,
  };
}

function diskSpace({ total_mib, free_mib, problem }: Omit<SharedPoolSpace, 'location'>): DiskSpace {
  return { total_disk_mib: total_mib, free_disk_mib: free_mib, ...(problem && { disk_problem: problem }) };
}

/** Lists the storage of a template that has no kind of pool. Node groups may have different locations. */
function otherStorage(cluster: Cluster, template: string, reports: readonly LiveNode[]): StoragePoolRow[] {
  const shared = { name: null, kind: null, origin: null, type: poolOf(template)!.storage_type, node: null };
  const spaces = reports.flatMap(({ shared_pools }) => shared_pools?.[template] ?? []);
  if (spaces.length === 0) return [{ ...shared, location: poolLocation(cluster, template), ...figures([]) }];
  return [...Map.groupBy(spaces, ({ location }) => location)].map(([location, all]) => ({
    ...shared,
    location,
    ...figures(all.map(diskSpace)),
  }));
}

/** Returns a row for each shared pool, followed by a row for each local pool of each node. */
export function storagePools(
  state: StateView,
  live: ReadonlyMap<string, LiveNode>,
  shared_directory: Omit<SharedPoolSpace, 'location'> | null = null,
): readonly StoragePoolRow[] {
  const cluster = clusterOf(state);
  const hosts = state
    .list('nodes')
    .filter(({ vm_capable }) => vm_capable)
    .sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  const reportOf = ({ uuid, health }: Node) =>
    health === 'lost' || health === 'fenced' ? undefined : live.get(uuid);
  const found = hosts.flatMap((node) => {
    const known = knownPoolsOn(state, node.uuid, reportOf(node));
    return nodePools(state, node.uuid).map((pool) => ({ pool, node, space: known.get(pool.name)?.report }));
  });
  const by_name = Map.groupBy(found, ({ pool }) => pool.name);
  const pools = new Map(
    [...configuredPools(cluster), ...found.map(({ pool }) => pool)].map((pool) => [pool.name, pool]),
  );
  const own_share =
    shared_directory?.total_mib || shared_directory?.problem ? [diskSpace(shared_directory)] : [];
  const without_node = [...pools.values()].flatMap((pool): StoragePoolRow[] => {
    const spaces = by_name.get(pool.name)?.flatMap(({ space }) => space ?? []);
    if (pool.origin === 'named' && !spaces)
      return [{ ...rowOf(state, pool, null, []), problem: 'no node has this pool' }];
    if (!pool_kinds[pool.kind].shared) return [];
    return [rowOf(state, pool, null, pool.name === 'default-shared-dir' ? own_share : (spaces ?? []))];
  });
  const reports = hosts.flatMap((node) => reportOf(node) ?? []);
  return [
    ...without_node,
    ...sharedPoolTemplates(cluster).flatMap((name) =>
      hasPools(name) ? [] : otherStorage(cluster, name, reports),
    ),
    ...found
      .filter(({ pool }) => !pool_kinds[pool.kind].shared)
      .map(({ pool, node, space }) => {
        // As released, the location of a thin pool without a name of its own is its volume group.
        const location =
          pool.kind === 'thin' && pool.origin !== 'named' ? pool.location.split('/')[0]! : pool.location;
        return rowOf(state, { ...pool, location }, node.name, space ? [space] : []);
      }),
  ];
}

/**
 * Returns a row for each backup target, with a summary of its backups. The target's credentials are left out.
 */
export function backupTargetRows(state: StateView): readonly BackupTargetRow[] {
  const by_target = Map.groupBy(state.list('backup_status'), ({ target }) => target);
  return state.list('backup_targets').map(({ name, kind, location, node }) => {
    const statuses = by_target.get(name) ?? [];
    const times = statuses.flatMap(({ success }) => success?.time ?? []);
    return {
      name,
      kind,
      location,
      node: node && (state.get('nodes', node)?.name ?? node),
      instances: statuses.length,
      failing: statuses.filter(lastBackupFailed).length,
      last_success: times.length > 0 ? Math.max(...times) : null,
    };
  });
}
