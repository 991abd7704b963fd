/**
 * The gateway of a private network, which connects guests across hosts through a VXLAN tunnel. The gateway
 * has the same addresses on every host, so it must talk to local guests only.
 */

import { addressValue, canonical } from '../../../config/networks/addresses.ts';
import { servedPart } from '../ipv6.ts';
import type { NetworkNamespace } from '../namespace.ts';
import { lan_bridge, service_ipv4, service_ipv6, service_mac } from '../services/types.ts';
import { list } from './listing.ts';
import { forwarder_mac, routed_mark, to_forwarder_mark, tunnel_device } from './names.ts';
import { replaceTable } from './nft-text.ts';
import type { PrivateNetwork } from './tunnel.ts';

export const gateway_table = 'bridge skein_overlay';
const link_local_gateway = 'fe80::1';

function bridgeRules({ gateway, gateway6 }: PrivateNetwork): string {
  // nft 1.0.6 has no name for the target address of neighbour discovery.
  const discovery = [link_local_gateway, gateway6 ?? []]
    .flat()
    .map((address) => `icmpv6 type { 135, 136 } @th,64,128 0x${addressValue(address)!.toString(16)} drop`);
  if (gateway !== null) discovery.push(`arp daddr ip ${gateway} drop`, `arp saddr ip ${gateway} drop`);
  // A port forward may lead to a floating address, which no NIC has in the configuration. The gateway then
  // sends its ARP request to other hosts as an ARP probe, without its own addresses. The answer still comes
  // back, and no guest learns the gateway of another host.
  const as_probe = `ether saddr set ${forwarder_mac} arp saddr ether set ${forwarder_mac} arp saddr ip set 0.0.0.0`;
  // The input chain marks each packet with a hash of its bridge port, which a guest cannot forge. NAT uses
  // that mark to count the connections of each NIC.
  return replaceTable(
    gateway_table,
    `
    set floating { type ipv4_addr; }
    chain prerouting {
      type filter hook prerouting priority filter
      ether saddr ${service_mac} drop
      ether saddr ${forwarder_mac} iifname != "${tunnel_device}" drop
      ether daddr ${forwarder_mac} goto to_forwarder
    }
    chain to_forwarder {
      iifname != "${tunnel_device}" arp operation reply accept
      iifname != "${tunnel_device}" drop
      meta pkttype set host ether daddr set ${service_mac}
    }
    chain input {
      type filter hook input priority filter
      iifname "${tunnel_device}" ether saddr != ${forwarder_mac} goto from_remote_guest
      meta mark set jhash meta iif mod 0x7fffffff seed 1
    }
    chain from_remote_guest {
      arp saddr ip @floating accept
      drop
    }
    chain forward {
      type filter hook forward priority filter
      meta l4proto tcp accept
      oifname != "${tunnel_device}" accept
      meta protocol ip udp dport 67 drop
      meta protocol ip6 udp dport 547 drop
      ${discovery.join('\n')}
    }
    chain output {
      type filter hook output priority filter
      oifname != "${tunnel_device}" accept
      meta mark { ${to_forwarder_mark}, ${routed_mark} } ether saddr set ${forwarder_mac} meta mark set 0 accept
      arp operation request arp daddr ip @floating ${as_probe} accept
      drop
    }`,
  );
}

function gatewayAddresses({ network, gateway, network6, gateway6 }: PrivateNetwork): readonly string[] {
  const addresses = [`${link_local_gateway}/64`];
  if (network !== null && gateway !== null) addresses.push(`${gateway}/${network.split('/')[1]}`);
  if (network6 !== null && gateway6 !== null && gateway6 !== link_local_gateway)
    addresses.push(`${gateway6}/${network6.split('/')[1]}`);
  return addresses.map(canonical);
}

/** Sets up the gateway's rules and addresses. It must run before the tunnel is created. */
export async function configureGateway(namespace: NetworkNamespace, whole: PrivateNetwork): Promise<void> {
  await namespace.nft(bridgeRules(whole));
  const plan = servedPart(whole);
  // Guests forget an IPv6 router whose neighbour advertisements say that it does not forward.
  await namespace.sysctl({ [`net/ipv6/conf/${lan_bridge}/forwarding`]: 1 });
  type Link = { addr_info: { local: string; prefixlen: number }[] };
  const [link] = await list<Link>(namespace, 'ip', `address show dev ${lan_bridge}`);
  const present = link!.addr_info.map(({ local, prefixlen }) => `${local}/${prefixlen}`);
  // A host may have been booted without IPv6.
  const wanted = gatewayAddresses(plan).filter((address) => plan.network6 !== null || !address.includes(':'));
  // Also keep the addresses that the DHCP service adds when the network has no gateway.
  const kept = [...wanted, `${service_ipv4}/32`, `${service_ipv6}/64`, plan.network6];
  await namespace.batch('ip', [
    ...present.filter((each) => !kept.includes(each)).map((each) => `address del ${each} dev ${lan_bridge}`),
    ...wanted.map((each) => `address replace ${each} dev ${lan_bridge}${each.includes(':') ? ' nodad' : ''}`),
    ...(plan.network6 === null ? [] : [`route replace ${plan.network6} dev ${lan_bridge}`]),
  ]);
}
