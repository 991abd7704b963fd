/**
 * The storage pools of the enabled disk templates, with the space that the nodes last reported, and the
 * backup targets. Pure.
 */
import type { StateView } from '../../../config/api.ts';
import { lastBackupFailed } from '../../../config/backups/backups.ts';
import {
  isPoolEnabled,
  poolLocation,
  poolOf,
  sharedPoolTemplates,
  storage_pools,
} from '../../../config/disk-templates.ts';
import type { Cluster, Node } from '../../../config/model.ts';
import type { DiskSpace, LiveNode, SharedPoolSpace } from '../../../ops/types.ts';
import type { BackupTargetRow, StoragePoolRow } from './plan-types.ts';

const unknown = { total_mib: null, free_mib: null };

function localPools(cluster: Cluster, { name }: Node, report: LiveNode | undefined): StoragePoolRow[] {
  const row = (type: string, location: string, space: DiskSpace | undefined): StoragePoolRow => ({
    type,
    location,
    node: name,
    problem: space?.disk_problem ?? null,
    ...(space && !space.disk_problem
      ? { total_mib: space.total_disk_mib, free_mib: space.free_disk_mib }
      : unknown),
  });
  const group = report?.volume_group;
  const group_name = cluster.volume_group_name ?? '';
  return [
    ...(isPoolEnabled(cluster, 'file-dir') ? [row('file', cluster.file_storage_dir, report)] : []),
    ...(group || isPoolEnabled(cluster, 'volume-group') ? [row('lvm-vg', group_name, group)] : []),
    ...(group?.thin_pool ? [row('lvm-thin', group_name, group.thin_pool)] : []),
  ];
}

/**
 * Node groups may have different pools of one template. Each is listed once, with the problem of any node.
 */
function sharedPools(cluster: Cluster, template: string, reports: readonly LiveNode[]): StoragePoolRow[] {
  const shared = { type: poolOf(template)!.storage_type, node: null };
  const spaces = reports.flatMap(({ shared_pools }) => shared_pools?.[template] ?? []);
  if (spaces.length === 0)
    return [{ ...shared, location: poolLocation(cluster, template), ...unknown, problem: null }];
  return [...Map.groupBy(spaces, ({ location }) => location)].map(([location, all]) => {
    const { total_mib, free_mib } = all.find(({ problem }) => !problem) ?? unknown;
    const problem = all.find((space) => space.problem)?.problem ?? null;
    return { ...shared, location, total_mib, free_mib, problem };
  });
}

export function storagePools(
  cluster: Cluster,
  nodes: readonly Node[],
  live: ReadonlyMap<string, LiveNode>,
  shared_directory: Omit<SharedPoolSpace, 'location'> | null = null,
): readonly StoragePoolRow[] {
  const hosts = nodes
    .filter(({ vm_capable }) => vm_capable)
    .sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  const reportOf = ({ uuid, health }: Node) =>
    health === 'lost' || health === 'fenced' ? undefined : live.get(uuid);
  const reports = hosts.flatMap((node) => reportOf(node) ?? []);
  const { total_mib, free_mib } = shared_directory?.total_mib ? shared_directory : unknown;
  const directory = {
    type: storage_pools['shared-dir'].storage_type,
    location: cluster.shared_file_storage_dir,
    node: null,
  };
  return [
    ...(isPoolEnabled(cluster, 'shared-dir')
      ? [{ ...directory, total_mib, free_mib, problem: shared_directory?.problem ?? null }]
      : []),
    ...sharedPoolTemplates(cluster).flatMap((template) => sharedPools(cluster, template, reports)),
    ...hosts.flatMap((node) => localPools(cluster, node, reportOf(node))),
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
