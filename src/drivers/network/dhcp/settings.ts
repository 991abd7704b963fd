/**
 * The options of a network's two dnsmasq processes: the server, which answers guests, and the forwarder,
 * which queries other name servers. A change of these options needs a restart.
 */

import { DriverError } from '../../types.ts';
import { hasIpv6 } from '../ipv6.ts';
import {
  type DhcpPlan,
  lan_bridge,
  type NetworkPlan,
  service_ipv4,
  service_ipv6,
  service_mac,
} from '../services/types.ts';
import { files_mount } from './dnsmasq.ts';
import { serverAddresses, subnetOf } from './lan.ts';
import { dhcpClients, isPlainName } from './member-files.ts';
import { forwarder_port, forwarderServer } from './upstream-link.ts';

const lease_time = '1h';
const advertisement_interval_s = 60;
const router_lifetime_s = 3_600;

/**
 * Returns whether the network's DNS resolves outside names. A private network without NAT has no connection
 * to the outside, and DNS must not provide one.
 */
export const resolvesOtherNames = ({ overlay }: NetworkPlan): boolean => overlay?.nat ?? true;

function ipv4Settings(plan: NetworkPlan, mtu: number | undefined): readonly string[] {
  if (plan.network === null) return [];
  const [first, length] = plan.network.split('/');
  const mask_bits = 2 ** 32 - 2 ** (32 - Number(length));
  const mask = [24, 16, 8, 0].map((shift) => (mask_bits >>> shift) & 255).join('.');
  const server = serverAddresses(plan).ipv4;
  const router = plan.dhcp?.no_route?.includes('gateway') ? null : plan.gateway;
  const settings = [
    `dhcp-range=${first},static,${mask},${lease_time}`,
    // Without a value, no router is sent. dnsmasq's default is its own address.
    `dhcp-option=option:router${router === null ? '' : `,${router}`}`,
    `dhcp-option=option:dns-server,${server}`,
  ];
  if (mtu !== undefined) settings.push(`dhcp-option-force=option:mtu,${mtu}`);
  if (server === service_ipv4) {
    // The default route is repeated here, because a client that accepts classless static routes ignores the
    // router option.
    const default_route = plan.gateway === null ? '' : `,0.0.0.0/0,${plan.gateway}`;
    settings.push(
      `shared-network=${lan_bridge},${first}`,
      `dhcp-option=option:classless-static-route,${server}/32,0.0.0.0${default_route}`,
    );
  }
  return settings;
}

function ipv6Settings(plan: NetworkPlan, domain: string, mtu: number | undefined): readonly string[] {
  if (plan.network6 === null) return [];
  const [first = '', length] = plan.network6.split('/');
  const server = serverAddresses(plan).ipv6;
  // A routed guest reaches its neighbours only through its host.
  const mode = plan.mode === 'routed' ? 'static,off-link' : 'static';
  const range = (start: string): string =>
    `dhcp-range=${start},${mode},${Math.max(64, Number(length))},${lease_time}`;
  const is_router = plan.overlay && !plan.dhcp?.no_route?.includes('gateway6');
  const settings = [
    'enable-ra',
    // IPv6 traffic never leaves a private network, so the router is advertised with low priority and guests
    // prefer any other router.
    `ra-param=${lan_bridge},mtu:${mtu ?? 'off'},${is_router ? 'low,' : ''}${advertisement_interval_s},${is_router ? router_lifetime_s : 0}`,
    `dhcp-duid=0,${service_mac}`,
    // If some NICs must not use the name server, it is announced only by DHCPv6, because router
    // advertisements go to all guests.
    ...(plan.dhcp?.withheld
      ? ['dhcp-option=option6:dns-server', `dhcp-option=tag:known,tag:!no-dns,option6:dns-server,[${server}]`]
      : [`dhcp-option=option6:dns-server,[${server}]`]),
    `dhcp-option=option6:domain-search,${domain}`,
  ];
  // Guests learn from this prefix that they reach the name server without a router.
  if (server === service_ipv6) settings.push(`dhcp-range=${subnetOf(server)},static,64,${lease_time}`);
  if (Number(length) >= 64) return [...settings, range(first)];

  // A range of dnsmasq cannot be larger than a /64.
  const own = server === service_ipv6 ? first : subnetOf(server);
  const served = dhcpClients(plan).flatMap(({ addresses }) =>
    addresses.filter((address) => address.includes(':')),
  );
  const others = [...new Set(served.map(subnetOf))].filter((subnet) => subnet !== own).sort();
  return [
    ...settings,
    range(own),
    ...others.flatMap((subnet) => [range(subnet), `shared-network=${server},${subnet}`]),
  ];
}

/**
 * Returns the settings that withhold the gateway or the name server from certain NICs. They are command-line
 * options, because the file that lists the NICs cannot set dnsmasq tags. A change of these NICs therefore
 * restarts the server.
 */
function withheldSettings(withheld: DhcpPlan['withheld']): readonly string[] {
  if (withheld === undefined) return [];
  return [
    ...withheld.gateway.map((mac) => `dhcp-mac=set:no-router,${mac}`),
    ...withheld.name_server.map((mac) => `dhcp-mac=set:no-dns,${mac}`),
    'dhcp-option=tag:no-router,option:router',
    'dhcp-option=tag:no-dns,option:dns-server',
  ];
}

/** Returns the options of the dnsmasq that answers guests. */
export function serverSettings(
  plan: NetworkPlan,
  { dns_domain, withheld }: DhcpPlan,
  mtu: number | undefined,
): readonly string[] {
  if (!isPlainName(dns_domain))
    throw new DriverError('invalid', `${JSON.stringify(dns_domain)} is not a valid DNS domain`);
  return [
    `interface=${lan_bridge}`,
    'no-resolv',
    resolvesOtherNames(plan) ? `server=${forwarderServer(plan.uuid)}` : 'local=/#/',
    `domain=${dns_domain}`,
    `local=/${dns_domain}/`,
    'domain-needed',
    'cache-size=1000',
    `addn-hosts=${files_mount}/names`,
    `dhcp-hostsfile=${files_mount}/leases`,
    'dhcp-fqdn',
    'leasefile-ro',
    'dhcp-lease-max=20000',
    // This makes dnsmasq renew leases that the dnsmasq of another host has granted.
    'dhcp-authoritative',
    'dhcp-ignore=tag:!known',
    'dhcp-ignore-names',
    'dhcp-ignore-clid',
    'no-ping',
    'quiet-dhcp',
    'quiet-dhcp6',
    'quiet-ra',
    ...withheldSettings(withheld),
    ...ipv4Settings(plan, mtu),
    ...ipv6Settings(plan, dns_domain, mtu),
  ];
}

/**
 * Returns the options of the dnsmasq that queries other name servers. Without `no-resolv`, it follows the
 * host's /etc/resolv.conf.
 */
export function forwarderSettings({ dns_servers, isolated }: DhcpPlan, device: string): readonly string[] {
  return [
    `interface=${device}`,
    // An IPv4 address can be reached through any interface, and only bind-dynamic checks where a query
    // arrived.
    hasIpv6() ? 'bind-interfaces' : 'bind-dynamic',
    `port=${forwarder_port}`,
    'cache-size=0',
    ...(dns_servers.length > 0 || isolated ? ['no-resolv'] : []),
    ...dns_servers.map((address) => `server=${address}`),
  ];
}
