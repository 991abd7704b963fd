/**
 * The link over which a network's dnsmasq passes queries to a second dnsmasq in the host's namespace, which can reach the
 * host's name servers. It has only link-local addresses, so nothing is routed over it and it cannot clash with any network.
 */
import { createHash } from 'node:crypto';
import { removeInterface } from '../host-commands.ts';
import { host_network } from '../namespace.ts';
import type { NetworkSite } from '../services/types.ts';

const site_end = 'dns';
const host_address = 'fe80::53:1';
const site_address = 'fe80::53:2';
/** The host may have a name server of its own on port 53 of all addresses. */
export const forwarder_port = 1853;
/** The forwarder as dnsmasq's `server` option names it. */
export const forwarder_server = `${host_address}%${site_end}#${forwarder_port}`;

/** The rate limits what guests can add to the host's connection table. */
const only_queries = `table inet dns
delete table inet dns
table inet dns {
  chain postrouting {
    type filter hook postrouting priority filter;
    oifname != "${site_end}" accept
    icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept
    ip6 saddr ${site_address} meta l4proto { tcp, udp } th dport ${forwarder_port} limit rate 200/second burst 1000 packets accept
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

/** It may be repeated. */
export async function createUpstreamLink(site: NetworkSite): Promise<void> {
  const host_end = hostEndOf(site);
  await site.namespace.nft(only_queries);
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
    });
    await side.batch('ip', [
      `address replace ${address}/64 dev ${device} nodad`,
      `link set dev ${device} up`,
    ]);
  }
}
