/**
 * Normalizes and checks the service fields of a network, such as DHCP, NAT and security groups, and fills in
 * their defaults.
 */

import { needSecurityGroups } from '../firewall/check-filters.ts';
import type { Network, NodeGroup, Params } from '../model.ts';
import { checkShape } from '../store/check-shape.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { addressText, canonical, prefixRange } from './addresses.ts';
import { checkForwards } from './forwards.ts';
import { default_overlay_mtu, overlay_mode, service_fields } from './network-schemas.ts';
import { prefixesOf } from './pool.ts';

const max_vni = 0xff_ffff;
/** An IPv6 header is this much longer than an IPv4 header. */
const ipv6_extra_bytes = 20;
/**
 * Loopback, link-local and multicast addresses cannot be routed, and the hosts' services use some of them.
 */
const special_prefixes = [
  '0.0.0.0/8',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '224.0.0.0/3',
  '::/127',
  'fe80::/10',
  'ff00::/8',
];

const isServiceField = (key: string): boolean => Object.hasOwn(service_fields, key);

/** The service fields that a network, or a change of one, has. */
export const servicesIn = (network: object): readonly string[] => Object.keys(network).filter(isServiceField);

/**
 * Returns an unused VXLAN identifier. The search starts at a hash of the network's UUID, so that two clusters
 * on one LAN are unlikely to use the same identifier.
 */
export function freeVni(draft: Draft, uuid: string): number {
  const used = new Set([...draft.values('networks')].map(({ vni }) => vni));
  let vni = 1 + [...uuid].reduce((hash, letter) => (hash * 131 + letter.charCodeAt(0)) % max_vni, 0);
  while (used.has(vni)) vni = (vni % max_vni) + 1;
  return vni;
}

export const overlayConnection = (vni: number): Params => ({
  mode: overlay_mode,
  link: String(vni),
  vlan: '',
});

/** Returns the node group with a connection to every private network. */
export function withOverlays(draft: Draft, group: NodeGroup): NodeGroup {
  const connections = [...draft.values('networks')].flatMap(({ uuid, vni }) =>
    vni === undefined ? [] : [[uuid, overlayConnection(vni)] as const],
  );
  if (connections.length === 0) return group;
  return { ...group, networks: { ...Object.fromEntries(connections), ...group.networks } };
}

function firstAddress(prefix: string | null): string | null {
  const range = prefix === null ? null : prefixRange(prefix);
  return range && addressText(range.first + 1n);
}

/**
 * Returns the network with its service fields as they are stored. A private network always has gateways and
 * an MTU.
 */
export function withStoredServices(draft: Draft, given: Network): Network {
  const spelled = {
    ...given,
    firewall: [...new Set(given.firewall)].sort(),
    dns_servers: [...new Set(given.dns_servers?.map(canonical))],
    forwards: given.forwards?.toSorted((a, b) => a.port - b.port || (a.protocol < b.protocol ? -1 : 1)),
  };
  const isSet = (value: unknown): boolean => (Array.isArray(value) ? value.length > 0 : Boolean(value));
  const fields = Object.entries(spelled).filter(([key, value]) => !isServiceField(key) || isSet(value));
  const network = Object.fromEntries(fields) as unknown as Network;
  if (network.vni === undefined) return network;
  const over_ipv6 = [...draft.values('nodes')].some((node) =>
    `${node.primary_ip}${node.secondary_ip}`.includes(':'),
  );
  return {
    ...network,
    gateway: network.gateway ?? firstAddress(network.network),
    gateway6: network.gateway6 ?? firstAddress(network.network6),
    mtu: network.mtu ?? default_overlay_mtu - (over_ipv6 ? ipv6_extra_bytes : 0),
  };
}

export function checkServices(draft: Draft, network: Network): void {
  needSecurityGroups(draft, network.firewall ?? []);
  if ((network.nat || network.forwards) && (network.vni === undefined || network.network === null))
    refuse('invalid', 'NAT and port forwards need a private network (--overlay) with an IPv4 subnet');
  if (network.vni === undefined) return;
  for (const { uuid, name, vni } of draft.values('networks'))
    if (vni === network.vni && uuid !== network.uuid)
      refuse('exists', `network ${name} already has the VXLAN identifier ${vni}`);
  for (const text of special_prefixes) {
    const special = prefixRange(text)!;
    if (prefixesOf(network).some(({ first, last }) => first <= special.last && special.first <= last))
      refuse(
        'invalid',
        `a private network cannot overlap ${text}; use a subnet such as 10.10.0.0/24 or fd00:10::/64`,
      );
  }
  checkShape(service_fields.forwards, network.forwards ?? [], 'forwards');
  checkForwards(draft, network);
}
