/**
 * Ganeti keeps two bits for each address of a network: given to an instance, and nobody's to give. Here the
 * first is told by the instances alone. All of both are reserved until the instances are here; then those go
 * that they have.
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

/** @returns why not, in words */
export function takeNetwork(given: GanetiNetwork): NewNetwork | string {
  const { gateway, network6, gateway6, mac_prefix } = given;
  const text = given.network ?? null;
  const prefix = text === null ? null : prefixRange(text);
  if (text !== null && prefix === null)
    return `its prefix is ${JSON.stringify(text)}: expected a prefix like 10.0.0.0/24`;
  const own = {
    uuid: given.uuid,
    // The remote API has it in its paths.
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

/** What is reserved only since instances of Ganeti's had it, and have it here now. */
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
  // What of them is reserved: all but what is not.
  return without(free, without(free, reserved)).map(rangeText);
}
