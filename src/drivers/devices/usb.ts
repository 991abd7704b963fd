/** Finds the USB devices of this host. */

import { join } from 'node:path';
import { attribute, deviceDirectory, entries, linkName } from './sysfs.ts';
import type { HostDevice } from './types.ts';

const hub_class = '09';
/** The driver of an interface that a program such as QEMU has claimed. */
export const program_driver = 'usbfs';

/** Returns the names of the device's interfaces, each with its driver or ''. */
export function usbInterfaces(root: string, address: string): ReadonlyMap<string, string> {
  const directory = deviceDirectory(root, address);
  const found = new Map<string, string>();
  for (const name of entries(directory))
    if (/^[\d.-]+:\d+\.\d+$/.test(name)) found.set(name, linkName(directory, name, 'driver'));
  return found;
}

/** A device chooses its own texts, so they may contain anything. */
const printable = (text: string): string =>
  text
    .replace(/[\p{C}\s]+/gu, ' ')
    .trim()
    .slice(0, 126);

async function readDevice(root: string, address: string): Promise<HostDevice | null> {
  const read = (name: string): Promise<string> => attribute(deviceDirectory(root, address), name);
  const id = `${await read('idVendor')}:${await read('idProduct')}`;
  if (id.length !== 9 || (await read('bDeviceClass')) === hub_class) return null;
  const drivers = [...usbInterfaces(root, address).values()].filter(Boolean);
  const serial = printable(await read('serial'));
  const numbers = [await read('busnum'), await read('devnum')].map((text) => text.padStart(3, '0'));
  return {
    address,
    functions: [{ address, id }],
    ...(serial !== '' && { serial }),
    model: printable(`${await read('manufacturer')} ${await read('product')}`) || 'USB device',
    driver: drivers[0] ?? '',
    is_bound: drivers.length === 0,
    is_unique: true,
    file: join(root, 'dev/bus/usb', ...numbers),
  };
}

/** Hubs are left out, and so are devices whose drivers hang. */
export async function listUsb(root: string): Promise<readonly HostDevice[]> {
  const found: HostDevice[] = [];
  for (const port of entries(root, 'sys/bus/usb/devices')) {
    const device = /^\d+-[\d.]+$/.test(port) && (await readDevice(root, `usb-${port}`).catch(() => null));
    if (device) found.push(device);
  }
  return found;
}
