/**
 * Reads sysfs. A file that is missing is not an error, because devices come and go. Only the read of an
 * attribute can wait for a driver. Directories and links are read at once, which is many times faster.
 */

import { readdirSync, readlinkSync, realpathSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { unlessAborted } from '../../runtime/unless-aborted.ts';

function orElse<T>(missing: T, read: () => T): T {
  try {
    return read();
  } catch {
    return missing;
  }
}

const read_timeout_ms = 5_000;
/** A read that hangs occupies a thread, so its file is not read again until it has ended. */
const reading = new Map<string, Promise<string>>();

/** @throws Error if the device's driver does not answer */
export function attribute(...path: readonly string[]): Promise<string> {
  const file = join(...path);
  let answer = reading.get(file);
  if (answer === undefined) {
    const read = readFile(file, 'utf8')
      .then(
        (text) => text.trim(),
        () => '',
      )
      .finally(() => reading.delete(file));
    answer = unlessAborted(read, AbortSignal.timeout(read_timeout_ms)).catch(() => {
      throw new Error(`reading ${file} took more than ${read_timeout_ms / 1000} s`);
    });
    reading.set(file, answer);
  }
  return answer;
}

export const entries = (...path: readonly string[]): readonly string[] =>
  orElse([], () => readdirSync(join(...path)).sort());

export const target = (...path: readonly string[]): string =>
  orElse('', () => realpathSync.native(join(...path)));

export const linkName = (...path: readonly string[]): string =>
  basename(orElse('', () => readlinkSync(join(...path))));

/** @param root The directory that has `sys`, `proc` and `dev`. */
export const deviceDirectory = (root: string, address: string): string =>
  address.startsWith('usb-')
    ? join(root, 'sys/bus/usb/devices', address.slice('usb-'.length))
    : join(root, 'sys/bus/pci/devices', address);

/** Returns the names of the devices of a class, such as `net`, that belong to one of these devices. */
export function childrenOf(
  root: string,
  addresses: readonly string[],
  device_class: string,
): readonly string[] {
  const parents = addresses.map((address) => target(deviceDirectory(root, address))).filter(Boolean);
  const directory = join(root, 'sys/class', device_class);
  return entries(directory).filter((name) => {
    const path = orElse('', () => resolve(directory, readlinkSync(join(directory, name))));
    return parents.some((parent) => path.startsWith(`${parent}/`));
  });
}
