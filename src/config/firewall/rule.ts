/** Reads and writes the rules of security groups, such as `in tcp 80,443 from 10.0.0.0/8,group:admin`. */

import { canonical, parseRange, rangeText } from '../networks/addresses.ts';
import { shown } from '../store/refused.ts';
import { icmp4, icmp6, isIcmp, parseIcmpType } from './icmp-types.ts';
import { meansAll, protocol_aliases, service_ports, splitService } from './spellings.ts';

/** Seen from the guest: `in` is a connection that someone else opens. */
export type Direction = 'in' | 'out';
export type PortRange = readonly [first: number, last: number];

export interface Rule {
  readonly direction: Direction;
  /** `any`, a name of {@link protocol_numbers}, or a number. */
  readonly protocol: string;
  /** Destination ports. An empty list means all ports. */
  readonly ports: readonly PortRange[];
  /** Names or numbers of ICMP types. If absent, all types match. Feature level 5. */
  readonly icmp_types?: readonly string[];
  /** Addresses, ranges and prefixes of the peer. If this list and `groups` are empty, every peer matches. */
  readonly addresses: readonly string[];
  readonly groups: readonly string[];
}

export const rule_grammar = 'in PROTOCOL [PORTS] [from PEERS], or out PROTOCOL [PORTS] [to PEERS]';

const protocol_numbers: ReadonlyMap<string, readonly number[]> = new Map([
  ['tcp', [6]],
  ['udp', [17]],
  ['icmp', [1, 58]],
  ['gre', [47]],
  ['esp', [50]],
  ['vrrp', [112]],
  ['sctp', [132]],
]);
const peer_words = { in: 'from', out: 'to' } as const;
const group_prefix = 'group:';

/**
 * Returns why this cannot name a security group, or null if it can. `none` and `default` are reserved as
 * special values of the NIC parameter `firewall`.
 */
export function checkGroupName(name: string): string | null {
  if (/^[a-z0-9][\w.-]{0,62}$/i.test(name) && !/^(none|default)$/i.test(name)) return null;
  return `${shown(name)} cannot name a security group: expected up to 63 letters, digits, ".", "_" or "-", and neither "none" nor "default"`;
}

/** The IP protocol numbers that a protocol stands for. An empty list means all. */
export function protocolNumbers(protocol: string): readonly number[] {
  return protocol === 'any' ? [] : (protocol_numbers.get(protocol) ?? [Number(protocol)]);
}

export const hasPorts = (protocol: string): boolean => protocol === 'tcp' || protocol === 'udp';

/** Returns the protocol's stored spelling. @throws RangeError */
export function parseProtocol(typed: string): string {
  const word = protocol_aliases.get(typed.toLowerCase()) ?? typed.toLowerCase();
  if (word === 'any' || protocol_numbers.has(word)) return word;
  if (!/^\d{1,3}$/.test(word) || Number(word) > 255)
    throw new RangeError(
      `${shown(typed)} is not a protocol: expected any, ${[...protocol_numbers.keys()].join(', ')}, icmpv4, icmpv6 or a number up to 255`,
    );
  const number = String(Number(word));
  return [...protocol_numbers].find(([, numbers]) => numbers.join() === number)?.[0] ?? number;
}

/** The usual name of an IP protocol, or its number. */
export function protocolName(number: number): string {
  if (isIcmp(number)) return number === icmp6 ? 'icmpv6' : 'icmp';
  return parseProtocol(String(number));
}

function parsePorts(list: string): readonly PortRange[] {
  const ranges = list.split(',').map((text): PortRange => {
    const named = service_ports.get(text.toLowerCase());
    if (named !== undefined) return [named, named];
    const [, first, last = first] = /^(\d{1,5})(?:(?:-|:|\.\.)(\d{1,5}))?$/.exec(text) ?? [];
    if (Number(first) >= 1 && Number(first) <= Number(last) && Number(last) <= 65_535)
      return [Number(first), Number(last)];
    throw new RangeError(
      `${shown(text)} is not a port: expected 1 to 65535, a range such as 8000-8080, or a common name such as ssh`,
    );
  });
  const merged: PortRange[] = [];
  for (const [first, last] of ranges.sort(([a], [b]) => a - b)) {
    const before = merged.at(-1);
    if (before === undefined || first > before[1]) merged.push([first, last]);
    else merged[merged.length - 1] = [before[0], Math.max(before[1], last)];
  }
  return merged;
}

/** Returns the stored spelling of an address, a range or a prefix, or null if the text is none of them. */
export function parseAddresses(text: string): string | null {
  const range = parseRange(text);
  // An IPv4 address in IPv6 notation would leave it unclear which family is meant.
  if (range === null || text.includes(':') !== rangeText(range).includes(':')) return null;
  return text.includes('/') ? canonical(text) : rangeText(range);
}

function parsePeers(list: string): Pick<Rule, 'addresses' | 'groups'> {
  const [addresses, groups] = [new Set<string>(), new Set<string>()];
  for (const peer of meansAll(list) ? [] : list.split(',')) {
    if (peer.startsWith(group_prefix)) {
      const name = peer.slice(group_prefix.length);
      const problem = checkGroupName(name);
      if (problem !== null) throw new RangeError(problem);
      groups.add(name);
      continue;
    }
    const spelled = parseAddresses(peer);
    if (spelled === null)
      throw new RangeError(
        `${shown(peer)} is not a peer: expected an address, a prefix without host bits such as 10.0.0.0/8, or group:NAME`,
      );
    addresses.add(spelled);
  }
  return { addresses: [...addresses].sort(), groups: [...groups].sort() };
}

/** Reads a protocol with its list of ports or ICMP types. @throws RangeError */
export function parseService(
  typed: string,
  list: string = 'any',
): Pick<Rule, 'protocol' | 'ports' | 'icmp_types'> {
  const protocol = parseProtocol(typed);
  if (meansAll(list)) return { protocol, ports: [] };
  if (hasPorts(protocol)) return { protocol, ports: /^0[-:]65535$/.test(list) ? [] : parsePorts(list) };
  if (!protocolNumbers(protocol).some(isIcmp))
    throw new RangeError('only tcp and udp rules can have ports, and only icmp rules can have types');
  const words = list.split(',');
  // The same number means different types in ICMPv4 and ICMPv6. As in other firewalls, a number after `icmp`
  // is taken as an ICMPv4 type.
  if (protocol === 'icmp' && words.some((word) => /^\d+$/.test(word))) {
    if (words.every((word) => Number(word) < 128)) return parseService('icmpv4', list);
    throw new RangeError(`${shown(list)} is ambiguous after icmp: use only names, or write icmpv4 or icmpv6`);
  }
  const types = words.map((word) => parseIcmpType(protocolNumbers(protocol), word));
  return { protocol, ports: [], icmp_types: [...new Set(types)].sort() };
}

/** @throws RangeError with a message for the user, which does not repeat the rule */
export function parseRule(text: string): Rule {
  const [first = '', second, ...others] = text
    .trim()
    .split(/\s+/)
    .join(' ')
    .replace(/ ?, ?/g, ',')
    .split(' ');
  const direction = first.toLowerCase();
  if ((direction !== 'in' && direction !== 'out') || second === undefined)
    throw new RangeError(`expected ${rule_grammar}`);
  const [protocol = '', ...rest] = [...splitService(second), ...others];
  const isList = (word: string = ''): boolean => !/^(from|to|)$/i.test(word);
  if (/^(d?ports?|type)$/i.test(rest[0] ?? '') && isList(rest[1])) rest.shift();
  const service = parseService(protocol, isList(rest[0]) ? rest.shift() : undefined);
  if (rest.length > 0 && (rest.length !== 2 || rest[0]!.toLowerCase() !== peer_words[direction]))
    throw new RangeError(`expected ${rule_grammar}`);
  return { direction, ...service, ...parsePeers(rest[1] ?? 'any') };
}

export const portsText = ([first, last]: PortRange): string =>
  first === last ? `${first}` : `${first}-${last}`;

/** The spelling in which a rule is stored and shown. */
export function ruleText({ direction, protocol, ports, icmp_types, addresses, groups }: Rule): string {
  const peers = [...addresses, ...groups.map((name) => group_prefix + name)].join();
  // A rule without ICMP types spells ICMPv4 and ICMPv6 as the protocol numbers 1 and 58, because earlier
  // releases store them that way.
  const name = (icmp_types && { [icmp4]: 'icmpv4', [icmp6]: 'icmpv6' }[protocol]) ?? protocol;
  const words = [
    direction,
    name,
    (icmp_types ?? ports.map(portsText)).join(),
    peers && peer_words[direction],
    peers,
  ];
  return words.filter((word) => word !== '').join(' ');
}
