/** The directories that a cluster keeps disks in. Pure. */

import { isPoolEnabled, storage_pools, templateOf } from '../disk-templates.ts';
import { cluster_key } from '../keys.ts';
import type { TableReader } from '../store/table-reader.ts';

export interface StorageDir {
  readonly path: string;
  readonly shared: boolean;
  /** For messages. */
  readonly label: string;
  /**
   * false: a shared directory that holds no disk yet. New clusters enable sharedfile whether they have a
   * share or not.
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

/** Those of the enabled disk templates; none on a node that runs no guests. */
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
      needed: state.list('disks').some(({ dev_type }) => templateOf(dev_type).pool === 'shared-dir'),
    });
  return found;
}

/**
 * Where a node's report for `cluster verify` has the problem of a template's shared pool. No directory has
 * such a name.
 */
export function sharedPoolKey(template: string): string {
  return `disk template ${template}`;
}
