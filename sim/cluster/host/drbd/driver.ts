/** The storage driver of the template `drbd` on a simulated host. It does to the model what the real one does to DRBD. */
import { isReplicated, usesDiskGate } from '../../../../src/config/disk-templates.ts';
import type { ReplicatedDisk, Replication } from '../../../../src/drivers/storage/replication.ts';
import type { DiskSpec, StorageDriver, StorageHost } from '../../../../src/drivers/storage/types.ts';
import { DriverError } from '../../../../src/drivers/types.ts';
import type { SimProcess } from '../sim-process.ts';
import type { Device } from './device.ts';
import { type Addresses, type DrbdHost, type DrbdNet, device_prefix } from './net.ts';
import { newVolume, type Volume } from './volume.ts';

export const isDrbd = (template: string): boolean => isReplicated(template) && !usesDiskGate(template);

export interface DrbdDeps {
  readonly net: DrbdNet;
  readonly here: DrbdHost;
  readonly host: StorageHost;
  readonly proc: Pick<SimProcess, 'answer' | 'sleep' | 'deliver' | 'ended'>;
}

/** The effect comes first and the answer later, so an agent that dies in between does not know of the effect. */
async function command<T>({ net, proc }: DrbdDeps, effect: () => T | Promise<T>): Promise<T> {
  const outcome = proc.answer(net.draws.range(2, 60), effect);
  await outcome.catch(() => undefined);
  await proc.sleep(net.draws.range(0.1, 10));
  return outcome;
}

function addressesOf({ host }: DrbdDeps, { logical_id }: ReplicatedDisk): Addresses {
  const [first, , port, first_minor, second_minor, secret] = logical_id;
  const minor = Number(first === host.nodeUuid() ? first_minor : second_minor);
  return { minor, port: Number(port), secret: String(secret) };
}

function volumeOf({ here }: DrbdDeps, { uuid }: ReplicatedDisk): Volume {
  const volume = here.volumes.get(uuid);
  if (volume === undefined) throw new DriverError('not-found', `disk ${uuid} has no volume here`);
  return volume;
}

function up(deps: DrbdDeps, disk: ReplicatedDisk): Device {
  const { net, here } = deps;
  let device = here.devices.get(disk.uuid);
  if (device === undefined) {
    const addresses = addressesOf(deps, disk);
    if ([...here.devices.values()].some((other) => net.addresses.get(other)?.minor === addresses.minor))
      throw new DriverError('exists', `minor ${addresses.minor} belongs to another disk`);
    device = net.addDevice(here, disk.uuid, volumeOf(deps, disk));
    net.addresses.set(device, addresses);
  }
  device.attach();
  return device;
}

function down(deps: DrbdDeps, disk: ReplicatedDisk): void {
  checkClosed(deps, disk);
  deps.here.devices.get(disk.uuid)?.down();
  deps.here.devices.delete(disk.uuid);
}

function checkClosed({ net, here }: DrbdDeps, { uuid }: ReplicatedDisk): void {
  if (net.isOpen(here, uuid)) throw new DriverError('failed', `a process has disk ${uuid} open`);
}

function createReplication(deps: DrbdDeps): Replication {
  const { net, here, proc } = deps;
  const on = (disk: ReplicatedDisk, effect: (device: Device) => void | Promise<void>): Promise<void> =>
    command(deps, () => {
      const device = here.devices.get(disk.uuid);
      if (device === undefined) throw new DriverError('not-found', `the device of disk ${disk.uuid} is down`);
      return effect(device);
    });
  return {
    async status({ uuid }) {
      const status = await proc.answer(0.5, () => here.devices.get(uuid)?.status ?? null);
      return proc.answer(0.5, () => status);
    },
    up: (disk) => command(deps, () => void up(deps, disk)),
    connect: (disk, link) =>
      on(disk, (device) => {
        const [before, now] = [net.addresses.get(device)!, addressesOf(deps, disk)];
        if (before.port !== now.port) device.disconnect();
        net.addresses.set(device, { ...now, minor: before.minor });
        device.connect(link);
      }),
    initialize: (disk) =>
      on(disk, (device) => {
        if (device.initialize()) net.observer.filled(disk.uuid);
      }),
    disconnect: (disk) => command(deps, () => here.devices.get(disk.uuid)?.disconnect()),
    promote: (disk) => on(disk, (device) => device.promote()),
    demote: (disk) =>
      command(deps, () => {
        checkClosed(deps, disk);
        here.devices.get(disk.uuid)?.demote();
      }),
    resume: (disk) => on(disk, (device) => device.resume()),
    invalidate: (disk) => on(disk, (device) => device.invalidate()),
    down: (disk) => command(deps, () => down(deps, disk)),
    onPeerLost(mayWriteAlone) {
      const ask = (disk: string) =>
        new Promise<boolean>((resolve) => {
          if (proc.ended) resolve(false);
          proc.deliver(() => void mayWriteAlone(disk).then(resolve, () => resolve(false)));
        });
      here.askAgent = ask;
      return () => {
        if (here.askAgent === ask) here.askAgent = null;
      };
    },
  };
}

/** @param base answers the calls that do not depend on DRBD */
export function createSimDrbd(deps: DrbdDeps, base: StorageDriver): StorageDriver {
  const { net, here, host, proc } = deps;
  const pathOf = (uuid: string): string => `/dev/${host.cluster()?.volume_group_name}/${uuid}_data`;
  const create = ({ uuid, size }: DiskSpec): Volume => {
    const volume = here.volumes.get(uuid) ?? newVolume(size);
    if (volume.size !== size)
      throw new DriverError('exists', `disk ${uuid} exists with ${volume.size} MiB, not ${size}`);
    here.volumes.set(uuid, volume);
    return volume;
  };
  return {
    ...base,
    replication: createReplication(deps),
    list: async () => [...here.volumes.keys()].map(pathOf),
    info: ({ uuid }) =>
      proc.answer(1, () => {
        const size = here.volumes.get(uuid)?.size ?? 0;
        return { exists: size > 0, size, path: pathOf(uuid) };
      }),
    create: (disk) => command(deps, () => void create(disk)),
    async copy(disk, _source, { signal }) {
      await proc.sleep(net.draws.range(1, 3_000));
      signal.throwIfAborted();
      await command(deps, () => {
        if (here.volumes.has(disk.uuid)) return;
        Object.assign(create(disk), { current: net.newId(), consistent: true });
        net.observer.filled(disk.uuid);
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
    remove: (disk) =>
      command(deps, () => {
        down(deps, disk);
        here.volumes.delete(disk.uuid);
      }),
    activate: (disk) =>
      command(deps, async () => {
        const device = up(deps, disk);
        await device.promote();
        return { kind: 'block', path: `${device_prefix}${net.addresses.get(device)?.minor}` } as const;
      }),
    deactivate: ({ uuid }) =>
      command(deps, () => {
        if (!net.isOpen(here, uuid)) here.devices.get(uuid)?.demote();
      }),
  };
}
