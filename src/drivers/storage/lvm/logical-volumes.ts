/**
 * The driver for disks that are logical volumes, with Ganeti's names and tag. As in Ganeti, a volume stays active.
 *
 * New extents hold the data of removed volumes. A new volume therefore has a temporary name until it is zeroed, and a
 * growing one has a tag with its old size until the new part is zeroed. Both survive a crash.
 */

import { createTurns } from '../../process/turns.ts';
import { DriverError } from '../../types.ts';
import { copyToDevice, withBlockDevice, zeroRange } from '../block-device.ts';
import type { DiskSpec, PoolUsage, StorageDriver } from '../types.ts';
import { createVolumeIo } from '../volume-io.ts';
import { createLvm } from './lvm-command.ts';

interface VolumeName {
  readonly group: string;
  readonly name: string;
}

interface Volume {
  readonly size_mib: number;
  /** Less than its size while the rest still has to be zeroed. */
  readonly usable_mib: number;
  readonly growing: boolean;
  readonly active: boolean;
}

const mib = 1 << 20;
/** LVM's rules, which also keep a name from being read as an option or a path. */
const valid_name = /^(?!\.\.?$)[\w+.][\w+.-]*$/;
const growing_tag = 'skein_zero_from+';
/** Changes by this driver are seen at once; this is for those of the administrator. */
const usage_max_age_ms = 10_000;

const idOf = ({ group, name }: VolumeName): string => `${group}/${name}`;
const pathOf = (volume: VolumeName): string => `/dev/${idOf(volume)}`;
const temporaryOf = ({ group, name }: VolumeName): VolumeName => ({ group, name: `${name}.new` });
const ownerTag = ({ instance_name }: DiskSpec): string =>
  `originstname+${instance_name}`.replace(/[^-\w+.]/g, '_').slice(0, 128);

function nameOf({ logical_id }: DiskSpec): VolumeName {
  const [group = '', name = ''] = logical_id.map(String);
  if (!valid_name.test(group) || !valid_name.test(name))
    throw new DriverError('invalid', `invalid logical volume ${JSON.stringify(logical_id)}`);
  return { group, name };
}

/** @param volumeGroup the cluster's, or ''; it is called each time, because the configuration can change */
export function createLogicalVolumeDriver(volumeGroup: () => string): StorageDriver {
  const lvm = createLvm();
  const turns = createTurns();
  let usage:
    | { readonly group: string; readonly at_ms: number; readonly value: Promise<PoolUsage> }
    | undefined;

  async function spaceOf(group: string) {
    const [row] = await lvm.report('vgs', group, ['vg_size', 'vg_free', 'vg_extent_size']);
    return {
      total_mib: Math.floor(Number(row?.vg_size) / mib),
      free_mib: Math.floor(Number(row?.vg_free) / mib),
      extent_mib: Number(row?.vg_extent_size) / mib,
    };
  }

  async function usageOf(location: string): Promise<PoolUsage> {
    try {
      return { pool: 'volume-group', location, ...(await spaceOf(location)) };
    } catch (error) {
      return { pool: 'volume-group', location, total_mib: 0, free_mib: 0, problem: (error as Error).message };
    }
  }

  async function volumesOf(group: string): Promise<ReadonlyMap<string, Volume>> {
    const rows = await lvm.report('lvs', group, ['lv_name', 'lv_size', 'lv_tags', 'lv_attr']);
    return new Map(
      rows.map(({ lv_name, lv_size, lv_tags, lv_attr }) => {
        const size_mib = Number(lv_size) / mib;
        const tag = lv_tags.split(',').find((each) => each.startsWith(growing_tag));
        const usable_mib = tag === undefined ? size_mib : Number(tag.slice(growing_tag.length));
        return [lv_name, { size_mib, usable_mib, growing: tag !== undefined, active: lv_attr[4] === 'a' }];
      }),
    );
  }

  /** Changes of one volume take turns. */
  function changing<T>(disk: DiskSpec, act: (volume: VolumeName) => Promise<T>): Promise<T> {
    return turns.take(disk.logical_id.join('/'), () => act(nameOf(disk)));
  }

  async function allocate(command: string, ...args: readonly string[]): Promise<void> {
    try {
      await lvm.change(command, '--yes', ...args);
    } finally {
      usage = undefined;
    }
  }

  async function checkSize(group: string, size_mib: number, more_mib: number): Promise<void> {
    const { free_mib, extent_mib } = await spaceOf(group);
    // LVM would round up. The guest would then use space that backups and copies, which go by the disk's size, leave out.
    if (size_mib % extent_mib !== 0)
      throw new DriverError(
        'invalid',
        `disk size ${size_mib} MiB is not a multiple of ${extent_mib} MiB, the extent size of volume group ${group}`,
        `use ${Math.ceil(size_mib / extent_mib) * extent_mib} MiB`,
      );
    if (more_mib > free_mib)
      throw new DriverError(
        'no-space',
        `not enough space in volume group ${group}: ${more_mib} MiB are needed, ${free_mib} MiB are free`,
        'extend the volume group, choose another node, or use a smaller disk',
      );
  }

  async function removeVolumes(group: string, names: readonly string[]): Promise<void> {
    const present = await volumesOf(group);
    for (const name of names) if (present.has(name)) await allocate('lvremove', idOf({ group, name }));
  }

  function create(disk: DiskSpec, fill: (path: string) => Promise<void>): Promise<void> {
    return changing(disk, async (volume) => {
      const { group, name } = volume;
      const temporary = temporaryOf(volume);
      const present = await volumesOf(group);
      const size_mib = present.get(name)?.usable_mib;
      if (size_mib === disk.size) return;
      if (size_mib !== undefined)
        throw new DriverError(
          'exists',
          `${pathOf(volume)} already exists with ${size_mib} MiB, not ${disk.size}`,
          'check what the volume contains before you remove it',
        );
      if (present.has(temporary.name)) await allocate('lvremove', idOf(temporary));
      await checkSize(group, disk.size, disk.size);
      try {
        const named = ['--name', temporary.name, '--addtag', ownerTag(disk)];
        await allocate('lvcreate', '--wipesignatures', 'n', '--size', `${disk.size}m`, ...named, group);
        await fill(pathOf(temporary));
        await lvm.change('lvrename', group, temporary.name, name);
      } catch (error) {
        // If this fails too, the rollback's `remove` tries again.
        await removeVolumes(group, [temporary.name]).catch(() => undefined);
        throw error;
      }
    });
  }

  async function finishGrowing(volume: VolumeName, from_mib: number, to_mib: number): Promise<void> {
    await zeroRange(pathOf(volume), from_mib * mib, (to_mib - from_mib) * mib);
    await lvm.change('lvchange', '--deltag', `${growing_tag}${from_mib}`, idOf(volume));
  }

  /** Activates the volume and completes an interrupted grow. Resolves to its size in MiB. */
  async function makeUsable(volume: VolumeName): Promise<number> {
    const found = (await volumesOf(volume.group)).get(volume.name);
    if (found === undefined) throw new DriverError('not-found', `${pathOf(volume)} does not exist`);
    if (!found.active) await lvm.change('lvchange', '--activate', 'y', idOf(volume));
    if (found.growing) await finishGrowing(volume, found.usable_mib, found.size_mib);
    return found.size_mib;
  }

  return {
    ...createVolumeIo(withBlockDevice((disk) => pathOf(nameOf(disk)))),

    async capabilities() {
      const group = volumeGroup();
      if (group === '') return { available: false, reason: 'no volume group is configured', details: {} };
      try {
        return { available: true, reason: '', details: await spaceOf(group) };
      } catch (error) {
        const hint = error instanceof DriverError && error.hint !== '' ? `; ${error.hint}` : '';
        return { available: false, reason: `${(error as Error).message}${hint}`, details: {} };
      }
    },

    async pools() {
      const group = volumeGroup();
      if (group === '') return [];
      if (usage?.group !== group || performance.now() - usage.at_ms > usage_max_age_ms)
        usage = { group, at_ms: performance.now(), value: usageOf(group) };
      return [await usage.value];
    },

    async list() {
      const group = volumeGroup();
      return group === '' ? [] : [...(await volumesOf(group)).keys()].map((name) => pathOf({ group, name }));
    },

    async info(disk) {
      const volume = nameOf(disk);
      const found = (await volumesOf(volume.group)).get(volume.name);
      return { exists: found !== undefined, size: found?.usable_mib ?? 0, path: pathOf(volume) };
    },

    create: (disk) => create(disk, (path) => zeroRange(path, 0, disk.size * mib)),

    copy: (disk, source, options) =>
      create(disk, (path) => copyToDevice(path, source, disk.size * mib, options)),

    grow: (disk) =>
      changing(disk, async (volume) => {
        const size_mib = await makeUsable(volume);
        if (size_mib >= disk.size) return;
        await checkSize(volume.group, disk.size, disk.size - size_mib);
        await lvm.change('lvchange', '--addtag', `${growing_tag}${size_mib}`, idOf(volume));
        await allocate('lvextend', '--size', `${disk.size}m`, idOf(volume));
        await finishGrowing(volume, size_mib, disk.size);
      }),

    remove: (disk) =>
      changing(disk, (volume) => removeVolumes(volume.group, [temporaryOf(volume).name, volume.name])),

    activate: (disk) =>
      changing(disk, async (volume) => {
        await makeUsable(volume);
        return { kind: 'block', path: pathOf(volume) };
      }),

    deactivate: () => Promise.resolve(),
  };
}
