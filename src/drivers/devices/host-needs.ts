/** Finds out whether the host itself depends on a device: for its disks, network, console or watchdog. */

import { constants } from 'node:fs';
import { basename, join } from 'node:path';
import { findProgram } from '../process/program-path.ts';
import { runCommand } from '../process/run-command.ts';
import { createLvm } from '../storage/lvm/lvm-command.ts';
import { isOpenInProcess } from '../storage/open-devices.ts';
import { isFileBusy } from './is-busy.ts';
import { attribute, childrenOf, deviceDirectory, entries, target } from './sysfs.ts';
import type { HostDevice, HostStorage } from './types.ts';
import { program_driver, usbInterfaces } from './usb.ts';

const timeout_ms = 20_000;
const interface_up = 1;

/** The purpose of each block device that the host relies on even while it does not use it, by its name. */
async function reservedDisks(root: string, storage: HostStorage): Promise<ReadonlyMap<string, string>> {
  const paths = new Map(storage.block_devices.map((path) => [path, 'is the disk of an instance']));
  const fstab = ['--fstab', '--tab-file', join(root, 'etc/fstab'), '--evaluate'];
  const listed = await runCommand(['findmnt', ...fstab, '--noheadings', '--raw', '--output', 'SOURCE'], {
    timeout_ms,
    // It fails if the table is empty.
    allow_failure: true,
  });
  for (const path of listed.stdout.match(/^\/dev\/\S+/gm) ?? []) paths.set(path, 'is in /etc/fstab');
  if (storage.volume_groups.length > 0 && (await findProgram('lvm')) !== null) {
    for (const { pv_name, vg_name } of await createLvm().report('vgs', null, ['pv_name', 'vg_name']))
      if (storage.volume_groups.includes(vg_name))
        paths.set(pv_name, `belongs to volume group ${vg_name} of a storage pool`);
  }
  const found = new Map<string, string>();
  for (const [path, purpose] of paths) found.set(basename(target(root, path)), purpose);
  return found;
}

async function neededDisk(
  root: string,
  paths: readonly string[],
  storage: HostStorage,
): Promise<string | null> {
  if (paths.length === 0) return null;
  const reserved = await reservedDisks(root, storage);
  // With NVMe multipath, a controller has only the hidden path `nvme0c1n1` to the disk `nvme0n1`.
  for (const name of paths.map((path) => path.replace(/^(nvme\d+)c\d+n/, '$1n'))) {
    const partitions = entries(root, 'sys/class/block', name).filter((one) => one.startsWith(name));
    for (const each of [name, ...partitions]) {
      const file = join(root, 'dev', each);
      if (reserved.has(each)) return `its disk ${each} ${reserved.get(each)}`;
      const [holder] = entries(root, 'sys/class/block', each, 'holders');
      if (holder !== undefined)
        return `the host uses its disk ${each} in ${holder}; if that volume group or array is a guest's, deactivate it and keep the host from activating it`;
      // File systems, swap, ZFS, DRBD and Ceph all claim their disks exclusively.
      const is_claimed = await isFileBusy(file, constants.O_RDONLY | constants.O_EXCL | constants.O_NONBLOCK);
      if (is_claimed || (await isOpenInProcess(file)))
        return `the host has mounted or opened its disk ${each}`;
    }
  }
  return null;
}

async function neededLink(root: string, links: readonly string[]): Promise<string | null> {
  for (const name of links) {
    const upper = entries(root, 'sys/class/net', name).find((one) => one.startsWith('upper_'));
    if (upper !== undefined) return `its interface ${name} is an uplink of ${upper.slice('upper_'.length)}`;
    if (Number(await attribute(root, 'sys/class/net', name, 'flags')) & interface_up)
      return `its interface ${name} is up; if the host does not need it, take it down and remove it from the host's network configuration`;
  }
  return null;
}

/** A USB controller takes all of its devices along. */
function neededUsb(root: string, device: HostDevice, { usb_devices = [] }: HostStorage): string | null {
  const parents = device.functions.map(({ address }) => `${target(deviceDirectory(root, address))}/`);
  for (const port of entries(root, 'sys/bus/usb/devices')) {
    const address = `usb-${port}`;
    if (!parents.some((parent) => `${target(deviceDirectory(root, address))}/`.startsWith(parent))) continue;
    if (address !== device.address && usb_devices.includes(address))
      return `its device ${address} is in a pool; remove that first`;
    if ([...usbInterfaces(root, address).values()].includes(program_driver))
      return `a program on the host uses ${address}; stop that program`;
  }
  return null;
}

type Children = (device_class: string) => readonly string[];

/** A keyboard has a letter key. The last word of the mask has the lowest codes, and that of Q is 16. */
async function isKeyboard(root: string, input: string): Promise<boolean> {
  const mask = (await attribute(root, 'sys/class/input', input, 'capabilities/key')).split(' ').at(-1);
  return (BigInt(`0x0${mask}`) & (1n << 16n)) !== 0n;
}

async function neededConsole(root: string, device: HostDevice, children: Children): Promise<string | null> {
  for (const { address } of device.functions) {
    const is_first_display = (await attribute(deviceDirectory(root, address), 'boot_vga')) === '1';
    if (is_first_display || children('graphics').includes('fb0'))
      return "it shows the host's console; choose another primary display in the firmware";
  }
  const consoles = (await attribute(root, 'sys/class/tty/console/active')).split(' ');
  const port = children('tty').find((name) => consoles.includes(name));
  if (port !== undefined) return `its port ${port} is the host's console`;
  const own = children('input');
  const keyboards: string[] = [];
  for (const name of own.length > 0 ? entries(root, 'sys/class/input') : [])
    if (await isKeyboard(root, name)) keyboards.push(name);
  // Some dongles type codes, so a keyboard is not needed if there is another one.
  const has_all = keyboards.length > 0 && keyboards.every((name) => own.includes(name));
  return has_all ? "it has the only keyboard of the host's console" : null;
}

export async function whyNeeded(
  root: string,
  device: HostDevice,
  storage: HostStorage,
): Promise<string | null> {
  const addresses = device.functions.map(({ address }) => address);
  const children: Children = (device_class) => childrenOf(root, addresses, device_class);
  if (children('watchdog').length > 0) return "it is the host's watchdog";
  return (
    neededUsb(root, device, storage) ??
    (await neededDisk(root, children('block'), storage)) ??
    (await neededLink(root, children('net'))) ??
    (await neededConsole(root, device, children))
  );
}
