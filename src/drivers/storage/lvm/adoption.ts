/**
 * Adopts an existing logical volume. As in Ganeti, it is renamed, so that its name is unique in the cluster.
 */

import type { LogicalId } from '../../../config/value-types.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { DriverError } from '../../types.ts';
import type { Adoption } from '../types.ts';
import { createLvm } from './lvm-command.ts';

const valid_name = /^(?!\.\.?$)[\w+.][\w+.-]*$/;
/** The first letter of `lv_attr` for linear, thin, RAID, mirrored and cached volumes. */
const ordinary_types = '-VrRmMC';

function nameOf(volume: LogicalId): readonly [group: string, name: string] {
  const [group = '', name = ''] = volume.map(String);
  if (valid_name.test(group) && valid_name.test(name)) return [group, name];
  throw new DriverError(
    'invalid',
    `invalid logical volume ${JSON.stringify(name)} in ${JSON.stringify(group)}: expected adopt=LV or adopt=LV,vg=VG`,
  );
}

export function createVolumeAdoption(): Adoption {
  const lvm = createLvm();

  async function find(volume: LogicalId) {
    const [group, name] = nameOf(volume);
    const rows = await lvm.report('lvs', group, ['lv_name', 'lv_size', 'lv_attr']);
    return rows.find(({ lv_name }) => lv_name === name);
  }

  async function sizeIfUnused(volume: LogicalId): Promise<number> {
    const found = await find(volume);
    const what = `logical volume ${volume.join('/')}`;
    if (found === undefined) throw new DriverError('not-found', `${what} does not exist on this node`);
    if (!ordinary_types.includes(found.lv_attr[0]!))
      throw new DriverError('invalid', `${what} is a pool or a snapshot, or has snapshots`);
    if (found.lv_attr[5] === 'o')
      throw new DriverError('failed', `${what} is in use`, 'unmount it, or stop what has it open');
    return Math.floor(Number(found.lv_size) / bytes_per_mib);
  }

  const rename = (from: LogicalId, to: LogicalId): Promise<void> =>
    lvm.change('lvrename', ...nameOf(from), nameOf(to)[1]);

  return {
    inspect: sizeIfUnused,
    async take(disk, volume) {
      if ((await find(disk.logical_id)) !== undefined) return;
      const size_mib = await sizeIfUnused(volume);
      if (size_mib !== disk.size)
        throw new DriverError('failed', `logical volume ${volume.join('/')} was resized during its adoption`);
      await rename(volume, disk.logical_id);
    },
    async giveBack(disk, volume) {
      // If the former name has been taken meanwhile, the volume keeps its new one, and `cluster verify`
      // reports it.
      if ((await find(disk.logical_id)) !== undefined && (await find(volume)) === undefined)
        await rename(disk.logical_id, volume);
    },
  };
}
