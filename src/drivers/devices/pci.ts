/** Finds the PCI devices of this host, and the functions that must be passed through together. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand } from '../process/run-command.ts';
import { attribute, deviceDirectory, entries, linkName, target } from './sysfs.ts';
import type { HostDevice } from './types.ts';

export const vfio_driver = 'vfio-pci';

/** This file exists if Skein has taken the function from the host's driver since the boot. */
export const boundMarker = (root: string, address: string): string =>
  join(root, 'run/skein-devices', address);

/** The names of PCI classes, by the beginning of their codes. The first match counts. */
const class_names = [
  ['0108', 'NVMe controller'],
  ['01', 'Storage controller'],
  ['02', 'Network controller'],
  ['03', 'Display controller'],
  ['04', 'Multimedia controller'],
  ['0c03', 'USB controller'],
  ['0c04', 'Fibre Channel controller'],
  ['12', 'Accelerator'],
] as const;

/** Storage, USB and Fibre Channel controllers lead to things that no other controller reaches. */
const unique_classes = /^(01|0c03|0c04)/;
/** Memory controllers, bridges, system peripherals such as the IOMMU, the SMBus and the BMC. */
const chipset_classes = /^(05|06|08|0c05|0c07)/;
/** VFIO accepts a group whose PCI bridges stay with the host. */
const bridge_classes = /^060[04]/;

const hex = async (root: string, address: string, name: string): Promise<string> =>
  (await attribute(deviceDirectory(root, address), name)).slice('0x'.length);

const slotOf = (address: string): string => address.slice(0, -'.0'.length);

async function modelNames(): Promise<ReadonlyMap<string, string>> {
  // The names are a convenience, so a host needs no pciutils.
  const listed = await runCommand(['lspci', '-Dmm'], { timeout_ms: 5_000 }).catch(() => null);
  const rows = listed?.stdout.matchAll(/^(\S+) "[^"]*" "([^"]*)" "([^"]*)"/gm) ?? [];
  return new Map(
    [...rows].flatMap(([, address, vendor, model]) =>
      /^Device \w{4}$/.test(model!) ? [] : [[address!, `${vendor} ${model}`] as const],
    ),
  );
}

async function whyNoIommu(root: string): Promise<string | null> {
  if (entries(root, 'sys/class/iommu').length === 0)
    return 'the host has no active IOMMU; turn on VT-d or AMD-Vi in its firmware, and boot an Intel host with intel_iommu=on';
  if (process.arch === 'x64' && !/ IR-/.test(await attribute(root, 'proc/interrupts')))
    return "the host has no interrupt remapping, so a guest could send it false interrupts; turn that on in the host's firmware";
  return null;
}

/** Only the host's own driver shows it. A virtual function's MAC address is not its own. */
async function serialOf(directory: string): Promise<string> {
  const [controller] = entries(directory, 'nvme');
  if (controller !== undefined) return await attribute(directory, 'nvme', controller, 'serial');
  const port = entries(directory).find((name) => /^host\d+$/.test(name));
  if (port !== undefined)
    return (
      (await attribute(directory, port, 'fc_host', port, 'port_name')) ||
      (await attribute(directory, port, 'scsi_host', port, 'host_sas_address'))
    );
  const [link] = entries(directory, 'net');
  if (link === undefined || linkName(directory, 'physfn') !== '') return '';
  const is_permanent = (await attribute(directory, 'net', link, 'addr_assign_type')) === '0';
  return is_permanent ? await attribute(directory, 'net', link, 'address') : '';
}

/** The way to the device through its bridges, without the bus numbers, which another card can shift. */
function pathOf(directory: string): string {
  const steps = target(directory).matchAll(/\/(?:pci\w+:(\w+)|\w+:\w+:(\w\w\.\d))(?=\/|$)/g);
  return [...steps].map(([, root_bus, step]) => root_bus ?? step).join('/');
}

async function groupProblem(root: string, address: string, group: readonly string[]): Promise<string | null> {
  if (group.length === 0) return 'it is in no IOMMU group; check the IOMMU settings in the firmware';
  const strangers = group.filter((other) => slotOf(other) !== slotOf(address));
  if (strangers.length > 0)
    return `it shares its IOMMU group with ${strangers.slice(0, 4).join(', ')}; move it to another slot, or turn on ACS in the firmware`;
  for (const each of group) {
    if (chipset_classes.test(await hex(root, each, 'class')))
      return `${each === address ? 'it' : `${each} in its IOMMU group`} is part of the chipset, which the host needs`;
    // Reading sriov_numvfs instead would wait for a device that hangs in a reset.
    if (linkName(deviceDirectory(root, each), 'virtfn0') !== '')
      return 'it provides virtual functions; add those to the pool instead';
  }
  return null;
}

async function readDevice(root: string, address: string, code: string): Promise<HostDevice> {
  const directory = deviceDirectory(root, address);
  const group: string[] = [];
  for (const other of entries(directory, 'iommu_group/devices'))
    if (!bridge_classes.test(await hex(root, other, 'class'))) group.push(other);
  const together = group.filter((other) => slotOf(other) === slotOf(address));
  const functions: HostDevice['functions'][number][] = [];
  let [is_bound, is_unique] = [true, false];
  for (const each of together.length > 0 ? together : [address]) {
    const id = `${await hex(root, each, 'vendor')}:${await hex(root, each, 'device')}`;
    functions.push({ address: each, id });
    is_bound &&= linkName(deviceDirectory(root, each), 'driver') === vfio_driver;
    // The USB controller of a graphics card does not make that card unique.
    is_unique ||= (await hex(root, each, 'class')).startsWith('01');
  }
  const first = functions[0]!.address;
  const serial = await serialOf(deviceDirectory(root, first));
  const problem = await groupProblem(root, address, group);
  return {
    address,
    functions,
    ...(serial !== '' && { serial }),
    path: pathOf(deviceDirectory(root, first)),
    model: class_names.find(([start]) => code.startsWith(start))?.[1] ?? 'PCI device',
    driver: linkName(directory, 'driver'),
    is_bound,
    ...(is_bound && !existsSync(boundMarker(root, first)) && { is_bound_by_host: true }),
    is_unique: is_unique || unique_classes.test(code),
    file: join(root, 'dev/vfio', linkName(directory, 'iommu_group')),
    ...(problem !== null && { problem }),
  };
}

/** Bridges are left out. So that sysfs occupies at most one thread, all files are read one after another. */
export async function listPci(root: string, addresses?: readonly string[]): Promise<readonly HostDevice[]> {
  if (addresses?.length === 0) return [];
  const names = addresses ? undefined : await modelNames();
  const no_iommu = await whyNoIommu(root);
  const found: HostDevice[] = [];
  for (const address of addresses ?? entries(root, 'sys/bus/pci/devices')) {
    const code = await hex(root, address, 'class');
    if (code === '' || bridge_classes.test(code)) continue;
    // A device whose driver hangs counts as missing, so that the others stay usable.
    const device = await readDevice(root, address, code).catch(() => null);
    if (device === null) continue;
    found.push({
      ...device,
      model: names?.get(address) ?? device.model,
      ...(no_iommu && { problem: no_iommu }),
    });
  }
  return found;
}
