/**
 * The link over which a network's dnsmasq passes queries to a second dnsmasq in the host's namespace, which
 * can reach the host's name servers. It has only link-local addresses, so nothing is routed over it and it
 * cannot clash with any network. On a host without IPv6, it has two addresses from a reserved IPv4 range
 * instead.
 */

import { createHash } from 'node:crypto';
import { removeInterface } from '../host-commands.ts';
import { hasIpv6 } from '../ipv6.ts';
import { host_network } from '../namespace.ts';
import type { NetworkSite } from '../services/types.ts';

const site_end = 'dns';
/**
 * The forwarder does not use port 53, because the host may have its own name server on that port of all
 * addresses.
 */
export const forwarder_port = 1853;

function addressesOf(uuid: string): { host_address: string; site_address: string; length: number } {
  if (hasIpv6()) return { host_address: 'fe80::53:1', site_address: 'fe80::53:2', length: 64 };
  // An IPv4 address is not tied to its link, so each network has its own pair in 244.0.0.0/6.
  const [a = 0, b = 0, c = 0, d = 0] = createHash('sha256').update(uuid).digest();
  const start = `${244 + (a % 4)}.${b}.${c}`;
  return { host_address: `${start}.${d & ~1}`, site_address: `${start}.${d | 1}`, length: 31 };
}

/** The forwarder as dnsmasq's `server` option names it. */
export const forwarderServer = (uuid: string): string =>
  `${addressesOf(uuid).host_address}${hasIpv6() ? `%${site_end}` : ''}#${forwarder_port}`;

/**
 * Rules that let only DNS queries leave over the link. The rate limit bounds the entries that guests can add
 * to the host's connection tracking table.
 */
const onlyQueries = (site_address: string): string => `table inet dns
delete table inet dns
table inet dns {
  chain postrouting {
    type filter hook postrouting priority filter;
    oifname != "${site_end}" accept
    icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept
    ${hasIpv6() ? 'ip6' : 'ip'} saddr ${site_address} meta l4proto { tcp, udp } th dport ${forwarder_port} limit rate 200/second burst 1000 packets accept
    drop
  }
}
`;

export function hostEndOf({ uuid }: NetworkSite): string {
  return `skdns${createHash('sha256').update(uuid).digest('hex').slice(0, 10)}`;
}

export async function hasUpstreamLink({ namespace }: NetworkSite): Promise<boolean> {
  return (await namespace.interfaces()).includes(site_end);
}

/** Creates and configures the link. It is safe to repeat. */
export async function createUpstreamLink(site: NetworkSite): Promise<void> {
  const host_end = hostEndOf(site);
  const { host_address, site_address, length } = addressesOf(site.uuid);
  await site.namespace.nft(onlyQueries(site_address));
  if (!(await hasUpstreamLink(site))) {
    await removeInterface(host_end);
    const peer = ['peer', 'name', site_end, 'netns', site.namespace.path];
    await host_network.run(['ip', 'link', 'add', 'name', host_end, 'type', 'veth', ...peer]);
  }
  for (const [side, device, address] of [
    [host_network, host_end, host_address],
    [site.namespace, site_end, site_address],
  ] as const) {
    const settings = `net/ipv6/conf/${device}`;
    await side.sysctl({
      [`${settings}/addr_gen_mode`]: 1,
      [`${settings}/accept_ra`]: 0,
      [`${settings}/disable_ipv6`]: 0,
      [`net/ipv4/conf/${device}/forwarding`]: 0,
    });
    await side.batch('ip', [
      `address replace ${address}/${length} dev ${device} ${hasIpv6() ? 'nodad' : 'scope link'}`,
      `link set dev ${device} up`,
    ]);
  }
}
