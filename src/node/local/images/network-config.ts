/**
 * Writes a guest's network settings in the formats of cloud-init's `network-config`. This file does no I/O.
 */

import { isIPv6 } from 'node:net';
import { nicName, ordinalIn } from '../../../config/instances/machine/record.ts';
import {
  type GuestAddress,
  type GuestInterface,
  on_link,
  type Resolver,
} from '../../../ops/opcodes/image/guest-network.ts';

/**
 * The base route metric for additional NICs. It is higher than the default of any DHCP client, so that such a
 * NIC does not take over the default route.
 */
const fallback_metric = 2000;

const searchList = ({ domain }: Resolver): readonly string[] | undefined => (domain ? [domain] : undefined);

const withPrefix = ({ ip, prefix_length }: GuestAddress): string => `${ip}/${prefix_length}`;

/**
 * Returns the DNS settings of a subnet in version 1 of the format. The instance's own name servers (`dns`)
 * replace those of its network (`resolver`).
 */
export function subnetDns(dns: readonly string[], resolver: Resolver | undefined): object {
  if (dns.length > 0) return { dns_nameservers: dns };
  return resolver ? { dns_nameservers: resolver.servers, dns_search: searchList(resolver) } : {};
}

function version1(interfaces: readonly GuestInterface[], dns: readonly string[]): object {
  const config = interfaces.map(({ ordinal, mac, mtu, addresses, resolver }) => ({
    type: 'physical',
    name: nicName(ordinal),
    mac_address: mac,
    mtu,
    subnets: addresses.map((address) => ({
      type: isIPv6(address.ip) ? 'static6' : 'static',
      address: withPrefix(address),
      gateway: address.gateway,
      ...(address.routes.length > 0 && {
        routes: address.routes.map(({ to, via }) => ({ network: to, gateway: via })),
      }),
      ...subnetDns(dns, resolver),
    })),
  }));
  return { version: 1, config };
}

function dhcpSettings(index: number, dns: readonly string[]): object {
  const overrides = {
    ...(dns.length > 0 && { 'use-dns': false }),
    ...(index > 0 && { 'route-metric': fallback_metric + index }),
  };
  return {
    dhcp4: true,
    // The default identifier is derived from /etc/machine-id, which a clone shares with its source.
    'dhcp-identifier': 'mac',
    ...(Object.keys(overrides).length > 0 && { 'dhcp4-overrides': overrides }),
  };
}

function staticSettings(addresses: readonly GuestAddress[]): object {
  const gateways = addresses.flatMap(({ gateway }) => gateway ?? []);
  const routes = addresses.flatMap((address) => address.routes);
  return {
    addresses: addresses.map(withPrefix),
    // `gateway4` and `gateway6` are used instead of a default route in `routes`. With ifupdown, cloud-init
    // turns such a route into a call of a program that many images lack.
    gateway4: gateways.find((gateway) => !isIPv6(gateway)),
    gateway6: gateways.find((gateway) => isIPv6(gateway)),
    ...(routes.length > 0 && {
      routes: routes.map((route) => ({ ...route, ...(route.via === on_link && { scope: 'link' }) })),
    }),
  };
}

function version2(interfaces: readonly GuestInterface[], dns: readonly string[]): object {
  const ethernets = interfaces.map(({ ordinal, mac, mtu, dhcp, addresses, resolver }, index) => [
    nicName(ordinal),
    {
      match: { macaddress: mac },
      'set-name': nicName(ordinal),
      mtu,
      ...(dhcp && dhcpSettings(index, dns)),
      ...(addresses.length > 0 && staticSettings(addresses)),
      ...(resolver &&
        addresses.length > 0 && {
          nameservers: { addresses: resolver.servers, search: searchList(resolver) },
        }),
      ...(dns.length > 0 && (dhcp || addresses.length > 0) && { nameservers: { addresses: dns } }),
    },
  ]);
  return { version: 2, ethernets: Object.fromEntries(ethernets) };
}

/**
 * Uses format version 1 unless a NIC uses DHCP. More programs can read version 1, but only version 2 can set
 * a DHCP client's identifier and name servers.
 */
export function networkConfigText(interfaces: readonly GuestInterface[], dns: readonly string[]): string {
  const write = interfaces.some(({ dhcp }) => dhcp) ? version2 : version1;
  return JSON.stringify(write(interfaces, dns));
}

/** Returns whether a file in either version of the format names any name server. */
export const hasNameServers = (text: string): boolean => /"(dns_)?nameservers":/.test(text);

interface NetworkConfig {
  readonly config?: readonly { readonly name: string; readonly mac_address: string }[];
  readonly ethernets?: Readonly<Record<string, { readonly match: { readonly macaddress: string } }>>;
}

/** Returns the ordinal of each NIC, by its MAC address, in a file that any release has written. */
export function ordinalsIn(text: string): ReadonlyMap<string, number> {
  const { config = [], ethernets = {} }: NetworkConfig = JSON.parse(text);
  return new Map([
    ...config.map(({ name, mac_address }) => [mac_address, ordinalIn(name)] as const),
    ...Object.entries(ethernets).map(([name, { match }]) => [match.macaddress, ordinalIn(name)] as const),
  ]);
}
