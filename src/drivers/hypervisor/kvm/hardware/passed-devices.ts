/**
 * Gives a guest the PCI and USB devices of its host. They are all behind one slot of the root bus, each at
 * the place of its ordinal, so the guest sees the same addresses whichever devices of their pools it gets.
 */

import { claimedPciSlots, extraOptions } from '../../../../config/hypervisors/kvm-extra.ts';
import { isQ35 } from '../../../../config/hypervisors/kvm-hotplug.ts';
import type { PassedDevice } from '../../../devices/types.ts';
import { requireProgram } from '../../../process/program-path.ts';
import { DriverError } from '../../../types.ts';
import type { GuestSpec } from '../../types.ts';
import { writeGuestRecord } from '../guest-directory.ts';
import { command_timeout_ms } from '../guest-monitor.ts';
import type { GuestProcesses } from '../guest-processes.ts';
import { hotplugBridge, pinnedSlot } from './pci-slots.ts';

/** Besides the guest's memory, VFIO locks its firmware and the memory of its emulated devices. */
const locked_overhead_mib = 1024;

/**
 * QEMU fills the root bus upwards, so this takes the highest free slot below those of the disks on `pc`, and
 * below those of the chipset and the hotplug bridge on `q35`.
 */
function rootSlot({ hvparams, disks, nics, controllers = [] }: GuestSpec): number {
  const on_root = hotplugBridge(hvparams).length > 0 ? [] : [...disks, ...nics];
  const taken = [
    ...claimedPciSlots(extraOptions(String(hvparams['kvm_extra'] ?? ''))),
    ...on_root.map((device) => device.slot ?? pinnedSlot(hvparams, device)),
    ...controllers.map(({ slot }) => slot),
  ];
  const highest = isQ35(hvparams) ? 0x16 : 0x0b;
  for (let slot = highest; slot > 2; slot -= 1) if (!taken.includes(slot)) return slot;
  throw new DriverError('invalid', 'no PCI slot is left for its devices', 'remove a disk or a NIC');
}

const busOf = (ordinal: number): string => `passed-port${ordinal}`;
const controllerOf = (ordinal: number): string => `passed-xhci${ordinal}`;

const usbDevice = ({ ordinal, file }: PassedDevice): Readonly<Record<string, string>> => ({
  driver: 'usb-host',
  id: `passed-usb${ordinal}`,
  bus: `${controllerOf(ordinal)}.0`,
  hostdevice: file,
});

/** On `q35`, each device has a root port, because the drivers of graphics cards expect PCI Express. */
function buses(guest: GuestSpec, count: number): readonly string[] {
  const slot = rootSlot(guest).toString(16);
  if (!isQ35(guest.hvparams)) return [`pci-bridge,id=passed-bus,chassis_nr=254,shpc=off,addr=${slot}`];
  return [...Array(count).keys()].map(
    (at) =>
      `pcie-root-port,id=${busOf(at)},chassis=254,slot=${at},hotplug=off,bus=pcie.0,addr=${slot}.${at},multifunction=on`,
  );
}

function deviceOptions(guest: GuestSpec, device: PassedDevice): readonly string[] {
  const { kind, ordinal, functions } = device;
  const place = isQ35(guest.hvparams) ? `bus=${busOf(ordinal)},addr=0` : `bus=passed-bus,addr=${ordinal + 1}`;
  if (kind === 'usb')
    return [`qemu-xhci,id=${controllerOf(ordinal)},${place}`, JSON.stringify(usbDevice(device))];
  // `sysfsdev` takes the long PCI domains of some hosts, which `host` refuses.
  return functions.map(
    (address, at) =>
      `vfio-pci,id=passed${ordinal}.${at},sysfsdev=/sys/bus/pci/devices/${address},${place}.${at}${functions.length > 1 ? ',multifunction=on' : ''}`,
  );
}

/** These arguments must come before those of the devices whose slots QEMU chooses. */
export function passedDevices(guest: GuestSpec): readonly string[] {
  const { devices = [] } = guest;
  if (devices.length === 0) return [];
  const count = Math.max(...devices.map(({ ordinal }) => ordinal)) + 1;
  const options = [...buses(guest, count), ...devices.flatMap((device) => deviceOptions(guest, device))];
  return options.flatMap((option) => ['-device', option]);
}

const hasPciDevice = ({ devices = [] }: GuestSpec): boolean => devices.some(({ kind }) => kind === 'pci');

/** Resolves with the arguments before QEMU's command that let it lock this guest's memory, and no more. */
export async function lockLimit(guest: GuestSpec): Promise<readonly string[]> {
  if (!hasPciDevice(guest)) return [];
  const bytes = (guest.memory_mib + locked_overhead_mib) * 2 ** 20;
  return [await requireProgram('prlimit'), `--memlock=${bytes}`, '--'];
}

/** Gives a running guest a USB device that was unplugged from the host and has come back. */
export function reattachUsb(guests: GuestProcesses, name: string, device: PassedDevice): Promise<void> {
  return guests.monitor(name, async (client, files) => {
    const record = await guests.runningRecord(name);
    const write = (now: PassedDevice): Promise<void> => {
      const devices = record.guest.devices!.map((each) => (each.member === now.member ? now : each));
      return writeGuestRecord(files, { ...record, guest: { ...record.guest, devices } });
    };
    const { is_attaching: _again, ...attached } = device;
    // The record puts the file into the sandbox. Its mark makes the next agent finish if this one dies.
    await write({ ...attached, is_attaching: true });
    const options = usbDevice(attached);
    const children = await client.execute('qom-list', { path: '/machine/peripheral' }, command_timeout_ms);
    if ((children as readonly { name: string }[]).some((child) => child.name === options['id']))
      await client.execute('device_del', { id: options['id'] }, command_timeout_ms);
    await client.execute('device_add', options, command_timeout_ms);
    await write(attached);
  });
}
