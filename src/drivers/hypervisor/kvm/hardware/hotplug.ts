/**
 * Adds and removes the disks and NICs of a running guest. The guest's record is written before QEMU adds a
 * device and after QEMU has removed one, so the step can be repeated if the agent dies in between. Removal
 * needs the guest's cooperation. A guest that misses the timeout may still release the device much later, and
 * the device is then plugged in again.
 */

import type { NicSpec } from '../../../network/types.ts';
import { steadyMs } from '../../../process/steady-clock.ts';
import { DriverError } from '../../../types.ts';
import type { DisksOpened, GuestDisk, GuestSpec, Hotplug, PlugChange } from '../../types.ts';
import { moveToVolumes, openingNode } from '../disks/emulated-fua.ts';
import { mirrorPlugged } from '../disks/even-jobs.ts';
import { limitNewDisks } from '../disks/throttle.ts';
import { type GuestFiles, type GuestRecord, needGuestRecord, writeGuestRecord } from '../guest-directory.ts';
import { announce, command_timeout_ms, pause } from '../guest-monitor.ts';
import type { GuestProcesses } from '../guest-processes.ts';
import { withAccessIn } from '../profile/disk-access.ts';
import type { QmpClient } from '../qmp.ts';
import { deviceId, diskName, diskParts, netName, nicParts } from './guest-devices.ts';
import { forTap, type Networks, networkOf } from './guest-nics.ts';
import { hotplugSlot, plugProblem } from './pci-slots.ts';
import { disksOnScsi, freeScsiId, withScsiIds } from './scsi-ids.ts';

const poll_ms = 100;

type Kind = 'disks' | 'nics';
type Place = readonly [kind: Kind, index: number];

/** Returns the kind and index of the guest's device with this UUID, or null if there is none. */
function placeOf({ disks, nics }: GuestSpec, uuid: string): Place | null {
  const disk = disks.findIndex((each) => each.uuid === uuid);
  if (disk >= 0) return ['disks', disk];
  const nic = nics.findIndex((each) => each.uuid === uuid);
  return nic >= 0 ? ['nics', nic] : null;
}

/** Returns the name of a device's back end: the block node of a disk, or the network back end of a NIC. */
const nameOf = ({ disks, nics }: GuestSpec, [kind, index]: Place): string =>
  kind === 'disks' ? diskName(disks, index) : netName(nics, index);

async function devicesOf(client: QmpClient): Promise<ReadonlySet<unknown>> {
  const all = await client.execute('qom-list', { path: '/machine/peripheral' }, command_timeout_ms);
  return new Set((all as { readonly name: string }[]).map(({ name }) => name));
}

async function blockNodesOf(client: QmpClient): Promise<ReadonlySet<unknown>> {
  const all = await client.execute('query-named-block-nodes', { flat: true }, command_timeout_ms);
  return new Set((all as { readonly 'node-name': string }[]).map((node) => node['node-name']));
}

/**
 * Resolves with true if the QEMU command succeeded, and with false if it failed with a message that matches
 * `expected`. Other errors are thrown.
 */
export async function done(act: Promise<unknown>, expected: RegExp): Promise<boolean> {
  try {
    await act;
    return true;
  } catch (error) {
    if (error instanceof DriverError && error.code === 'failed' && expected.test(error.message)) return false;
    throw error;
  }
}

/**
 * Returns the record with the device taken off the list of pending removals (`asked`). If `gone` is true, the
 * device is also removed from the guest.
 */
function without({ asked = [], ...record }: GuestRecord, uuid: string, gone: boolean): GuestRecord {
  const left = asked.filter((each) => each !== uuid);
  const { guest } = record;
  const keep = (device: { readonly uuid: string }): boolean => device.uuid !== uuid;
  return {
    ...record,
    ...(left.length > 0 ? { asked: left } : {}),
    guest: gone ? { ...guest, disks: guest.disks.filter(keep), nics: guest.nics.filter(keep) } : guest,
  };
}

/**
 * Adds a disk's mirror to the record. The mirror job may start only after the guest has the disk, because the
 * job is inserted between the device and the disk's node.
 */
function withMirror(record: GuestRecord, { uuid, mirror }: GuestDisk): GuestRecord {
  if (mirror === undefined) return record;
  const disks = record.guest.disks.map((disk) => (disk.uuid === uuid ? { ...disk, mirror } : disk));
  return { ...record, guest: { ...record.guest, disks } };
}

/**
 * Deletes the back end of a device that does not exist in QEMU. Returns false if the back end is still in use
 * for a moment.
 */
async function deleteBackEnd(
  networks: Networks,
  client: QmpClient,
  { guest }: GuestRecord,
  place: Place,
): Promise<boolean> {
  const [kind, index] = place;
  if (kind === 'disks') {
    const { node, file } = diskParts(guest, index);
    const nodes = await blockNodesOf(client);
    for (const name of [node['node-name'], file['node-name']]) {
      if (!nodes.has(name)) continue;
      const deleted = client.execute('blockdev-del', { 'node-name': name }, command_timeout_ms);
      if (!(await done(deleted, /in use/))) return false;
    }
    return true;
  }
  const nic = guest.nics[index]!;
  const deleted = client.execute('netdev_del', { id: nameOf(guest, place) }, command_timeout_ms);
  await done(deleted, /not found/);
  await networkOf(networks, nic.mode).down(guest.name, nic);
  return true;
}

/** Adds a device and its back end to QEMU. Returns false if QEMU already had the device. */
async function add(
  networks: Networks,
  client: QmpClient,
  record: GuestRecord,
  place: Place,
  opened?: DisksOpened,
): Promise<boolean> {
  const { guest, accel } = record;
  const [kind, index] = place;
  if ((await devicesOf(client)).has(deviceId(nameOf(guest, place)))) return false;
  // A device that is attached below an existing mirror job would bypass the mirror with its writes.
  if (kind === 'disks' && guest.disks[index]?.mirror !== undefined)
    throw new DriverError(
      'unsupported',
      `the guest OS of ${guest.name} has released a mirrored disk, which cannot be plugged in again`,
    );
  // The boot index is omitted, because QEMU refuses two devices with the same index. A hotplugged device is
  // meant for the guest's OS, not for its firmware.
  const attach = ({ bootindex: _unused, ...device }: Readonly<Record<string, unknown>>) =>
    client.execute('device_add', device, command_timeout_ms);
  if (kind === 'disks') {
    const { file, device } = diskParts(guest, index);
    const nodes = await blockNodesOf(client);
    for (const each of [file, openingNode(guest, index, record.emulates_fua === true)])
      if (!nodes.has(each['node-name'])) await client.execute('blockdev-add', each, command_timeout_ms);
    await moveToVolumes(client, guest);
    await opened?.(guest.disks[index]!.uuid);
    await attach(device);
    await limitNewDisks(client, guest.disks);
    return true;
  }
  const nic = forTap(guest, guest.nics[index]!);
  await deleteBackEnd(networks, client, record, place);
  const { ifname } = await networkOf(networks, nic.mode).up(guest.name, nic, guest.tags);
  const { netdev, device } = nicParts(guest, index, ifname, accel);
  await client.execute('netdev_add', netdev, command_timeout_ms);
  await attach(device);
  return true;
}

/**
 * Prepares the guest for a hotplug of this kind of device, or throws if that is impossible. SCSI disks get
 * fixed IDs, so that the existing disks keep their addresses.
 */
function readyFor(guest: GuestSpec, kind: Kind, more: number): GuestSpec {
  const problem = plugProblem(guest, { disks: kind === 'disks', nics: kind === 'nics', more });
  if (problem !== null) throw new DriverError('unsupported', `cannot hotplug into ${guest.name}: ${problem}`);
  return kind === 'disks' ? withScsiIds(guest) : guest;
}

/** Returns the record with a new device added in a free slot. */
function placed(record: GuestRecord, kind: Kind, device: GuestDisk | NicSpec): GuestRecord {
  const guest = readyFor(record.guest, kind, 1);
  const on_scsi = kind === 'disks' && disksOnScsi(guest.hvparams);
  const slot = on_scsi ? freeScsiId(guest, device) : hotplugSlot(guest, device);
  const { mirror, ...rest } = { mirror: undefined, ...device };
  const plain = mirror === undefined ? rest : { ...rest, awaits_mirror: true };
  return { ...record, guest: { ...guest, [kind]: [...guest[kind], { ...plain, slot }] } };
}

/** Connects a NIC that the guest already has to its newly configured network. */
async function reconnect(
  networks: Networks,
  client: QmpClient,
  files: GuestFiles,
  nic: NicSpec,
): Promise<void> {
  const record = await needGuestRecord(files);
  const { guest } = record;
  const nics = guest.nics.map((had) => {
    const place = had.slot === undefined ? {} : { slot: had.slot };
    return had.uuid === nic.uuid ? { ...nic, ...place } : had;
  });
  await writeGuestRecord(files, { ...record, guest: { ...guest, nics } });
  await networkOf(networks, nic.mode).up(guest.name, nic, guest.tags);
  const link = { name: nameOf(guest, placeOf(guest, nic.uuid)!), up: true };
  await client.execute('set_link', link, command_timeout_ms);
  await announce(client, command_timeout_ms);
}

async function plugOne(
  networks: Networks,
  client: QmpClient,
  files: GuestFiles,
  kind: Kind,
  device: GuestDisk | NicSpec,
  opened?: DisksOpened,
): Promise<void> {
  const before = await needGuestRecord(files);
  const had = placeOf(before.guest, device.uuid) !== null;
  const chosen = had || 'mac' in device ? device : await withAccessIn(before.guest, device);
  let record = had ? before : placed(before, kind, chosen);
  if (!had) await writeGuestRecord(files, record);
  const place = placeOf(record.guest, device.uuid)!;
  try {
    const added = await add(networks, client, record, place, opened);
    if (!added && 'mac' in device) await reconnect(networks, client, files, device);
    if ('mirror' in device) {
      record = withMirror(record, device);
      if (device.mirror?.even) return await mirrorPlugged(client, files, record, device.uuid);
      await writeGuestRecord(files, record);
    }
    // The guest had released the device after an earlier unplug timed out, so that removal is no longer
    // pending.
    if (added && record.asked?.includes(device.uuid))
      await writeGuestRecord(files, without(record, device.uuid, false));
  } catch (error) {
    if (!had && (await deleteBackEnd(networks, client, record, place))) await writeGuestRecord(files, before);
    throw error;
  }
}

/**
 * Deletes the back ends of the devices that the guest has released, and resolves with the number of devices
 * that remain.
 * @param ask Whether to first ask the guest to release the devices.
 */
async function unplugReleased(
  networks: Networks,
  client: QmpClient,
  files: GuestFiles,
  uuids: readonly string[],
  ask: boolean,
): Promise<number> {
  let record = await needGuestRecord(files);
  const mine = uuids.filter((uuid) => placeOf(record.guest, uuid) !== null);
  if (ask) {
    const has_disk = record.guest.disks.some(({ uuid }) => mine.includes(uuid));
    const guest = has_disk ? readyFor(record.guest, 'disks', 0) : record.guest;
    record = { ...record, guest, asked: [...new Set([...(record.asked ?? []), ...mine])] };
    await writeGuestRecord(files, record);
  }
  const present = await devicesOf(client);
  let left = 0;
  for (const uuid of mine) {
    const place = placeOf(record.guest, uuid)!;
    const id = deviceId(nameOf(record.guest, place));
    if (present.has(id)) {
      left += 1;
      if (ask)
        await done(
          client.execute('device_del', { id }, command_timeout_ms),
          /already in the process of unplug/,
        );
    } else if (await deleteBackEnd(networks, client, record, place)) {
      record = without(record, uuid, true);
      await writeGuestRecord(files, record);
    } else left += 1;
  }
  return left;
}

export class KvmHotplug implements Hotplug {
  readonly #guests: GuestProcesses;
  readonly #networks: Networks;
  readonly #unplug_timeout_ms: number;
  /** Guests with an {@link unplug} in progress. */
  readonly #unplugging = new Set<string>();

  constructor(guests: GuestProcesses, networks: Networks, unplug_timeout_ms: number) {
    this.#guests = guests;
    this.#networks = networks;
    this.#unplug_timeout_ms = unplug_timeout_ms;
  }

  /**
   * Runs `act` on the guest's monitor. Does nothing if the guest is not running, because it then has no
   * devices to change.
   */
  async #ifRunning<T>(
    name: string,
    act: (client: QmpClient, files: GuestFiles) => Promise<T>,
  ): Promise<T | undefined> {
    return (await this.#guests.exists(name)) ? await this.#guests.monitor(name, act) : undefined;
  }

  async problem(name: string, change: PlugChange): Promise<string | null> {
    const { guest, moves } = await this.#guests.runningRecord(name);
    // While the disks are being moved to other volumes (a conversion), the recorded new disks would lack the
    // SCSI IDs that a hotplug writes to the guest's record.
    if (moves && change.disks) return 'an earlier conversion of its disks has not been cleaned up yet';
    return plugProblem(guest, change);
  }

  disconnect(name: string, nics: readonly string[]): Promise<void> {
    return this.#ifRunning(name, async (client, files) => {
      const { guest } = await needGuestRecord(files);
      for (const uuid of nics) {
        const place = placeOf(guest, uuid);
        if (place)
          await client.execute('set_link', { name: nameOf(guest, place), up: false }, command_timeout_ms);
      }
    });
  }

  plug(
    name: string,
    { disks, nics }: Pick<GuestSpec, 'disks' | 'nics'>,
    opened?: DisksOpened,
  ): Promise<void> {
    return this.#ifRunning(name, async (client, files) => {
      for (const disk of disks) await plugOne(this.#networks, client, files, 'disks', disk, opened);
      for (const nic of nics) await plugOne(this.#networks, client, files, 'nics', nic);
    });
  }

  async unplug(name: string, uuids: readonly string[], signal: AbortSignal): Promise<void> {
    const deadline_ms = steadyMs() + this.#unplug_timeout_ms;
    this.#unplugging.add(name);
    try {
      for (let first = true; ; first = false) {
        const left = await this.#ifRunning(name, (client, files) =>
          unplugReleased(this.#networks, client, files, uuids, first),
        );
        if (!left) return;
        if (signal.aborted) throw new DriverError('failed', `unplugging devices from ${name} was canceled`);
        if (steadyMs() > deadline_ms) {
          const devices = left === 1 ? 'the device' : `${left} devices`;
          throw new DriverError(
            'timeout',
            `the guest OS of ${name} did not release ${devices} within ${this.#unplug_timeout_ms / 1000} s`,
          );
        }
        await pause(poll_ms);
      }
    } finally {
      this.#unplugging.delete(name);
    }
  }

  /** Plugs in again the devices that a guest released only after {@link unplug} had timed out. */
  async restoreReleased(name: string, known: GuestRecord | null): Promise<void> {
    if (known?.asked === undefined || this.#unplugging.has(name)) return;
    await this.#ifRunning(name, async (client, files) => {
      let record = await needGuestRecord(files);
      const present = await devicesOf(client);
      for (const uuid of record.asked ?? []) {
        const place = placeOf(record.guest, uuid);
        if (place !== null && present.has(deviceId(nameOf(record.guest, place)))) continue;
        if (place !== null) await add(this.#networks, client, record, place);
        record = without(record, uuid, false);
        await writeGuestRecord(files, record);
      }
    });
  }
}
