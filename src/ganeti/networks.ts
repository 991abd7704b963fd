/**
 * Converts Ganeti's networks for an import. Ganeti keeps two bits for each address: "assigned to an instance"
 * and "reserved externally". Skein derives the first from the NICs of its instances. The import therefore
 * reserves both kinds of address at first, and releases the assigned ones once their instances have been
 * imported.
 */

import type { Instance, Network } from '../config/model.ts';
import {
  countOf,
  parseRange,
  prefixRange,
  type Range,
  rangeText,
  without,
} from '../config/networks/addresses.ts';
import { addressesInUse, reservedRanges } from '../config/networks/pool.ts';
import type { GanetiNetwork } from './document.ts';

export type NewNetwork = Omit<Network, 'serial_no' | 'ctime' | 'mtime'>;

/** The addresses whose bit is set. */
function marked(prefix: Range, bits: string): readonly Range[] {
  return [...bits.matchAll(/1+/g)].map(({ index, 0: run }) => ({
    first: prefix.first + BigInt(index),
    last: prefix.first + BigInt(index + run.length - 1),
  }));
}

/** Returns the network as Skein records it, or a message that says why it cannot be imported. */
export function takeNetwork(given: GanetiNetwork): NewNetwork | string {
  const { gateway, network6, gateway6, mac_prefix } = given;
  const text = given.network ?? null;
  const prefix = text === null ? null : prefixRange(text);
  if (text !== null && prefix === null)
    return `its prefix is ${JSON.stringify(text)}: expected a prefix like 10.0.0.0/24`;
  const own = {
    uuid: given.uuid,
    // The remote API uses the name in URL paths, so unsafe characters are replaced.
    name: given.name.replaceAll(/[^\w.-]/g, '-'),
    tags: given.tags,
    network: text,
    gateway: gateway ?? null,
    network6: network6 ?? null,
    gateway6: gateway6 ?? null,
    mac_prefix: mac_prefix ?? null,
    reserved: [],
  };
  if (prefix === null) return own;
  const size = countOf([prefix]);
  const bits = [given.reservations ?? '', given.ext_reservations ?? ''];
  const odd = bits.find((each) => each.length !== 0 && BigInt(each.length) !== size);
  if (odd !== undefined)
    return `its reservations have ${odd.length} characters: expected ${size}, one for each address of ${text}`;
  const reserved = without(
    bits.flatMap((each) => marked(prefix, each)),
    reservedRanges(own),
  );
  return { ...own, reserved: reserved.map(rangeText) };
}

/**
 * Returns the reservations that can be released. These addresses were reserved only because Ganeti's
 * instances had them, and instances of this cluster use them now.
 */
export function addressesBack(
  given: GanetiNetwork,
  network: Network,
  instances: Iterable<Pick<Instance, 'name' | 'nics'>>,
): readonly string[] {
  const prefix = given.network == null ? null : prefixRange(given.network);
  if (prefix === null) return [];
  const reserved = network.reserved.flatMap((text) => parseRange(text) ?? []);
  const others = marked(prefix, given.ext_reservations ?? '');
  const used = [...addressesInUse(instances, network.uuid).keys()].flatMap((text) => parseRange(text) ?? []);
  const free = without(used, others);
  // This computes the intersection of `free` and `reserved`.
  return without(free, without(free, reserved)).map(rangeText);
}
