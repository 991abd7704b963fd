/**
 * The storage driver of the template `drbd` on a simulated host. It does to the model what the real one does
 * to DRBD.
 */
import { isReplicated, usesDiskGate } from '../../../../src/config/disk-templates.ts';
import { accessPath, type DiskSpec, type StorageDriver } from '../../../../src/drivers/storage/types.ts';
import { DriverError } from '../../../../src/drivers/types.ts';
import type { VolumeWorld } from '../storage.ts';
import { device_prefix } from './net.ts';
import { addressesOf, command, createSimReplication, type DrbdDeps, volumeOf } from './replication.ts';
import { newVolume, type Volume } from './volume.ts';

export const isDrbd = (template: string): boolean => isReplicated(template) && !usesDiskGate(template);

/** @param base The driver that answers the calls that do not depend on DRBD. */
export function createSimDrbd(
  deps: DrbdDeps,
  base: StorageDriver,
  volumes: Pick<VolumeWorld, 'host' | 'data' | 'now_ms'> & { diskAt(path: string): string | undefined },
): StorageDriver {
  const { net, here, host, proc } = deps;
  const pathOf = (uuid: string): string => `/dev/${host.cluster()?.volume_group_name}/${uuid}_data`;
  const replication = createSimReplication(deps);
  const create = (disk: DiskSpec): Volume => {
    const { uuid, size } = disk;
    addressesOf(deps, disk);
    const volume = here.volumes.get(uuid) ?? newVolume(size);
    if (volume.size !== size)
      throw new DriverError('exists', `disk ${uuid} exists with ${volume.size} MiB, not ${size}`);
    here.volumes.set(uuid, volume);
    volumes.data.create({ host: volumes.host, disk: uuid, path: pathOf(uuid), is_drbd: true });
    return volume;
  };
  return {
    ...base,
    replication,
    list: async () => [...here.volumes.keys()].map(pathOf),
    info: ({ uuid }) =>
      proc.answer(1, () => {
        const size = here.volumes.get(uuid)?.size ?? 0;
        return { exists: size > 0, size, path: pathOf(uuid) };
      }),
    create: (disk) => command(deps, () => void create(disk)),
    async copy(disk, source, { signal }) {
      await proc.sleep(net.draws.range(1, 3_000));
      signal.throwIfAborted();
      await command(deps, () => {
        if (here.volumes.has(disk.uuid)) return;
        Object.assign(create(disk), { current: net.newId(), consistent: true });
        net.observer.filled(disk.uuid);
        const from = volumes.diskAt(accessPath(source).replace(/^rbd:/, ''));
        if (from !== undefined) volumes.data.copy(volumes.host, from, disk.uuid);
      });
    },
    grow: (disk) =>
      command(deps, () => {
        const volume = volumeOf(deps, disk);
        volume.size = Math.max(volume.size, disk.size);
        const status = here.devices.get(disk.uuid)?.status;
        if (status?.role === 'primary' && status.connection !== 'connected')
          throw new DriverError('failed', `disk ${disk.uuid} cannot grow unless it is connected`);
      }),
    async remove(disk) {
      const decided_ms = volumes.now_ms();
      await replication.down(disk);
      await command(deps, () => {
        if (here.devices.has(disk.uuid))
          throw new DriverError('failed', `the volume of ${disk.uuid} is in use`);
        volumes.data.delete(volumes.host, disk.uuid, decided_ms);
        here.volumes.delete(disk.uuid);
      });
    },
    async activate(disk) {
      if ((await replication.status(disk)) === null) await replication.up(disk);
      await replication.promote(disk);
      return { kind: 'block', path: `${device_prefix}${addressesOf(deps, disk).minor}` };
    },
    // Demoting fails only if the device is still open. It then stays primary.
    deactivate: (disk) => replication.demote(disk).catch(() => undefined),
  };
}
