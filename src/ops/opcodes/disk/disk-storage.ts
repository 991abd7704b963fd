/** Chooses between files and logical volumes for the new disks of a template that can have either. */

import { templateOf, volumeTemplate } from '../../../config/disk-templates.ts';
import type { Cluster, Disk, Params } from '../../../config/model.ts';
import { wrongInput } from '../../params.ts';
import { OpError } from '../../types.ts';

/**
 * Returns the disk template that provides the volumes of the new disks. All disks of an instance use the same
 * one, because placement counts only one storage pool per instance.
 * @param own The checked parameters of each new disk.
 * @param first The instance's first existing disk, if it has one.
 */
export function chooseVolumes(
  cluster: Pick<Cluster, 'enabled_disk_templates'>,
  template: string,
  inherited: Params,
  own: readonly Params[],
  first: Pick<Disk, 'dev_type' | 'logical_id'> | undefined,
): string {
  const { on_lvm } = templateOf(template);
  if (on_lvm === undefined) return template;
  const chosen = new Set(own.flatMap(({ storage }) => (storage === undefined ? [] : [storage === 'lvm'])));
  if (first?.dev_type === template) chosen.add(volumeTemplate(template, first.logical_id) === on_lvm);
  if (chosen.size > 1)
    throw wrongInput('all disks of an instance must have the same value of the parameter storage');
  const [uses_lvm = inherited['storage'] === 'lvm'] = chosen;
  if (!uses_lvm) return template;
  // The nodes report and verify the volume group only if the LVM template is enabled.
  if (cluster.enabled_disk_templates.includes(on_lvm)) return on_lvm;
  throw new OpError(
    'OpPrereqError',
    `storage=lvm needs the disk template ${on_lvm} to be enabled; see skein cluster modify --vg-name and --enabled-disk-templates`,
    'wrong_state',
  );
}
