/**
 * Disks and NICs that come to a guest, or go from it, while it runs. What it has is in its record, which says so before QEMU is
 * told that something comes, and after QEMU has let go of what goes: whoever dies in between does the same again. A guest has to
 * help when something is taken from it. One that does not may still do so much later, at its next reboot at the latest; it then
 * gets back what it was to keep.
 */

import type { NetworkDriver, NicSpec } from '../../network/types.ts';
import { DriverError } from '../../types.ts';
import type { GuestDisk, GuestSpec } from '../types.ts';
import { deviceId, diskName, diskParts, netName, nicParts, withQueues } from './guest-devices.ts';
import { type GuestFiles, type GuestRecord, readGuestRecord, writeGuestRecord } from './guest-directory.ts';
import { announce, pause } from './guest-monitor.ts';
import { freeSlots, plugProblem } from './pci-slots.ts';
import type { QmpClient } from './qmp.ts';

const command_timeout_ms = 5_000;
const poll_ms = 100;

export interface HotplugDeps {
  /** Talks to the guest's monitor, in its turn. Does nothing when it does not run. */
  onGuest(name: string, act: (client: QmpClient, files: GuestFiles) => Promise<void>): Promise<void>;
  networkOf(mode: string): NetworkDriver;
  /** For a guest to let go of what is taken from it. */
  readonly timeout_ms: number;
}

type Kind = 'disks' | 'nics';
type Place = readonly [kind: Kind, index: number];

/** Where a device is among those of a guest; null: it has none of that uuid. */
function placeOf({ disks, nics }: GuestSpec, uuid: string): Place | null {
  const disk = disks.findIndex((each) => each.uuid === uuid);
  if (disk >= 0) return ['disks', disk];
  const nic = nics.findIndex((each) => each.uuid === uuid);
  return nic >= 0 ? ['nics', nic] : null;
}

/** The name of what stands behind a device: a block node, or a network back end. */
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

/** Whether QEMU did it; false: it refused for the reason that `expected` matches. */
async function done(act: Promise<unknown>, expected: RegExp): Promise<boolean> {
  try {
    await act;
    return true;
  } catch (error) {
    if (error instanceof DriverError && error.code === 'failed' && expected.test(error.message)) return false;
    throw error;
  }
}

async function neededRecord(files: GuestFiles): Promise<GuestRecord> {
  const record = await readGuestRecord(files);
  if (record === null) throw new DriverError('not-found', `there is no record in ${files.directory}`);
  return record;
}

/** The record without a device, or with one that nobody waits for any more. */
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

/** Once the guest has the disk, and not before, its mirror may begin: that stands between the two. */
function withMirror(record: GuestRecord, { uuid, mirror }: GuestDisk): GuestRecord {
  if (mirror === undefined) return record;
  const disks = record.guest.disks.map((disk) => (disk.uuid === uuid ? { ...disk, mirror } : disk));
  return { ...record, guest: { ...record.guest, disks } };
}

/** Of a guest's driver. */
export function createHotplug({ onGuest, networkOf, timeout_ms }: HotplugDeps) {
  /** Guests that are being waited for. */
  const waited_for = new Set<string>();

  /** What stands behind a device that QEMU does not have (any more). False: it is in use for another moment. */
  async function clear(client: QmpClient, { guest }: GuestRecord, place: Place): Promise<boolean> {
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
    await networkOf(nic.mode).down(guest.name, nic);
    return true;
  }

  /** Whether QEMU did not have it. */
  async function add(client: QmpClient, record: GuestRecord, place: Place): Promise<boolean> {
    const { guest, accel } = record;
    const [kind, index] = place;
    if ((await devicesOf(client)).has(deviceId(nameOf(guest, place)))) return false;
    // What comes beneath a mirror that is there already would be written past it.
    if (kind === 'disks' && guest.disks[index]?.mirror !== undefined)
      throw new DriverError('unsupported', `the guest of ${guest.name} has let go of a mirrored disk`);
    // Two devices of one boot index are refused: what comes is for the guest, not for its firmware.
    const attach = ({ bootindex: _unused, ...device }: Readonly<Record<string, unknown>>) =>
      client.execute('device_add', device, command_timeout_ms);
    if (kind === 'disks') {
      const { file, node, device } = diskParts(guest, index);
      const nodes = await blockNodesOf(client);
      for (const each of [file, node])
        if (!nodes.has(each['node-name'])) await client.execute('blockdev-add', each, command_timeout_ms);
      await attach(device);
      return true;
    }
    const nic = withQueues(guest.hvparams, guest.nics[index]!);
    await clear(client, record, place);
    const { ifname } = await networkOf(nic.mode).up(guest.name, nic, guest.tags);
    const { netdev, device } = nicParts(guest, index, ifname, accel);
    await client.execute('netdev_add', netdev, command_timeout_ms);
    await attach(device);
    return true;
  }

  /** The record with a slot for a device that the guest does not have yet. */
  function placed(record: GuestRecord, kind: Kind, device: GuestDisk | NicSpec): GuestRecord {
    const { guest } = record;
    const problem = plugProblem(guest, { disks: kind === 'disks', nics: kind === 'nics', more: 1 });
    if (problem !== null) throw new DriverError('unsupported', `${guest.name} runs, and ${problem}`);
    const free = freeSlots(guest);
    const wanted = 'wanted_slot' in device ? device.wanted_slot : undefined;
    const slot = free.find((each) => each === wanted) ?? free.at(kind === 'disks' ? 0 : -1)!;
    const { mirror: _later, ...plain } = { mirror: undefined, ...device };
    return { ...record, guest: { ...guest, [kind]: [...guest[kind], { ...plain, slot }] } };
  }

  /** A NIC that the guest has and keeps goes to the bridge that it is to be on now. */
  async function reconnect(client: QmpClient, files: GuestFiles, nic: NicSpec): Promise<void> {
    const record = await neededRecord(files);
    const { guest } = record;
    const nics = guest.nics.map((had) => {
      const place = had.slot === undefined ? {} : { slot: had.slot };
      return had.uuid === nic.uuid ? { ...nic, ...place } : had;
    });
    await writeGuestRecord(files, { ...record, guest: { ...guest, nics } });
    await networkOf(nic.mode).up(guest.name, nic, guest.tags);
    const link = { name: nameOf(guest, placeOf(guest, nic.uuid)!), up: true };
    await client.execute('set_link', link, command_timeout_ms);
    await announce(client, command_timeout_ms);
  }

  return {
    disconnect: (name: string, nics: readonly string[]): Promise<void> =>
      onGuest(name, async (client, files) => {
        const { guest } = await neededRecord(files);
        for (const uuid of nics) {
          const place = placeOf(guest, uuid);
          const link = place && { name: nameOf(guest, place), up: false };
          if (link) await client.execute('set_link', link, command_timeout_ms);
        }
      }),

    plug: (name: string, { disks, nics }: Pick<GuestSpec, 'disks' | 'nics'>): Promise<void> =>
      onGuest(name, async (client, files) => {
        const wanted = [
          ...disks.map((disk) => ['disks', disk] as const),
          ...nics.map((nic) => ['nics', nic] as const),
        ];
        for (const [kind, device] of wanted) {
          const before = await neededRecord(files);
          const had = placeOf(before.guest, device.uuid) !== null;
          let record = had ? before : placed(before, kind, device);
          if (!had) await writeGuestRecord(files, record);
          const place = placeOf(record.guest, device.uuid)!;
          try {
            const added = await add(client, record, place);
            if (!added && 'mac' in device) await reconnect(client, files, device);
            if ('mirror' in device) {
              record = withMirror(record, device);
              await writeGuestRecord(files, record);
            }
            // The guest had let go of it after all.
            if (added && record.asked?.includes(device.uuid))
              await writeGuestRecord(files, without(record, device.uuid, false));
          } catch (error) {
            if (!had && (await clear(client, record, place))) await writeGuestRecord(files, before);
            throw error;
          }
        }
      }),

    async unplug(name: string, uuids: readonly string[], signal: AbortSignal): Promise<void> {
      const deadline_ms = Date.now() + timeout_ms;
      waited_for.add(name);
      try {
        for (let first = true; ; first = false) {
          const left: string[] = [];
          await onGuest(name, async (client, files) => {
            let record = await neededRecord(files);
            const mine = uuids.filter((uuid) => placeOf(record.guest, uuid) !== null);
            if (first) {
              record = { ...record, asked: [...new Set([...(record.asked ?? []), ...mine])] };
              await writeGuestRecord(files, record);
            }
            const there = await devicesOf(client);
            for (const uuid of mine) {
              const place = placeOf(record.guest, uuid)!;
              const id = deviceId(nameOf(record.guest, place));
              if (there.has(id)) {
                left.push(id);
                const asked = first && client.execute('device_del', { id }, command_timeout_ms);
                if (asked) await done(asked, /already in the process of unplug/);
              } else if (await clear(client, record, place)) {
                record = without(record, uuid, true);
                await writeGuestRecord(files, record);
              } else left.push(id);
            }
          });
          if (left.length === 0) return;
          if (signal.aborted) throw new DriverError('failed', `${name} is not waited for any more`);
          if (Date.now() > deadline_ms)
            throw new DriverError(
              'timeout',
              `the guest of ${name} did not let go of ${left.length === 1 ? 'it' : `${left.length} of them`} within ${timeout_ms / 1000} s`,
            );
          await pause(poll_ms);
        }
      } finally {
        waited_for.delete(name);
      }
    },

    /** Gives back what a guest let go after nobody waited for that any more. */
    async giveBack(name: string, record: GuestRecord | null): Promise<void> {
      if (record?.asked === undefined || waited_for.has(name)) return;
      await onGuest(name, async (client, files) => {
        let now = await neededRecord(files);
        const there = await devicesOf(client);
        for (const uuid of now.asked ?? []) {
          const place = placeOf(now.guest, uuid);
          if (place !== null && there.has(deviceId(nameOf(now.guest, place)))) continue;
          if (place !== null) await add(client, now, place);
          now = without(now, uuid, false);
          await writeGuestRecord(files, now);
        }
      });
    },
  };
}
