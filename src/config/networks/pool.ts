/**
 * Computes which addresses of a network can be assigned to an instance. Everything is derived from the
 * network and the NICs in it, and no separate pool is stored. The functions have no side effects.
 */

import type { Instance, Network, Nic } from '../model.ts';
import { shown } from '../store/refused.ts';
import {
  address_wishes,
  addressText,
  contains,
  countOf,
  isIPv4Value,
  parseRange,
  prefixRange,
  type Range,
  rangeText,
  united,
  without,
} from './addresses.ts';

export type AddressWish = (typeof address_wishes)[number];

export function isWish(address: string): address is AddressWish {
  return address_wishes.some((placeholder) => placeholder === address);
}

type Prefixes = Pick<Network, 'network' | 'network6'>;
type Pool = Prefixes & Pick<Network, 'gateway' | 'gateway6' | 'reserved'>;

export function prefixesOf({ network, network6 }: Prefixes): readonly Range[] {
  return [network, network6].flatMap((text) => (text === null ? [] : (prefixRange(text) ?? [])));
}

/** Whether an address, or all of a range, is in one of the network's prefixes. */
export function isInNetwork(network: Prefixes, range: Range): boolean {
  return prefixesOf(network).some((prefix) => contains(prefix, range));
}

/**
 * Returns the addresses of a prefix that no host may have. For IPv4 these are the network and broadcast
 * addresses, and for IPv6 the subnet-router anycast address (RFC 4291, section 2.6.1). A point-to-point
 * prefix has none.
 */
function ownAddresses(prefix: Range): readonly Range[] {
  const { first, last } = prefix;
  if (last - first < 2n) return [];
  const lowest = { first, last: first };
  return isIPv4Value(first) ? [lowest, { first: last, last }] : [lowest];
}

/**
 * Whether the IPv6 gateway is a link-local address, which lies outside the network's prefix. Routers usually
 * announce themselves with such an address.
 */
export function hasLinkLocalGateway({ network6, gateway6 }: Pick<Network, 'network6' | 'gateway6'>): boolean {
  const at = network6 === null || gateway6 === null ? null : parseRange(gateway6);
  return at !== null && contains(prefixRange('fe80::/10'), at) && !contains(prefixRange(network6!), at);
}

/**
 * Returns the sorted ranges that are never assigned automatically: the explicitly reserved addresses, the
 * gateways, and the special addresses of each prefix.
 */
export function reservedRanges(network: Pool): readonly Range[] {
  const texts = [
    ...network.reserved,
    network.gateway,
    hasLinkLocalGateway(network) ? null : network.gateway6,
  ];
  return united([
    ...texts.flatMap((text) => (text === null ? [] : (parseRange(text) ?? []))),
    ...prefixesOf(network).flatMap(ownAddresses),
  ]);
}

/** All addresses of a NIC. */
export function addressesOf(nic: Pick<Nic, 'ip' | 'more_ips'>): readonly string[] {
  return [...(nic.ip === null ? [] : [nic.ip]), ...(nic.more_ips ?? [])];
}

/**
 * Returns the NICs whose addresses an instance holds: its configured NICs, and the removed or changed ones
 * that its guest still uses until its next start.
 */
export function heldNics({ nics, retired }: Pick<Instance, 'nics' | 'retired'>): readonly Nic[] {
  return retired === undefined ? nics : [...nics, ...retired.nics];
}

/** The NIC with these addresses in place of its own. */
export function withAddresses(nic: Nic, addresses: readonly string[]): Nic {
  const { more_ips: _before, ...rest } = nic;
  const at = addresses.findIndex((address) => !address.includes(':'));
  const ip = addresses[Math.max(at, 0)] ?? null;
  const more_ips = addresses.filter((address) => address !== ip);
  return { ...rest, ip, ...(more_ips.length === 0 ? {} : { more_ips }) };
}

/** Maps each address that is in use in the network to the name of the instance that has it. */
export function addressesInUse(
  instances: Iterable<Pick<Instance, 'name' | 'nics' | 'retired'>>,
  network_uuid: string,
): Map<string, string> {
  const used = new Map<string, string>();
  for (const instance of instances) {
    for (const nic of heldNics(instance)) {
      if (nic.network !== network_uuid) continue;
      for (const address of addressesOf(nic)) used.set(address, instance.name);
    }
  }
  return used;
}

/**
 * Returns the free addresses as sorted ranges: those of IPv4 if `four` is true, and otherwise those of IPv6.
 */
function freeRanges(network: Pool, used: ReadonlyMap<string, unknown>, four: boolean): readonly Range[] {
  const taken = [...used.keys()].flatMap((text) => parseRange(text) ?? []);
  const prefix = prefixesOf(network).filter(({ first }) => isIPv4Value(first) === four);
  return without(prefix, [...reservedRanges(network), ...taken]);
}

/** Returns the lowest free address of the requested family, or null if there is none. */
export function nextFree(
  network: Pool,
  isUsed: (address: string) => boolean,
  placeholder: AddressWish,
): string | null {
  const four = placeholder === 'pool' ? network.network !== null : placeholder === 'pool4';
  for (const { first, last } of freeRanges(network, new Map(), four))
    for (let at = first; at <= last; at++) if (!isUsed(addressText(at))) return addressText(at);
  return null;
}

/**
 * Counts the network's free IPv4 addresses, and those that are reserved or in use. Returns null if the
 * network has no IPv4 prefix.
 */
export function poolCounts(
  network: Pool,
  used: ReadonlyMap<string, unknown>,
): { readonly free: number; readonly reserved: number } | null {
  const prefix = network.network === null ? null : prefixRange(network.network);
  if (prefix === null) return null;
  const free = countOf(freeRanges(network, used, true));
  return { free: Number(free), reserved: Number(countOf([prefix]) - free) };
}

/**
 * Checks the network's prefixes, gateways and reserved addresses. Returns an error message, or null if they
 * are valid.
 */
export const checkNetwork = (network: Pool): string | null =>
  wrongPrefixOrGateway(network)?.text ?? checkRanges(network, network.reserved);

export function wrongPrefixOrGateway(
  network: Pool,
): { readonly parameter: string; readonly text: string } | null {
  if (network.network === null && network.network6 === null)
    return {
      parameter: 'network',
      text: 'the network has neither an IPv4 nor an IPv6 prefix: expected at least one of network and network6',
    };
  for (const [key, example, four] of [
    ['network', '10.0.0.0/24', true],
    ['network6', '2001:db8::/64', false],
  ] as const) {
    const text = network[key];
    const range = text === null ? null : prefixRange(text);
    if (text !== null && (range === null || !isFamily(range, four)))
      return {
        parameter: key,
        text: `${key} is ${shown(text)}: expected an ${four ? 'IPv4' : 'IPv6'} prefix such as ${example}, with all host bits zero`,
      };
    const gateway_key = four ? 'gateway' : 'gateway6';
    const gateway = network[gateway_key];
    const at = gateway === null ? null : parseRange(gateway);
    if (!four && hasLinkLocalGateway(network)) continue;
    if (gateway !== null && (at === null || !contains(range, at)))
      return {
        parameter: gateway_key,
        text: `${gateway_key} is ${shown(gateway)}: expected an address in ${text ?? `${key}, which is not set`}`,
      };
  }
  return null;
}

/**
 * Whether a range belongs to the given family. IPv4 addresses are mapped into the IPv6 numbers, so an IPv6
 * prefix must not overlap them.
 */
function isFamily({ first, last }: Range, four: boolean): boolean {
  const ipv4 = prefixRange('0.0.0.0/0')!;
  return four ? isIPv4Value(first) : last < ipv4.first || first > ipv4.last;
}

/**
 * Returns an error message if one of the texts is not an address or a range within the network, and otherwise
 * null.
 */
export function checkRanges(network: Prefixes, texts: readonly string[]): string | null {
  for (const text of texts) {
    const range = parseRange(text);
    if (range === null)
      return `invalid address range ${shown(text)}: expected a form like 10.0.0.5, 10.0.0.5-10.0.0.9 or 10.0.0.8/29`;
    if (!isInNetwork(network, range)) {
      const prefixes = [network.network, network.network6].filter((prefix) => prefix !== null);
      return `${text} is not in the network: expected addresses of ${prefixes.join(' or ')}`;
    }
  }
  return null;
}

/** Returns the reserved ranges in canonical form, after removing `release` and then adding `reserve`. */
export function changedReserved(
  before: readonly string[],
  reserve: readonly string[],
  release: readonly string[],
): readonly string[] {
  const read = (texts: readonly string[]): readonly Range[] =>
    texts.flatMap((text) => parseRange(text) ?? []);
  return united([...without(read(before), read(release)), ...read(reserve)]).map(rangeText);
}
