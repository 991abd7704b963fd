/**
 * The node actions that write and restore exports (full copies of an instance) while the cluster's feature
 * level, the version of its replicated state, is below 3. From that level on, the export-*.ts files are used
 * instead.
 */

import type { StateView } from '../../../config/api.ts';
import { unfitSource } from '../../../config/ha/good-replica.ts';
import { saveMachine } from '../../../config/instances/machine/saved.ts';
import type { Instance } from '../../../config/model.ts';
import { addressesOf } from '../../../config/networks/pool.ts';
import { all_data } from '../../../drivers/storage/copy/data-map.ts';
import { mapVolume } from '../../../drivers/storage/copy/volume-sides.ts';
import type { DiskSpec, StorageDriver } from '../../../drivers/storage/types.ts';
import { namedPoolOf, withoutPlace } from '../../../ops/opcodes/disk/copied-pool.ts';
import type { InstanceBackup } from '../../../ops/verbs/export-verbs.ts';
import { bytes_per_mib } from '../../../text/quantities.ts';
import { storageOf } from '../../base/host/drivers.ts';
import { type Actions, instanceOf } from '../../base/steps/types.ts';
import { watchDoubt } from '../disks/capture.ts';
import { copying } from '../disks/copy-control.ts';
import { specOf } from '../disks/disk.ts';
import { copyDiskHere, diskOn, type PeerDisk, readRange } from '../disks/disk-copy.ts';
import { activateDisk } from '../guests/disk-activation.ts';
import { diskSpecs } from '../guests/guest-spec.ts';
import { withFencedStorage } from '../steps/fence-program.ts';
import { backup_read_method, readBackup } from './backup-read.ts';

export function backupOf(state: StateView, instance: Instance, wall_s: number): InstanceBackup {
  const { name, disk_template, os, hypervisor, hvparams, beparams, osparams, osparams_private, tags } =
    instance;
  return {
    version: 1,
    time: wall_s,
    name,
    disk_template,
    os,
    hypervisor,
    hvparams,
    beparams,
    osparams,
    tags,
    ...(osparams_private === undefined ? {} : { osparams_private }),
    ...(instance.description && { description: instance.description }),
    machine: saveMachine(state, instance),
    nics: instance.nics.map((nic) => ({
      name: nic.name,
      mac: nic.mac,
      ips: addressesOf(nic),
      network: nic.network === null ? null : (state.get('networks', nic.network)?.name ?? null),
      nicparams: nic.nicparams,
    })),
    disks: instance.disks.flatMap((id) => {
      const disk = state.get('disks', id);
      if (disk === undefined) return [];
      const { size, mode, role } = disk;
      const pool = namedPoolOf(state, disk, instance.owner.node);
      // Releases up to 0.2.0 would take the parameter `pool` for a name in Ceph, or use our volume group.
      const params = pool === undefined ? disk.params : withoutPlace(disk.params ?? {});
      return [
        {
          uuid: id,
          size,
          mode,
          name: disk.name,
          ...(params && { params }),
          ...(pool && { pool }),
          ...(role && { role }),
        },
      ];
    }),
  };
}

const ownDisk = (storage: StorageDriver, spec: DiskSpec): PeerDisk => ({
  map: mapVolume(storage, spec),
  ask: (params) => readRange(storage, spec, params),
});

export const writeBackup: Actions['backup.write'] = async (
  world,
  { instance: uuid, from, compress = false },
  ctx,
) => {
  const { state, drivers, env } = world;
  const { backup } = drivers;
  const instance = instanceOf(world, uuid);
  const { name, disk_template } = instance;
  // Check again, because the disk may have failed while the guest was being stopped for the export.
  const unfit = unfitSource(state, instance);
  if (unfit !== null) throw new Error(unfit);
  const doubtSoFar = watchDoubt(world, uuid);
  await backup.begin(name);
  try {
    let copied_bytes = 0;
    for (const spec of diskSpecs(state, instance)) {
      const image: DiskSpec = { ...spec, logical_id: backup.imageOf(name, spec.uuid, false) };
      await backup.images.create(image);
      if (from === world.node_uuid) await activateDisk(world, { template: disk_template, spec });
      const source: PeerDisk =
        from === world.node_uuid
          ? ownDisk(storageOf(drivers, disk_template), spec)
          : diskOn(world, from, spec.uuid, compress);
      const control = copying(world, ctx, `copying disk ${spec.index}`, spec.size * bytes_per_mib);
      copied_bytes += await copyDiskHere(env, source, { storage: backup.images, disk: image }, control);
    }
    const doubt = doubtSoFar();
    const described = { ...backupOf(state, instance, env.wall_s()), ...(doubt && { doubt }) };
    await backup.complete(name, JSON.stringify(described, null, 2));
    return { copied_bytes };
  } catch (error) {
    await backup.giveUp(name);
    throw error;
  }
};

export const restoreBackup: Actions['backup.restore'] = async (world, args, ctx) => {
  const { disk, from, name, image, image_mib, compress = false } = args;
  const { spec: whole, template } = specOf(world, disk);
  const spec = { ...whole, size: image_mib ?? whole.size };
  const more = { name, image, size_mib: spec.size };
  const source: PeerDisk = {
    map: all_data,
    compress: compress && from !== world.node_uuid,
    ask: (params) =>
      from === world.node_uuid
        ? readBackup(world.drivers.backup, { ...params, ...more })
        : world.ask(from, backup_read_method, { ...params, ...more }),
  };
  const control = copying(world, ctx, `restoring disk ${spec.index}`, spec.size * bytes_per_mib);
  const copied_bytes = await withFencedStorage(world, template, [spec], ctx.signal, (storage) =>
    copyDiskHere(world.env, source, { storage, disk: spec }, control),
  );
  return { copied_bytes };
};

export const removeBackup: Actions['backup.remove'] = async ({ drivers }, { name }) => ({
  was_there: await drivers.backup.remove(name),
});
