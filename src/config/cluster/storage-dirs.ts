/**
 * Determines the directories and the volume group that a node needs for storing disks. The functions have no
 * side effects.
 */

import { isPoolEnabled, storage_pools, templateOf } from '../disk-templates.ts';
import { cluster_key } from '../keys.ts';
import { pool_kinds } from '../storage/pool-kinds.ts';
import { isOnNode, poolOfDisk } from '../storage/pools.ts';
import type { TableReader } from '../store/table-reader.ts';
import { cluster_parameters } from './cluster-parameters.ts';

export interface StorageDir {
  readonly path: string;
  readonly shared: boolean;
  /** A description of the directory for messages. */
  readonly label: string;
  /**
   * False for a shared directory that holds no disk yet. New clusters enable the template `sharedfile` even
   * if they have no shared storage.
   */
  readonly needed: boolean;
}

/**
 * The volume group that a node needs; undefined if no enabled disk template uses one, or the node runs no
 * guests.
 */
export function volumeGroupOf(state: Pick<TableReader, 'get'>, node_uuid: string): string | undefined {
  const cluster = state.get('cluster', cluster_key);
  const needed =
    cluster && state.get('nodes', node_uuid)?.vm_capable && isPoolEnabled(cluster, 'volume-group');
  return needed ? cluster.volume_group_name : undefined;
}

/**
 * Returns the storage directories of the enabled disk templates, and then those of the node's named pools.
 * The list is empty for a node that cannot run guests.
 */
export function storageDirsOf(
  state: Pick<TableReader, 'get' | 'list'>,
  node_uuid: string,
): readonly StorageDir[] {
  const cluster = state.get('cluster', cluster_key);
  if (!cluster || !state.get('nodes', node_uuid)?.vm_capable) return [];
  const { file_storage_dir, shared_file_storage_dir } = cluster;
  const found: StorageDir[] = [];
  if (file_storage_dir !== '' && isPoolEnabled(cluster, 'file-dir'))
    found.push({
      path: file_storage_dir,
      shared: false,
      label: `${storage_pools['file-dir'].label} ${file_storage_dir}`,
      needed: true,
    });
  if (shared_file_storage_dir !== '' && isPoolEnabled(cluster, 'shared-dir'))
    found.push({
      path: shared_file_storage_dir,
      shared: true,
      label: `${storage_pools['shared-dir'].label} ${shared_file_storage_dir}`,
      needed: state
        .list('disks')
        .some(
          (disk) =>
            templateOf(disk.dev_type).pool === 'shared-dir' && poolOfDisk(cluster, disk)?.origin !== 'named',
        ),
    });
  for (const pool of cluster.storage_pools ?? []) {
    const { is_directory, shared, label } = pool_kinds[pool.kind];
    if (is_directory && isOnNode(pool, node_uuid))
      found.push({
        path: pool.location,
        shared,
        label: `${label} ${pool.location} of storage pool ${pool.name}`,
        needed: true,
      });
  }
  return found;
}

/**
 * Returns the key under which a node reports a problem with a template's shared pool to `cluster verify`. The
 * other keys of that report are directories, and none has such a name.
 */
export function sharedPoolKey(template: string): string {
  return `disk template ${template}`;
}

/** Like {@link sharedPoolKey}, for a pool that lacks its marker or cannot be read. */
export const poolKey = (name: string): string => `storage pool ${name}`;

/** Whether nobody has asked for this directory: it is the default shared one, and no disk is in it. */
export const isOptionalShare = ({ path, needed }: Pick<StorageDir, 'path' | 'needed'>): boolean =>
  !needed && path === cluster_parameters.shared_file_storage_dir.default;
