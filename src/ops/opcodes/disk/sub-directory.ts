/**
 * Handles an instance's `file_storage_dir`, a subdirectory between the cluster's storage directory and the
 * instance's own directory. It is recorded only in the paths of the instance's disks.
 */

import type { StateView } from '../../../config/api.ts';
import type { Disk, Instance } from '../../../config/model.ts';
import { poolOfDisk } from '../../../config/storage/pools.ts';
import { name, type Param } from '../../params.ts';
import { clusterOf } from '../common/lookup.ts';

/** The opcode parameter `file_storage_dir`. */
export const sub_directory: Param<string> = {
  ...name,
  expected: 'the name of a subdirectory of the storage directory, such as ssd',
  read: (value) => (typeof value === 'string' && /^\w[\w.-]{0,254}$/.test(value) ? value : undefined),
};

/** The facts that determine where an instance's new disks are stored. */
export interface DiskHome extends Pick<Instance, 'uuid' | 'name'> {
  readonly sub_directory: string | null;
  /** The instance's first disk. Undefined for a new instance. */
  readonly first?: Disk;
}

/** Additional disks are stored in the same place as the instance's first disk. */
export function diskHomeOf(state: StateView, instance: Instance): DiskHome {
  const first = state.get('disks', instance.disks[0] ?? '');
  const cluster = clusterOf(state);
  const base = (first && poolOfDisk(cluster, first)?.location) ?? '';
  const path = String(first?.logical_id[1]);
  const parts = path.startsWith(`${base}/`) ? path.slice(base.length + 1).split('/') : [];
  return {
    uuid: instance.uuid,
    name: instance.name,
    sub_directory: parts.length === 3 ? parts[0]! : null,
    ...(first && { first }),
  };
}

/** Returns a warning if a subdirectory was requested but the new disks are not in it. */
export function unusedSubDirectory(
  wanted: string | null,
  disks: readonly Pick<Disk, 'logical_id'>[],
): readonly string[] {
  if (!wanted || disks.some(({ logical_id }) => `/${logical_id[1]}`.includes(`/${wanted}/`))) return [];
  return [`the file storage directory ${wanted} has no effect, because the disks are not files`];
}
