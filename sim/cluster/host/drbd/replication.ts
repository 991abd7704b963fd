/**
 * Implements {@link Replication}, the interface through which the agent controls DRBD devices, on a simulated
 * host. It makes the same checks as the real driver, and leaves the rest to the model of DRBD.
 */

import { sharedSecret } from '../../../../src/drivers/storage/drbd/options.ts';
import type {
  ReplicaLink,
  ReplicatedDisk,
  Replication,
} from '../../../../src/drivers/storage/replication.ts';
import type { StorageHost } from '../../../../src/drivers/storage/types.ts';
import { DriverError } from '../../../../src/drivers/types.ts';
import { createTurns } from '../../../../src/runtime/turns.ts';
import type { SimProcess } from '../sim-process.ts';
import type { Device } from './device.ts';
import { type Addresses, type DrbdHost, type DrbdNet, handler_timeout_ms } from './net.ts';
import type { Volume } from './volume.ts';

export interface DrbdDeps {
  readonly net: DrbdNet;
  readonly here: DrbdHost;
  readonly host: StorageHost;
  readonly proc: Pick<SimProcess, 'answer' | 'sleep' | 'deliver' | 'ended'>;
}

/**
 * Simulates a DRBD command. It takes effect before it returns, so an agent that dies in between does not know
 * of the effect.
 */
export async function command<T>({ net, proc }: DrbdDeps, effect: () => T | Promise<T>): Promise<T> {
  const outcome = proc.answer(net.draws.range(2, 60), effect);
  await outcome.catch(() => undefined);
  await proc.sleep(net.draws.range(0.1, 10));
  return outcome;
}

/**
 * Returns this host's minor, port and secret for a disk, or null if this host is not one of the disk's two
 * nodes.
 */
function findAddresses({ host }: DrbdDeps, { logical_id }: ReplicatedDisk): Addresses | null {
  const [first, second, port, first_minor, second_minor, secret] = logical_id;
  const minor = [first_minor, second_minor][[first, second].indexOf(host.nodeUuid())];
  return minor === undefined ? null : { minor: Number(minor), port: Number(port), secret: String(secret) };
}

export function addressesOf(deps: DrbdDeps, disk: ReplicatedDisk): Addresses {
  const addresses = findAddresses(deps, disk);
  if (addresses === null) throw new DriverError('invalid', `disk ${disk.uuid} has no replica on this node`);
  return addresses;
}

export function volumeOf({ here }: DrbdDeps, { uuid }: ReplicatedDisk): Volume {
  const volume = here.volumes.get(uuid);
  if (volume === undefined) throw new DriverError('not-found', `disk ${uuid} has no volume here`);
  return volume;
}

/**
 * The real driver finds a device by its minor, so it misses one that was brought up under another
 * `logical_id`.
 */
function findDevice(deps: DrbdDeps, disk: ReplicatedDisk): Device | undefined {
  const device = deps.here.devices.get(disk.uuid);
  return device && deps.net.addresses.get(device)?.minor === findAddresses(deps, disk)?.minor
    ? device
    : undefined;
}

function up(deps: DrbdDeps, disk: ReplicatedDisk): void {
  const { net, here } = deps;
  const present = findDevice(deps, disk);
  if (present !== undefined) {
    present.attach();
    if (present.data !== 'detached') present.fencing = true;
    return;
  }
  const addresses = addressesOf(deps, disk);
  for (const other of here.devices.values())
    if (other.disk === disk.uuid || net.addresses.get(other)?.minor === addresses.minor)
      throw new DriverError('exists', `minor ${addresses.minor} or the volume of ${disk.uuid} is in use`);
  net.addresses.set(net.addDevice(here, disk.uuid, volumeOf(deps, disk)), addresses);
}

function connect(
  deps: DrbdDeps,
  disk: ReplicatedDisk,
  device: Device,
  link: ReplicaLink,
  repeated: boolean,
): boolean {
  if (link.discard_local && device.role === 'primary')
    throw new DriverError('invalid', 'a primary cannot discard its data');
  const addresses = addressesOf(deps, disk);
  const same =
    deps.net.addresses.get(device)?.port === addresses.port && device.link?.peer_ip === link.peer_ip;
  if (!same && device.connection !== null) return false;
  if (!same || (device.connection === null && !repeated)) device.disconnect();
  const secret = sharedSecret(addresses.secret, link);
  device.connect(link);
  deps.net.addresses.set(device, { ...addresses, secret });
  return true;
}

/**
 * Makes a device primary. Unlike DRBD, the driver asks the agent for permission to write alone even if the
 * peer is known to be out of sync.
 */
async function promote({ net, here, proc }: DrbdDeps, device: Device): Promise<void> {
  if (device.role === 'primary') return;
  const ask = () => Promise.race([here.askAgent?.(device.disk), proc.sleep(handler_timeout_ms)]);
  if (device.connection === null && !(await ask()))
    throw new DriverError('failed', 'it may not be written alone');
  await proc.sleep(net.draws.range(2, 60));
  await device.promote();
}

function demote({ net, here }: DrbdDeps, device: Device): void {
  if (net.isOpen(here, device.disk))
    throw new DriverError('failed', `a process has disk ${device.disk} open`);
  device.demote();
}

function onPeerLost({ here, proc }: DrbdDeps, mayWriteAlone: (disk: string) => Promise<boolean>): () => void {
  const ask = (disk: string) =>
    new Promise<boolean>((resolve) => {
      if (proc.ended) resolve(false);
      proc.deliver(() => void mayWriteAlone(disk).then(resolve, () => resolve(false)));
    });
  here.askAgent = ask;
  return () => {
    if (here.askAgent === ask) here.askAgent = null;
  };
}

export function createSimReplication(deps: DrbdDeps): Replication {
  const { net, here, proc } = deps;
  const turns = createTurns();
  const last_links = new WeakMap<Device, string>();
  type Action = (device: Device) => void | Promise<void>;
  const ifUp = (disk: ReplicatedDisk, act: Action, otherwise = (): void => undefined): Promise<void> =>
    turns.take(disk.uuid, () =>
      command(deps, () => {
        const device = findDevice(deps, disk);
        return device === undefined ? otherwise() : act(device);
      }),
    );
  const whileUp = (disk: ReplicatedDisk, act: Action): Promise<void> =>
    ifUp(disk, act, () => {
      throw new DriverError('not-found', `the DRBD device of disk ${disk.uuid} is down on this node`);
    });
  return {
    async status(disk) {
      const status = await proc.answer(0.5, () => findDevice(deps, disk)?.status ?? null);
      return proc.answer(0.5, () => status);
    },
    anyStatus: (disk) => proc.answer(1, () => here.devices.get(disk.uuid)?.status ?? null),
    up: (disk) => turns.take(disk.uuid, () => command(deps, () => up(deps, disk))),
    async connect(disk, link) {
      let is_set = false;
      await whileUp(disk, (device) => {
        is_set = connect(deps, disk, device, link, last_links.get(device) === JSON.stringify(link));
        if (is_set) last_links.set(device, JSON.stringify(link));
      });
      return is_set;
    },
    initialize: (disk) =>
      whileUp(disk, (device) => {
        if (device.initialize()) net.observer.filled(disk.uuid);
      }),
    disconnect: (disk) => ifUp(disk, (device) => device.disconnect()),
    // These are two commands, so the agent can die between them.
    async leave(disk) {
      await ifUp(disk, (device) => {
        if (device.data !== 'detached') device.fencing = false;
      });
      await ifUp(disk, (device) => device.disconnect());
    },
    promote: (disk) => whileUp(disk, (device) => promote(deps, device)),
    demote: (disk) => ifUp(disk, (device) => demote(deps, device)),
    resume: (disk) => command(deps, () => findDevice(deps, disk)?.resume()),
    invalidate: (disk) =>
      whileUp(disk, (device) => {
        if (device.role !== 'primary' && device.status.connection !== 'connected') device.disconnect();
        device.invalidate();
      }),
    down: (disk) =>
      ifUp(disk, (device) => {
        demote(deps, device);
        device.down();
        here.devices.delete(disk.uuid);
      }),
    onPeerLost: (mayWriteAlone) => onPeerLost(deps, mayWriteAlone),
  };
}
