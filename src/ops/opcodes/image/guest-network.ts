/**
 * Decides how a guest configures each of its NICs. The cloud-init volume and the warnings of jobs both follow
 * from it. Pure.
 */

import { isIPv6 } from 'node:net';
import type { Network } from '../../../config/model.ts';
import { addressValue, contains, prefixRange } from '../../../config/networks/addresses.ts';
import { type Attachment, withheldFrom } from '../../../config/networks/way-out.ts';
import { communication_link, type NicSpec } from '../../../drivers/network/types.ts';

/** The name servers of a network. Only Skein's own DNS service has a domain. */
export interface Resolver {
  readonly servers: readonly string[];
  readonly domain?: string;
}

export type GuestNic = Pick<NicSpec, 'mac' | 'ip' | 'more_ips' | 'mode' | 'link' | 'network' | 'place'> & {
  readonly mtu?: number | undefined;
  /** The NIC's network as it is stored in the configuration, with all its settings. */
  readonly stored_network?: Network;
  readonly resolver?: Resolver;
};

export interface GuestAddress {
  readonly ip: string;
  readonly prefix_length: number;
  /** Set on at most one address of each IP version, because a guest has one default route for each. */
  readonly gateway?: string;
  readonly routes: readonly { readonly to: string; readonly via: string }[];
}

export interface GuestInterface {
  /** The number in the NIC's name. */
  readonly ordinal: number;
  readonly mac: string;
  readonly mtu: number | undefined;
  readonly dhcp: boolean;
  readonly resolver?: Resolver;
  readonly addresses: readonly GuestAddress[];
}

/** The `via` of a route that needs no gateway. */
export const on_link = '0.0.0.0';

/**
 * The gateways for routed NICs. The host answers for the IPv4 address by proxy ARP, and has the IPv6 address
 * on the NIC's tap device.
 */
const host_gateway = '169.254.1.1';
const host_gateway6 = 'fe80::1';

function isInside(prefix: string, ip: string): boolean {
  const value = addressValue(ip);
  return value !== null && contains(prefixRange(prefix), { first: value, last: value });
}

/** Null if the guest cannot use the address. The gateway is only a candidate for the default route. */
function addressFor(
  { mode, link, network }: GuestNic,
  ip: string,
  has_gateway: boolean,
): GuestAddress | null {
  if (mode === 'user') return null;
  const is_v6 = isIPv6(ip);
  const [prefix, gateway] = is_v6
    ? [network?.network6, network?.gateway6]
    : [network?.network, network?.gateway];
  const length = prefix && isInside(prefix, ip) ? Number(prefix.split('/')[1]) : null;
  if (mode !== 'routed' || link === communication_link) {
    if (length === null) return null;
    return { ip, prefix_length: length, routes: [], ...(gateway && mode !== 'routed' && { gateway }) };
  }
  // The host does not proxy IPv6 neighbor discovery, so even the guest's own subnet must be routed through
  // the gateway.
  if (is_v6)
    return {
      ip,
      prefix_length: 128,
      gateway: host_gateway6,
      routes: prefix ? [{ to: prefix, via: host_gateway6 }] : [],
    };
  if (length !== null && (gateway || has_gateway))
    return { ip, prefix_length: length, routes: [], ...(gateway && { gateway }) };
  return { ip, prefix_length: length ?? 32, gateway: host_gateway, routes: [] };
}

const ipsOf = ({ ip, more_ips }: GuestNic): readonly string[] => [ip ?? [], more_ips ?? []].flat();

/**
 * Only the first NIC uses DHCP, because another NIC without a DHCP server would delay every boot. A NIC in
 * mode `user` may always use it, because QEMU is its server.
 */
const mayUseDhcp = ({ mode }: GuestNic, index: number): boolean => index === 0 || mode === 'user';

/**
 * Removes the gateways and name servers that private networks (tunnels between hosts) do not offer to this
 * guest, because they would lead nowhere.
 */
export function withoutDeadEnds<T extends GuestNic>(nics: readonly T[]): readonly T[] {
  // Collects the NICs through which the guest could reach other networks. A NIC that cloud-init leaves
  // unconfigured does not count. A routed NIC counts even without a gateway, because its host routes the
  // traffic.
  const configured = nics.flatMap((nic, index): Attachment | [] => {
    const addresses = ipsOf(nic).filter((ip) => addressFor(nic, ip, false) !== null);
    if (nic.link === communication_link || (addresses.length === 0 && !mayUseDhcp(nic, index))) return [];
    return { network: nic.mode === 'routed' ? undefined : nic.stored_network, addresses };
  });
  // A private network's name server is removed only if the guest has another one, because a server that
  // resolves only instance names is better than none.
  const has_other_server =
    configured.some(({ addresses }) => addresses.length === 0) ||
    nics.some(
      ({ resolver, stored_network }) => resolver && (stored_network?.vni === undefined || stored_network.nat),
    );
  return nics.map((nic) => {
    if (!nic.network) return nic;
    const { gateway, gateway6, name_server } = withheldFrom(
      { network: nic.stored_network, addresses: ipsOf(nic) },
      configured,
    );
    return {
      ...nic,
      network: { ...nic.network, ...(gateway && { gateway: null }), ...(gateway6 && { gateway6: null }) },
      ...(name_server && has_other_server && { resolver: undefined }),
    };
  });
}

/** Skein serves no DNS in a network without DHCP, so its guests ask the network's name servers directly. */
function withSiteResolver(nic: GuestNic): GuestNic {
  const { dhcp, dns_servers: servers } = nic.stored_network ?? {};
  return !dhcp && servers && nic.ip !== null ? { ...nic, resolver: { servers } } : nic;
}

/** Sorts NICs by their names, so that a NIC that is inserted takes neither DHCP nor the default route. */
export const inGuestOrder = <T extends GuestNic>(nics: readonly T[]): readonly T[] =>
  nics.toSorted((a, b) => (a.place?.ordinal ?? 0) - (b.place?.ordinal ?? 0));

/** Returns the interfaces in the order of {@link inGuestOrder}. */
export function guestNetwork(given: readonly GuestNic[]): readonly GuestInterface[] {
  const nics = withoutDeadEnds(inGuestOrder(given).map(withSiteResolver));
  const has_gateway = nics.some(({ ip, network }) => ip !== null && network?.gateway);
  const routed_versions = new Set<number>();
  let has_lease = false;

  function withRoutes({ gateway, ...address }: GuestAddress): GuestAddress {
    const version = isIPv6(address.ip) ? 6 : 4;
    if (gateway === undefined || routed_versions.has(version) || (gateway === host_gateway && has_lease))
      return address;
    routed_versions.add(version);
    return {
      ...address,
      gateway,
      routes: gateway === host_gateway ? [{ to: `${gateway}/32`, via: on_link }] : [],
    };
  }

  return nics.map((nic, index) => {
    const addresses = ipsOf(nic)
      .flatMap((ip) => addressFor(nic, ip, has_gateway) ?? [])
      .map(withRoutes);
    // For a network that is not private, Skein's name server is outside the subnet. It needs its own route,
    // because the default route may use another NIC.
    const [server] = nic.resolver?.servers ?? [];
    const first = addresses[0];
    if (first && !first.gateway && server?.startsWith('169.254.'))
      addresses[0] = { ...first, routes: [...first.routes, { to: `${server}/32`, via: on_link }] };
    const dhcp = addresses.length === 0 && mayUseDhcp(nic, index);
    has_lease ||= dhcp;
    const { mac, mtu, resolver } = nic;
    return { ordinal: nic.place?.ordinal ?? index, mac, mtu, dhcp, addresses, ...(resolver && { resolver }) };
  });
}
