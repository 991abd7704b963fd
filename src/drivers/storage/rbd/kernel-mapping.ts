/**
 * Maps images as block devices. By default the kernel uses one Ceph client for all images of a host, and
 * blocklisting it would cut off all of them. Each mapping therefore gets its own client (`noshare`), and
 * other mappings are ignored.
 */

import { readFileSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { DriverError } from '../../types.ts';
import { deactivateGuestVolumes } from '../guest-volume-groups.ts';
import { runCeph } from './ceph-command.ts';
import { type Image, imageSpec } from './image-name.ts';

interface Mapping {
  readonly device: string;
  readonly spec: string;
  /** The address of the mapping's Ceph client. */
  readonly address: string;
  readonly is_shared: boolean;
}

const sysfs = '/sys/bus/rbd/devices';

async function mappings(): Promise<readonly Mapping[]> {
  const found: Mapping[] = [];
  // The directory does not exist without the module, and a device can disappear while it is read.
  for (const id of await readdir(sysfs).catch(() => [])) {
    const read = async (file: string) =>
      (await readFile(`${sysfs}/${id}/${file}`, 'utf8').catch(() => '')).trim();
    const [pool = '', namespace = '', name = '', address = '', options = ''] = await Promise.all(
      ['pool', 'pool_ns', 'name', 'client_addr', 'config_info'].map(read),
    );
    const spec = imageSpec({ pool, namespace, name, user: '' });
    found.push({ device: `/dev/rbd${id}`, spec, address, is_shared: !/[ ,]noshare[ ,]/.test(options) });
  }
  return found;
}

export async function mappingOf(image: Image): Promise<Mapping | undefined> {
  return (await mappings()).find(({ spec, is_shared }) => spec === imageSpec(image) && !is_shared);
}

/** Resolves to the path of the device. */
export async function mapImage(image: Image): Promise<string> {
  const known = await mappingOf(image);
  if (known !== undefined) return known.device;
  // Skein opens the device by the kernel's name, so it need not wait for udev.
  await runCeph('rbd', image, ['map', '--options', 'noshare,noudev', imageSpec(image)]).catch(
    (error: DriverError) => {
      if (!/failed to load rbd kernel module/.test(error.message)) throw error;
      const text = `cannot map ${imageSpec(image)}: the kernel of this node has no rbd module`;
      throw new DriverError('unsupported', text, 'use the disk parameter access=userspace');
    },
  );
  const made = await mappingOf(image);
  if (made === undefined)
    throw new DriverError('failed', `${imageSpec(image)} was mapped, but has no device`);
  return made.device;
}

/** Resolves to false if a process has the device open; it stays mapped then. */
export async function unmapImage(image: Image): Promise<boolean> {
  const mapping = await mappingOf(image);
  if (mapping === undefined) return true;
  await deactivateGuestVolumes(mapping.device);
  await runCeph('rbd', image, ['unmap', '--options', 'noudev', mapping.device], {
    tolerate: /\(16\) Device or resource busy/,
  });
  return (await mappingOf(image)) === undefined;
}

/**
 * Returns whether the Ceph client with this address runs on this host and serves only one image, so that
 * blocklisting it would affect no other image.
 */
export async function isOwnClient(address: string): Promise<boolean> {
  const ip = address.replace(/^(v[12]:)?\[?(.*?)\]?:\d+\/\d+$/, '$2');
  const is_local = Object.values(networkInterfaces()).some((list) =>
    list?.some((each) => each.address === ip),
  );
  return is_local && !(await mappings()).some((each) => each.is_shared && address.endsWith(each.address));
}

/** Whether the device maps a disk of the template `rbd`. A storage provider's images have other names. */
export function isOwnMapping(device: string): boolean {
  const [, id] = /^\/dev\/rbd(\d+)$/.exec(device) ?? [];
  try {
    return id !== undefined && /\.rbd\.disk\d+$/m.test(readFileSync(`${sysfs}/${id}/name`, 'utf8'));
  } catch {
    // The device has been unmapped.
    return false;
  }
}
