/** Chooses between files and logical volumes for the new disks of a template that can have either. */

import { templateOf, volumeTemplate } from '../../../config/disk-templates.ts';
import type { Cluster, Disk, Params } from '../../../config/model.ts';
import { type Pool, poolOfDisk } from '../../../config/storage/pools.ts';
import { wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';

/**
 * Returns the disk template that provides the volume of each new disk. A disk that names a pool follows its
 * pool. All other disks of an instance use the same template.
 * @param own The checked parameters of each new disk.
 * @param pools The pool that each new disk names.
 * @param first The instance's first existing disk, if it has one.
 */
export function chooseVolumes(
  cluster: Cluster,
  template: string,
  inherited: Params,
  own: readonly Params[],
  pools: readonly (Pool | undefined)[],
  first: Pick<Disk, 'dev_type' | 'logical_id' | 'params'> | undefined,
): readonly string[] {
  const { on_lvm } = templateOf(template);
  if (on_lvm === undefined) return own.map(() => template);
  const chosen = new Set(
    own.flatMap(({ storage }, at) => (storage === undefined || pools[at] ? [] : [storage === 'lvm'])),
  );
  if (first?.dev_type === template && poolOfDisk(cluster, first)?.origin !== 'named')
    chosen.add(volumeTemplate(template, first.logical_id) === on_lvm);
  if (chosen.size > 1)
    throw wrongInput(
      'all disks of an instance must have the same value of the parameter storage, unless they name a pool',
    );
  const [uses_lvm = inherited['storage'] === 'lvm'] = chosen;
  const volumes = own.map(({ storage }, at) =>
    (pools[at] ? storage === 'lvm' : uses_lvm) ? on_lvm : template,
  );
  // The nodes report and verify the cluster's volume group only if the LVM template is enabled.
  const needs_group = volumes.some((each, at) => each === on_lvm && pools[at]?.origin !== 'named');
  if (!needs_group || cluster.enabled_disk_templates.includes(on_lvm)) return volumes;
  throw new OpError(
    'OpPrereqError',
    `storage=lvm needs the disk template ${on_lvm} to be enabled; see skein cluster modify --vg-name and --enabled-disk-templates`,
    'wrong_state',
  );
}

/**
 * Returns the parameter that keeps the replacement of a disk in its pool, if the instance's first disk is in
 * another one. Without it, {@link chooseVolumes} would store the two alike.
 */
export function keptPoolParam(cluster: Cluster, disk: Disk, first: Disk, template: string): Params {
  if (disk.dev_type !== template || templateOf(template).on_lvm === undefined) return {};
  const pool = poolOfDisk(cluster, disk);
  return pool?.origin === 'default' && pool !== poolOfDisk(cluster, first) ? { pool: pool.name } : {};
}
