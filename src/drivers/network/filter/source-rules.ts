/**
 * The nftables rules that keep a guest from spoofing MAC and IP addresses. They accept the NIC's own
 * addresses, and drop everything else.
 */
import { addressValue, parseRange } from '../../../config/networks/addresses.ts';
import { byFamily, type Chains, dhcp4_request, only, rarp, setOf } from './nft-text.ts';
import type { Sources } from './types.ts';

/** The link-local address that follows from a MAC address (RFC 4291, appendix A). */
function linkLocalOf(mac: string): string {
  const [a = '', b, c, d, e, f] = mac.split(':');
  return `fe80::${(Number.parseInt(a, 16) ^ 2).toString(16)}${b}:${c}ff:fe${d}:${e}${f}`;
}

const hex = (value: bigint): string => `0x${value.toString(16)}`;

/**
 * Builds rules that return from the chain if the IPv6 address at bit 64 of a header belongs to the guest. In
 * the network header, that is the source address. In a neighbor advertisement it is the target address, for
 * which nftables 1.0.6 has no name.
 */
function ownAddress6(
  header: '@nh' | '@th',
  { macs, addresses, gateway6 }: Sources,
  drop: string,
): readonly string[] {
  const field = (offset: number, bits: number): string => `${header},${64 + offset},${bits}`;
  const whole = field(0, 128);
  const own = [...addresses.filter((address) => address.includes(':')), ...macs.map(linkLocalOf)];
  return [
    ...own
      .map((text) => parseRange(text)!)
      .map(({ first, last }) => `${whole} ${hex(first)}-${hex(last)} return`),
    ...(gateway6 === null ? [] : [`${whole} ${hex(addressValue(gateway6)!)} ${drop}`]),
    // Allow random link-local addresses, which Windows and NetworkManager choose. Addresses that are derived
    // from a MAC or are short stay forbidden, because routers use those.
    `${field(0, 64)} 0xfe80000000000000 ${field(64, 32)} != 0 ${field(88, 16)} != 0xfffe return`,
    drop,
  ];
}

/**
 * Builds the chain `sources` and its helper chains. The chain returns for the frames that the guest may send.
 * @param drop The nftables statement for all other frames.
 */
export function sourceChains(sources: Sources, drop: string): Chains {
  const macs = setOf(sources.macs);
  const ipv4 = sources.addresses.filter((address) => !address.includes(':'));
  return {
    own_source6: ownAddress6('@nh', sources, drop),
    own_target6: ownAddress6('@th', sources, drop),
    sources6: [
      `icmpv6 type { nd-router-advert, nd-redirect } ${drop}`,
      `udp dport 546 ${drop}`,
      `udp sport 547 ${drop}`,
      'ip6 saddr :: icmpv6 type { nd-router-solicit, nd-neighbor-solicit, mld-listener-report, mld2-listener-report } return',
      'icmpv6 type nd-neighbor-advert jump own_target6',
      'jump own_source6',
    ].map((rule) => `meta protocol ip6 ${rule}`),
    sources: [
      `ether saddr != ${macs} ${drop}`,
      ...only(!sources.tagged, `ether type { 0x8100, 0x88a8 } ${drop}`),
      'meta protocol ip6 goto sources6',
      `meta protocol ip udp sport 67 ${drop}`,
      `meta protocol ip udp dport 68 ${drop}`,
      ...byFamily(ipv4, (_ip, own) => `ip saddr ${own} return`),
      `${dhcp4_request} ip saddr 0.0.0.0 return`,
      `meta protocol arp arp hlen 6 arp plen 4 arp saddr ether ${macs} arp saddr ip ${setOf(['0.0.0.0', ...ipv4])} return`,
      `meta protocol ${rarp} return`,
      drop,
    ],
  };
}
