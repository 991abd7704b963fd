/** Reads sysfs. A file that is missing is not an error, because devices come and go. */

import { readdir, readFile, realpath } from 'node:fs/promises';
import { basename, join } from 'node:path';

export const attribute = (...path: readonly string[]): Promise<string> =>
  readFile(join(...path), 'utf8').then(
    (text) => text.trim(),
    () => '',
  );

export const entries = (...path: readonly string[]): Promise<readonly string[]> =>
  readdir(join(...path)).then(
    (names) => names.sort(),
    () => [],
  );

export const target = (...path: readonly string[]): Promise<string> =>
  realpath(join(...path)).catch(() => '');

export const linkName = async (...path: readonly string[]): Promise<string> =>
  basename(await target(...path));

/** @param root The directory that has `sys`, `proc` and `dev`. */
export const deviceDirectory = (root: string, address: string): string =>
  address.startsWith('usb-')
    ? join(root, 'sys/bus/usb/devices', address.slice('usb-'.length))
    : join(root, 'sys/bus/pci/devices', address);

/** Returns the names of the devices of a class, such as `net`, that belong to one of these devices. */
export async function childrenOf(
  root: string,
  addresses: readonly string[],
  device_class: string,
): Promise<readonly string[]> {
  const parents: string[] = [];
  for (const address of addresses) parents.push(await target(deviceDirectory(root, address)));
  const found: string[] = [];
  for (const name of await entries(root, 'sys/class', device_class)) {
    const path = await target(root, 'sys/class', device_class, name);
    if (parents.some((parent) => parent !== '' && path.startsWith(`${parent}/`))) found.push(name);
  }
  return found;
}
