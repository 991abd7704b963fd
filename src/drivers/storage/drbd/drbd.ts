/**
 * The driver for DRBD 8.4 devices. As in Ganeti, each replica has one logical volume for its data and one for
 * its metadata.
 */

import { randomBytes } from 'node:crypto';
import { createTurns } from '../../../runtime/turns.ts';
import { requireProgram } from '../../process/program-path.ts';
import { runCommand } from '../../process/run-command.ts';
import { DriverError } from '../../types.ts';
import { withBlockDevice } from '../block-device.ts';
import { createLogicalVolumeDriver } from '../lvm/logical-volumes.ts';
import { createLvm } from '../lvm/lvm-command.ts';
import { namedLocations } from '../named-pools.ts';
import type { ReplicatedDisk } from '../replication.ts';
import type { DiskSpec, StorageDriver, StorageHost, VolumeInfo } from '../types.ts';
import { createVolumeIo, withFencedWrites } from '../volume-io.ts';
import { isTooSmall } from './device.ts';
import { drbdmeta, loadModule } from './drbd-command.ts';
import { checkCustomOptions } from './options.ts';
import { paramsOf, replicaOf, type VolumePart, volumeOf, volumePathOf } from './replica.ts';
import { createReplication } from './replication.ts';

/**
 * Returns the size of the metadata volume in MiB, as a multiple of Ganeti's 128 MiB, which is enough for
 * almost 4 TiB. The bitmap has a bit for every 4 KiB, and 1 MiB is left for the other metadata.
 */
export function metadataSize(size_mib: number): number {
  return 128 * Math.ceil((size_mib / 32_768 + 1) / 128);
}

export function createDrbdDriver(host: StorageHost, run_dir: string): StorageDriver {
  const lvm = createLogicalVolumeDriver(
    () => host.cluster()?.volume_group_name ?? '',
    () => ({ params: {}, exclusive: false, named_pools: namedLocations(host, 'volume-group') }),
  );
  const lvm_commands = createLvm();
  const turns = createTurns();
  const replication = createReplication(host, run_dir, async (disk) => {
    for (const part of ['data', 'meta'] as const) await lvm.activate(volume(disk, part), 'exclusive');
  });

  function volume(disk: ReplicatedDisk | DiskSpec, part: VolumePart): DiskSpec {
    return {
      instance_name: '',
      index: 0,
      ...disk,
      mode: 'rw',
      size: part === 'data' ? disk.size : metadataSize(disk.size),
      logical_id: volumeOf(disk, part),
      params: { stripes: paramsOf(host, disk)[`${part}-stripes`] ?? 1 },
    };
  }

  /**
   * Returns the data volume with its size rounded up to whole LVM extents. A disk from Ganeti can end within
   * an extent. Its DRBD device has the size of the disk, so the guest never sees the rest.
   */
  async function inWholeExtents(data: DiskSpec): Promise<DiskSpec> {
    const [group] = await lvm_commands.report('vgs', String(data.logical_id[0]), ['vg_extent_size']);
    const extent_mib = Math.max(1, Number(group!.vg_extent_size) / 2 ** 20);
    return { ...data, size: Math.ceil(data.size / extent_mib) * extent_mib };
  }

  async function info(disk: DiskSpec): Promise<VolumeInfo> {
    const data = volume(disk, 'data');
    const found = await lvm.info(data);
    if (found.size <= disk.size || found.size > (await inWholeExtents(data)).size) return found;
    if ((await replication.status(disk)) === null) return found;
    const is_larger = !(await isTooSmall({ ...replicaOf(host, disk), size: disk.size + 1 }));
    return is_larger ? found : { ...found, size: disk.size };
  }

  /**
   * Creates both volumes of a replica. The data volume is created last and removed first. So if it exists,
   * the metadata is complete and is never written again.
   * @param has_data True if this replica will be the source of the first sync.
   */
  function create(
    disk: DiskSpec,
    has_data: boolean,
    createData: (data: DiskSpec) => Promise<void>,
  ): Promise<void> {
    return turns.take(disk.uuid, async () => {
      const { minor, params } = replicaOf(host, disk);
      const [data, meta, meta_path] = [
        volume(disk, 'data'),
        volume(disk, 'meta'),
        volumePathOf(disk, 'meta'),
      ];
      if ((await lvm.info(data)).exists) return createData(data);
      checkCustomOptions(params);
      await loadModule();
      try {
        await lvm.create(meta);
        await drbdmeta(minor, meta_path, 'create-md');
        // Set a random generation identifier, an empty history, and the flags "consistent" and "was up to
        // date".
        if (has_data)
          await drbdmeta(minor, meta_path, 'set-gi', `${randomBytes(7).toString('hex')}10:0:0:0:1:1`);
        await createData(data);
      } catch (error) {
        // If this fails too, the rollback of the job calls `remove`, which tries again.
        await lvm.remove(meta).catch(() => undefined);
        throw error;
      }
    });
  }

  async function grow(disk: DiskSpec): Promise<void> {
    for (const part of ['meta', 'data'] as const) await lvm.grow(volume(disk, part));
    const status = await replication.status(disk);
    if (status === null) return;
    await replication.up(disk);
    const replica = replicaOf(host, disk);
    if (status.role === 'primary' && status.connection !== 'connected' && (await isTooSmall(replica)))
      throw new DriverError(
        'failed',
        `${replica.device} cannot grow while its replicas are not in sync`,
        'try again when the resync is complete',
      );
  }

  const withDevice = withBlockDevice(async (disk) => {
    if ((await replication.status(disk))?.role !== 'primary')
      throw new DriverError('not-found', `disk ${disk.uuid} is not active on this node`);
    return replicaOf(host, disk).device;
  });

  /** Only a primary's device can be opened, so a secondary is read from its data volume. */
  const withReadable = withBlockDevice(async (disk) => {
    if ((await replication.status(disk))?.role === 'primary') return replicaOf(host, disk).device;
    const path = volumePathOf(disk, 'data');
    // Drop the volume's page cache, which may be stale because DRBD's writes bypass it.
    await runCommand(['blockdev', '--flushbufs', path], { timeout_ms: 60_000 });
    return path;
  });
  const { read, hash } = createVolumeIo(withReadable);

  const driver: StorageDriver = {
    ...createVolumeIo(withDevice),
    read,
    hash,
    replication,
    pools: () => lvm.pools(),
    list: () => lvm.list(),
    info,
    create: (disk) => create(disk, false, async (data) => lvm.create(await inWholeExtents(data))),
    copy: (disk, source, options) => create(disk, true, (data) => lvm.copy(data, source, options)),
    grow: (disk) => turns.take(disk.uuid, () => grow(disk)),

    async fit(disks, round) {
      const volumes = (['data', 'meta'] as const).flatMap((part) => disks.map((disk) => volume(disk, part)));
      if (round) return (await lvm.fit(volumes, true)).slice(0, disks.length);
      await lvm.fit(await Promise.all(volumes.map(inWholeExtents)), false);
      return disks.map(({ size }) => size);
    },

    async tag(disk) {
      for (const part of ['data', 'meta'] as const) await lvm.tag(volume(disk, part));
    },

    async capabilities() {
      const volumes = await lvm.capabilities();
      if (!volumes.available) return volumes;
      try {
        await requireProgram('drbdsetup');
        return { ...volumes, details: { ...volumes.details, version: await loadModule() } };
      } catch (error) {
        const hint = error instanceof DriverError && error.hint !== '' ? `; ${error.hint}` : '';
        return { available: false, reason: `${(error as Error).message}${hint}`, details: {} };
      }
    },

    remove: (disk) =>
      turns.take(disk.uuid, async () => {
        await replication.down(disk);
        for (const part of ['data', 'meta'] as const) await lvm.remove(volume(disk, part));
      }),

    async activate(disk) {
      if ((await replication.status(disk)) === null) await replication.up(disk);
      await replication.promote(disk);
      return { kind: 'block', path: replicaOf(host, disk).device };
    },

    deactivate: (disk) =>
      replication.demote(disk).catch((error: Error) => {
        if (!error.message.includes('Device is held open')) throw error;
      }),
  };
  return withFencedWrites(driver, withDevice);
}
