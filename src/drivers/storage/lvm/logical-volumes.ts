/**
 * The driver for disks that are logical volumes, with Ganeti's names and tag. As in Ganeti, a volume stays
 * active.
 *
 * New extents hold the data of removed volumes. A new volume therefore has a temporary name until it is
 * zeroed, and a growing one has a tag with its old size until the new part is zeroed. Both survive a crash.
 */

import type { Params } from '../../../config/model.ts';
import { createTurns } from '../../../runtime/turns.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { type Capabilities, DriverError } from '../../types.ts';
import { anyAvailable } from '../any-pool.ts';
import { copyToDevice, withBlockDevice, zeroRange } from '../block-device.ts';
import type { DiskSpec, SnapshotPair, Snapshots, StorageDriver } from '../types.ts';
import { createVolumeIo } from '../volume-io.ts';
import { createGenerationTags } from './generation-tags.ts';
import { afterLayout, allocatableMib, type Layout, planLayout, type Wish } from './layout.ts';
import { createLvm, type Lvm } from './lvm-command.ts';
import { createMarkerTags } from './marker-tags.ts';
import { sectorBytes } from './sector-size.ts';
import type { LvmReport, VolumeGroup } from './types.ts';
import { findingsIn, type Placing, unreadable, usageAt, usageIn } from './usage.ts';
import {
  growing_tag,
  idOf,
  makeUsable,
  nameOf,
  ownerTag,
  pathOf,
  refuseGrowthOfOrigin,
  retag,
  temporaryOf,
  type VolumeName,
  volumesOf,
} from './volume.ts';
import { readLvm, readVolumeGroup } from './volume-groups.ts';
import { removeMissing, setAllocatable } from './volume-manager.ts';

/** The default settings for logical volumes on this node. */
export interface NodeDefaults {
  readonly params: Params;
  readonly exclusive: boolean;
  /** The locations of the named pools in LVM. */
  readonly named_pools?: readonly string[];
  /** True if thick volumes may get LVM snapshots, which are removed with their origin. */
  readonly thick_snapshots?: boolean;
}

/**
 * How long the usage report is cached. This driver's own changes clear the cache, so the limit matters only
 * for changes by the administrator.
 */
const usage_max_age_ms = 10_000;

function requestOf(disk: DiskSpec, { params, exclusive }: NodeDefaults, round: boolean): Wish {
  const { stripes = 1, spindles = 0, 'thin-pool': thin_pool } = { ...params, ...disk.params };
  return {
    name: nameOf(disk).name,
    size_mib: disk.size,
    stripes: Number(stripes),
    spindles: Number(spindles),
    thin_pool: String(thin_pool ?? ''),
    exclusive,
    round,
  };
}

/**
 * Without `--stripes`, LVM would take the number from its configuration or from the last segment, and round
 * the size.
 */
function sizeArguments({ size_mib, stripes }: Layout): readonly string[] {
  return ['--size', `${size_mib}m`, ...(stripes > 0 ? ['--stripes', String(stripes)] : [])];
}

function createArguments(group: string, layout: Layout): readonly string[] {
  const { size_mib, thin_pool, devices } = layout;
  if (thin_pool !== '') return ['--virtualsize', `${size_mib}m`, '--thinpool', thin_pool, group];
  return ['--wipesignatures', 'n', ...sizeArguments(layout), group, ...devices];
}

interface SnapshotDeps {
  readonly lvm: Lvm;
  defaults(): NodeDefaults;
  changing(disk: DiskSpec, act: (volume: VolumeName) => Promise<void>): Promise<void>;
  changingSpace(change: Promise<void>): Promise<void>;
}

function lvmSnapshots(deps: SnapshotDeps): Snapshots {
  const { lvm, defaults, changing, changingSpace } = deps;
  /**
   * Whether each volume is thin, as {@link canSnapshot} last found. It is cached so that a paused guest does
   * not wait for another LVM report.
   */
  const known_thin = new Map<string, boolean>();

  async function canSnapshot({ disk, snapshot }: SnapshotPair): Promise<boolean> {
    const { group, name } = nameOf(disk);
    const origin = (await volumesOf(lvm, group)).get(name);
    if (origin === undefined || !origin.active || origin.growing || origin.size_mib < snapshot.size)
      return false;
    known_thin.set(`${group}/${name}`, origin.thin);
    if (origin.thin) return true;
    const { exclusive, thick_snapshots = false } = defaults();
    if (exclusive || !thick_snapshots) return false;
    const found = await readVolumeGroup(lvm, group);
    // A thick snapshot needs the size of its origin, plus less than 1 % for its table of changed chunks.
    return allocatableMib(found, false) >= origin.size_mib * 1.01 + found.extent_mib;
  }

  /** A thick snapshot gets space for every chunk of its origin, because LVM discards one that overflows. */
  function createSnapshot({ disk, snapshot }: SnapshotPair): Promise<void> {
    return changing(snapshot, async ({ name }) => {
      const origin = nameOf(disk);
      const thin =
        known_thin.get(idOf(origin)) ?? (await volumesOf(lvm, origin.group)).get(origin.name)?.thin;
      known_thin.delete(idOf(origin));
      const kind = thin ? ['--setactivationskip', 'n'] : ['--extents', '100%ORIGIN'];
      const named = ['--yes', '--snapshot', '--name', name, '--addtag', ownerTag(snapshot)];
      await changingSpace(lvm.change('lvcreate', ...named, ...kind, idOf(origin)));
    });
  }

  return { isPossible: canSnapshot, create: createSnapshot };
}

async function capabilitiesOf(lvm: Lvm, location: string): Promise<Capabilities> {
  const [group = ''] = location.split('/');
  if (group === '') return { available: false, reason: 'no volume group is configured', details: {} };
  try {
    await lvm.report('vgs', group, ['vg_name']);
    return { available: true, reason: '', details: {} };
  } catch (error) {
    const hint = error instanceof DriverError && error.hint !== '' ? `; ${error.hint}` : '';
    return { available: false, reason: `${(error as Error).message}${hint}`, details: {} };
  }
}

/**
 * Creates the driver. Both functions are called for every use, because the configuration can change.
 * @param volumeGroup Returns the name of the cluster's volume group, or '' if there is none.
 */
export function createLogicalVolumeDriver(
  volumeGroup: () => string,
  defaults: () => NodeDefaults = () => ({ params: {}, exclusive: false }),
): StorageDriver & Required<Pick<StorageDriver, 'fit' | 'tag'>> {
  const lvm = createLvm();
  const turns = createTurns();
  const sectors = new WeakMap<object, number>();
  let last: { readonly at_ms: number; readonly report: Promise<LvmReport> } | undefined;

  function placing(): Placing {
    const { params, exclusive } = defaults();
    return { group: volumeGroup(), thin_pool: String(params['thin-pool'] ?? ''), exclusive };
  }

  function read(): Promise<LvmReport> {
    last = { at_ms: performance.now(), report: readLvm(lvm) };
    return last.report;
  }

  const recent = (): Promise<LvmReport> =>
    last !== undefined && performance.now() - last.at_ms < usage_max_age_ms ? last.report : read();

  /** Runs a change of a volume. The changes of one volume are serialized. */
  function changing<T>(disk: DiskSpec, act: (volume: VolumeName) => Promise<T>): Promise<T> {
    return turns.take(disk.logical_id.join('/'), () => act(nameOf(disk)));
  }

  /** Clears the cached report when the change ends, so that the next report shows the new free space. */
  function changingSpace(change: Promise<void>): Promise<void> {
    return change.finally(() => {
      last = undefined;
    });
  }

  /**
   * Plans and runs an allocation. The allocations in one group are serialized, so that two exclusive volumes
   * never choose the same physical volume.
   */
  function allocate(disk: DiskSpec, act: (layout: Layout) => Promise<void>): Promise<Layout> {
    const { group } = nameOf(disk);
    return turns.take(group, async () => {
      const layout = planLayout(await readVolumeGroup(lvm, group), requestOf(disk, defaults(), false));
      await changingSpace(act(layout));
      return layout;
    });
  }

  const removeVolume = (volume: VolumeName): Promise<void> =>
    changingSpace(lvm.change('lvremove', '--yes', idOf(volume)));

  async function removeVolumes(group: string, names: readonly string[]): Promise<void> {
    const present = await volumesOf(lvm, group);
    for (const name of names) if (present.has(name)) await removeVolume({ group, name });
  }

  /**
   * @param fill Writes the volume's contents. Its argument `zeroed` is true for a thin volume, which already
   * reads as zeros.
   */
  function create(disk: DiskSpec, fill: (path: string, zeroed: boolean) => Promise<void>): Promise<void> {
    return changing(disk, async (volume) => {
      const { group, name } = volume;
      const temporary = temporaryOf(volume);
      const present = await volumesOf(lvm, group);
      const size_mib = present.get(name)?.usable_mib;
      if (size_mib === disk.size) return;
      if (size_mib !== undefined)
        throw new DriverError(
          'exists',
          `${pathOf(volume)} already exists with ${size_mib} MiB, not ${disk.size}`,
          'check what the volume contains before you remove it',
        );
      if (present.has(temporary.name)) await removeVolume(temporary);
      try {
        const named = ['--yes', '--name', temporary.name, '--addtag', ownerTag(disk)];
        const { thin_pool } = await allocate(disk, (layout) =>
          lvm.change('lvcreate', ...named, ...createArguments(group, layout)),
        );
        await fill(pathOf(temporary), thin_pool !== '');
        await lvm.change('lvrename', group, temporary.name, name);
      } catch (error) {
        // If this fails too, the rollback of the job calls `remove`, which tries again.
        await removeVolumes(group, [temporary.name]).catch(() => undefined);
        throw error;
      }
    });
  }

  return {
    ...createVolumeIo(withBlockDevice((disk) => pathOf(nameOf(disk)))),

    capabilities: () =>
      anyAvailable(
        [volumeGroup(), ...(defaults().named_pools ?? [])].map((each) => capabilitiesOf(lvm, each)),
      ),

    markers: createMarkerTags(lvm, recent, changingSpace),

    async pools(location) {
      const group = location?.split('/')[0] ?? volumeGroup();
      if (group === '') return [];
      try {
        const report = await recent();
        const found = report.groups.find(({ name }) => name === group);
        if (found && !sectors.has(found)) sectors.set(found, await sectorBytes(report, group));
        const sector_bytes = found && sectors.get(found);
        const usage = location ? usageAt(report, location, defaults().exclusive) : usageIn(report, placing());
        return [{ ...usage, ...(sector_bytes && { sector_bytes }) }];
      } catch (error) {
        return [unreadable(group, `volume group ${group} cannot be read: ${(error as Error).message}`)];
      }
    },

    async list() {
      const group = volumeGroup();
      if (group === '') return [];
      const { volumes } = await readVolumeGroup(lvm, group);
      return volumes.filter(({ pool }) => pool === undefined).map(({ name }) => pathOf({ group, name }));
    },

    async info(disk) {
      const volume = nameOf(disk);
      const found = (await volumesOf(lvm, volume.group)).get(volume.name);
      return { exists: found !== undefined, size: found?.usable_mib ?? 0, path: pathOf(volume) };
    },

    async isThin(disk) {
      const { group, name } = nameOf(disk);
      const found = (await volumesOf(lvm, group)).get(name);
      return found?.thin === true && found.zeroes;
    },

    async fit(disks, round) {
      const groups = new Map<string, VolumeGroup>();
      const sizes: number[] = [];
      for (const disk of disks) {
        const { group: name } = nameOf(disk);
        const group = groups.get(name) ?? (await readVolumeGroup(lvm, name));
        if (group.volumes.some((each) => each.name === nameOf(disk).name))
          await refuseGrowthOfOrigin(lvm, disk);
        const layout = planLayout(group, requestOf(disk, defaults(), round));
        groups.set(name, afterLayout(group, layout));
        sizes.push(layout.size_mib);
      }
      return sizes;
    },

    create: (disk) =>
      create(disk, async (path, zeroed) => {
        if (!zeroed) await zeroRange(path, 0, disk.size * bytes_per_mib);
      }),

    copy: (disk, source, options) =>
      create(disk, (path, zeroed) =>
        copyToDevice(path, source, disk.size * bytes_per_mib, { ...options, zeroed }),
      ),

    grow: (disk) =>
      changing(disk, async (volume) => {
        const { size_mib, thin } = await makeUsable(lvm, volume);
        if (size_mib >= disk.size) return;
        await allocate(disk, async (layout) => {
          if (!thin) await lvm.change('lvchange', '--addtag', `${growing_tag}${size_mib}`, idOf(volume));
          await lvm.change('lvextend', '--yes', ...sizeArguments(layout), idOf(volume), ...layout.devices);
        });
        await makeUsable(lvm, volume);
      }),

    remove: (disk) =>
      changing(disk, (volume) => removeVolumes(volume.group, [temporaryOf(volume).name, volume.name])),

    rename: (from, to) =>
      changing(from, ({ group, name }) =>
        changingSpace(lvm.change('lvrename', group, name, nameOf(to).name)),
      ),

    activate: (disk) =>
      changing(disk, async (volume) => {
        const found = await makeUsable(lvm, volume);
        // Update the owner tag, because the disk may have come from another instance. A failure is ignored,
        // because a stale tag must not keep a guest from starting.
        await retag(lvm, disk, found).catch(() => undefined);
        return { kind: 'block', path: pathOf(volume) };
      }),

    deactivate: () => Promise.resolve(),

    tag: (disk) => changing(disk, async (volume) => retag(lvm, disk, await makeUsable(lvm, volume))),

    snapshots: lvmSnapshots({ lvm, defaults, changing, changingSpace }),

    generations: createGenerationTags(lvm),

    volume_manager: {
      read,
      findings: (report) => findingsIn(report, placing()),
      setAllocatable: (device, allocatable) => changingSpace(setAllocatable(lvm, device, allocatable)),
      removeMissing: (group, may_delete) => changingSpace(removeMissing(lvm, group, may_delete)),
    },
  };
}
