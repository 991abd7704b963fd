/** The name, the tags and the state of a disk's logical volume. */

import { bytes_per_mib } from '../../../text/quantities.ts';
import { DriverError } from '../../types.ts';
import { zeroRange } from '../block-device.ts';
import type { DiskSpec } from '../types.ts';
import type { Lvm } from './lvm-command.ts';
import { owner_tag } from './usage.ts';

export interface VolumeName {
  readonly group: string;
  readonly name: string;
}

interface Volume {
  readonly size_mib: number;
  /**
   * The size that the guest may use. It is less than `size_mib` while newly added space still has to be
   * zeroed.
   */
  readonly usable_mib: number;
  readonly growing: boolean;
  readonly active: boolean;
  readonly thin: boolean;
  /** True if the volume's thin pool zeroes each chunk before the volume gets it. */
  readonly zeroes: boolean;
  readonly has_thick_snapshot: boolean;
  readonly tags: readonly string[];
}

/** Matches the names that LVM allows. Its rules also keep a name from being read as an option or a path. */
const valid_name = /^(?!\.\.?$)[\w+.][\w+.-]*$/;
export const growing_tag = 'skein_zero_from+';

export const idOf = ({ group, name }: VolumeName): string => `${group}/${name}`;
export const pathOf = (volume: VolumeName): string => `/dev/${idOf(volume)}`;
export const temporaryOf = ({ group, name }: VolumeName): VolumeName => ({ group, name: `${name}.new` });
export const ownerTag = ({ instance_name }: DiskSpec): string =>
  `${owner_tag}${instance_name}`.replace(/[^-\w+.]/g, '_').slice(0, 128);

export function nameOf({ logical_id }: DiskSpec): VolumeName {
  const [group = '', name = ''] = logical_id.map(String);
  if (!valid_name.test(group) || !valid_name.test(name))
    throw new DriverError('invalid', `invalid logical volume ${JSON.stringify(logical_id)}`);
  return { group, name };
}

export async function volumesOf(lvm: Lvm, group: string): Promise<ReadonlyMap<string, Volume>> {
  const rows = await lvm.report('lvs', group, ['lv_name', 'lv_size', 'lv_tags', 'lv_attr']);
  return new Map(
    rows.map(({ lv_name, lv_size, lv_tags, lv_attr }) => {
      const size_mib = Number(lv_size) / bytes_per_mib;
      const tags = lv_tags.split(',');
      const tag = tags.find((each) => each.startsWith(growing_tag));
      const usable_mib = tag === undefined ? size_mib : Number(tag.slice(growing_tag.length));
      const state = {
        growing: tag !== undefined,
        active: lv_attr[4] === 'a',
        thin: lv_attr[0] === 'V',
        zeroes: lv_attr[7] === 'z',
      };
      return [lv_name, { size_mib, usable_mib, tags, has_thick_snapshot: lv_attr[0] === 'o', ...state }];
    }),
  );
}

/** Activates the volume, and zeroes what was added to it if that is still to be done. */
export async function makeUsable(lvm: Lvm, volume: VolumeName): Promise<Volume> {
  const found = (await volumesOf(lvm, volume.group)).get(volume.name);
  if (found === undefined) throw new DriverError('not-found', `${pathOf(volume)} does not exist`);
  const { active, growing, usable_mib, size_mib } = found;
  if (!active) await lvm.change('lvchange', '--activate', 'y', idOf(volume));
  if (growing) {
    await zeroRange(pathOf(volume), usable_mib * bytes_per_mib, (size_mib - usable_mib) * bytes_per_mib);
    await lvm.change('lvchange', '--deltag', `${growing_tag}${usable_mib}`, idOf(volume));
  }
  return found;
}

/**
 * Updates the tag that names the volume's instance. A detached disk has no instance, so it keeps the tag of
 * its last instance.
 */
export async function retag(lvm: Lvm, disk: DiskSpec, { tags }: Volume): Promise<void> {
  const wanted = ownerTag(disk);
  if (disk.instance_name === '' || tags.includes(wanted)) return;
  const former = tags.flatMap((tag) => (tag.startsWith(owner_tag) ? ['--deltag', tag] : []));
  await lvm.change('lvchange', ...former, '--addtag', wanted, idOf(nameOf(disk)));
}

/**
 * LVM resizes the origin of a thick snapshot only while it is inactive, and the snapshot could then overflow.
 */
export async function refuseGrowthOfOrigin(lvm: Lvm, disk: DiskSpec): Promise<void> {
  const volume = nameOf(disk);
  const found = (await volumesOf(lvm, volume.group)).get(volume.name);
  if (found?.has_thick_snapshot && found.size_mib < disk.size)
    throw new DriverError(
      'unsupported',
      `${pathOf(volume)} cannot grow while it has LVM snapshots`,
      'remove the snapshots first',
    );
}
