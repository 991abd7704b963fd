/**
 * The addresses at which guests reach dnsmasq, their network's DHCP and DNS server, and its routes back to
 * them.
 */
import {
  addressText,
  addressValue,
  contains,
  parseRange,
  prefixRange,
} from '../../../config/networks/addresses.ts';
import {
  lan_bridge,
  type NetworkPlan,
  type NetworkSite,
  service_ipv4,
  service_ipv6,
  service_link_local,
} from '../services/types.ts';

export function isInPrefix(prefix: string | null, address: string | null): boolean {
  const range = address === null ? null : parseRange(address);
  return prefix !== null && range !== null && contains(prefixRange(prefix), range);
}

/** The first address of the /64 that contains an IPv6 address. */
export function subnetOf(address: string): string {
  return addressText(((addressValue(address) ?? 0n) >> 64n) << 64n);
}

/**
 * Returns the addresses of the DHCP and DNS server. They are the same on every host, so that a guest notices
 * nothing of a migration.
 */
export function serverAddresses({ overlay, gateway, gateway6, network6 }: NetworkPlan): {
  ipv4: string;
  ipv6: string;
} {
  return {
    ipv4: overlay && gateway ? gateway : service_ipv4,
    ipv6: overlay && gateway6 && isInPrefix(network6, gateway6) ? gateway6 : service_ipv6,
  };
}

/**
 * These rules keep the bridge from announcing the first address of the IPv6 prefix. The bridge has that
 * address only for dnsmasq, and on the real network it belongs to the physical routers.
 */
const hide_first_address = `table ip6 dhcp
delete table ip6 dhcp
table ip6 dhcp {
  chain output {
    type filter hook output priority filter;
    oifname "${lan_bridge}" icmpv6 type { nd-neighbor-advert, nd-neighbor-solicit } ip6 saddr != { ${service_ipv6}, ${service_link_local} } drop
  }
}
`;

/**
 * Adds the server's addresses to the bridge, unless the bridge already has them as the gateway of a private
 * network. It is safe to repeat.
 */
export async function configureLan({ namespace }: NetworkSite, plan: NetworkPlan): Promise<void> {
  const { ipv4, ipv6 } = serverAddresses(plan);
  const lines: string[] = [];
  if (plan.network !== null && ipv4 === service_ipv4)
    lines.push(
      `address replace ${ipv4}/32 dev ${lan_bridge}`,
      `route replace ${plan.network} dev ${lan_bridge}`,
    );
  if (plan.network6 !== null && ipv6 === service_ipv6) {
    if (!plan.overlay) await namespace.nft(hide_first_address);
    // dnsmasq advertises only the prefixes in which it has an address.
    const addresses = [`${ipv6}/64`, plan.network6, ...(plan.overlay ? [] : [`${service_link_local}/64`])];
    lines.push(...addresses.map((address) => `address replace ${address} dev ${lan_bridge} nodad`));
  }
  await namespace.batch('ip', lines);
}
