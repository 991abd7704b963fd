/**
 * Converts between the `device` blocks of an instance and its PCI and USB devices. A block stands for all
 * devices of one pool, because such devices have no names. This module does no I/O.
 */

import { isDeepStrictEqual } from 'node:util';
import { blockNamed, type Values } from '../../model/attributes.ts';
import { devicesMissingFrom } from '../device-pool.ts';
import type { Instance, PassedDevice, PoolUse } from './attributes.ts';

/**
 * @param state If it is given, pools without a block there are left out. Terraform would otherwise plan to
 * remove a device that was added by hand, and another instance could then get it with its data.
 */
export function deviceBlocks(devices: readonly PassedDevice[], state?: Values): readonly PoolUse[] {
  return [...Map.groupBy(devices, ({ pool }) => pool)]
    .filter(([name]) => !state || blockNamed(state['device'], name))
    .map(([name, own]) => ({
      name,
      count: own.length,
      addresses: own.flatMap(({ address }) => address ?? []),
    }));
}

function addressesOf({ name, count, addresses }: PoolUse): readonly string[] {
  if (count === 0) throw new Error(`the count of device ${name} is 0; to have none, remove its block`);
  if (addresses?.length && addresses.length !== count)
    throw new Error(`device ${name} has count = ${count}, so it needs that many addresses, or none`);
  return addresses ?? [];
}

/** Returns the requests for the devices that the block has in addition to `kept`. */
export function deviceRequests(block: PoolUse, kept: readonly PassedDevice[] = []): readonly Values[] {
  const [pool, addresses] = [block.name, addressesOf(block)];
  if (addresses.length === 0)
    return block.count > kept.length ? [{ pool, count: block.count - kept.length }] : [];
  const present = kept.flatMap(({ address }) => address ?? []);
  return devicesMissingFrom(present, addresses).map((address) => ({ pool, address }));
}

function keptFor(block: PoolUse, own: readonly PassedDevice[]): readonly PassedDevice[] {
  const addresses = addressesOf(block);
  if (addresses.length === 0) return own.slice(0, block.count);
  return own.filter(({ address }) => address && devicesMissingFrom(addresses, [address]).length === 0);
}

export function deviceChanges(present: Instance, wanted: Instance): readonly unknown[] {
  const devices = present.devices ?? [];
  const ofPool = (name: string) => devices.filter(({ pool }) => pool === name);
  const gone = present.device.flatMap(({ name }) => (blockNamed(wanted.device, name) ? [] : ofPool(name)));
  const added: Values[] = [];
  for (const block of wanted.device) {
    if (isDeepStrictEqual(block, blockNamed(present.device, block.name))) continue;
    const kept = keptFor(block, ofPool(block.name));
    gone.push(...ofPool(block.name).filter((device) => !kept.includes(device)));
    added.push(...deviceRequests(block, kept));
  }
  // The last device is removed first, so that the indexes of the others stay valid.
  const removals = devices.flatMap((device, at) => (gone.includes(device) ? [['remove', at, {}]] : []));
  return [...removals.reverse(), ...added.map((request) => ['add', -1, request])];
}
