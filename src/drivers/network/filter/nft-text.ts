/** The pieces from which a NIC's nftables script is written. */

/** The rules of each chain, by its name. A base chain's first line declares its hook. */
export type Chains = Readonly<Record<string, readonly string[]>>;

export const setOf = (items: Iterable<string | number>): string => `{ ${[...new Set(items)].join(', ')} }`;

/** One rule for each family that occurs among the addresses, because nftables has no mixed or empty sets. */
export function byFamily(
  addresses: readonly string[],
  rule: (family: 'ip' | 'ip6', set: string) => string,
): readonly string[] {
  const families = Map.groupBy(addresses, (address) => (address.includes(':') ? 'ip6' : 'ip'));
  // Unlike `ether type`, `meta protocol` looks behind a VLAN tag.
  return [...families].map(([family, some]) => `meta protocol ${family} ${rule(family, setOf(some))}`);
}

export const only = (condition: boolean | undefined, ...rules: readonly string[]): readonly string[] =>
  condition ? rules : [];

/** The EtherType of RARP, with which QEMU announces a migrated guest. */
export const rarp = '0x8035';
export const dhcp4_request = 'meta protocol ip udp sport 68 udp dport 67';
export const dhcp4_answer = 'meta protocol ip udp sport 67 udp dport 68';
export const dhcp6_request = 'meta protocol ip6 ip6 daddr ff02::1:2 udp dport 547';
export const dhcp6_answer = 'meta protocol ip6 ip6 daddr fe80::/10 udp dport 546';
export const neighbor_discovery = 'meta protocol ip6 ip6 hoplimit 255 icmpv6 type 133-136';
