/** The node actions that adopt an existing volume as a disk (ops/opcodes/disk/adoption.ts). */

import { volumeSpec } from '../../../config/disks/volume.ts';
import type { Adoption } from '../../../drivers/storage/types.ts';
import { type Drivers, storageOf } from '../../base/host/drivers.ts';
import type { Actions } from '../../base/steps/types.ts';

export function adoptionOf(drivers: Pick<Drivers, 'storage'>, template: string): Adoption {
  const { adoption } = storageOf(drivers, template);
  if (adoption === undefined) throw new Error(`disk template ${template} cannot adopt a volume`);
  return adoption;
}

export const inspectVolume: Actions['disk.inspect'] = async ({ state, drivers }, { template, volume }) => {
  const others = state.list('disks').filter(({ dev_type }) => dev_type === template);
  const specs = others.map((disk) => volumeSpec(disk, state.get('instances', disk.instance)?.name ?? '', 0));
  return { size_mib: await adoptionOf(drivers, template).inspect(volume, specs) };
};

export const adoptVolume: Actions['disk.adopt'] = async ({ drivers }, { disk, volume }) => {
  await adoptionOf(drivers, disk.template).take(disk.spec, volume);
  return null;
};

export const giveVolumeBack: Actions['disk.give-back'] = async ({ drivers }, { disk, volume }) => {
  await adoptionOf(drivers, disk.template).giveBack(disk.spec, volume);
  return null;
};
