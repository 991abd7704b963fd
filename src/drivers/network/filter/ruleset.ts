/** Turns a NIC's plan into the nftables script for its namespace. Pure. No name that a user chose appears in it. */
import { createHash } from 'node:crypto';
import type { Policy } from '../../../config/firewall/policy.ts';
import { service_ipv4, service_mac } from '../services/types.ts';
import { groupChains } from './group-chains.ts';
import {
  byFamily,
  type Chains,
  dhcp4_answer,
  dhcp4_request,
  dhcp6_answer,
  dhcp6_request,
  neighbor_discovery,
  only,
  rarp,
} from './nft-text.ts';
import { sourceChains } from './source-rules.ts';
import { type FilterPlan, filter_ports, hasServicePort } from './types.ts';

/** The family that tracks connections: `bridge` with nf_conntrack_bridge, `inet` with br_netfilter. */
export type TrackingFamily = 'bridge' | 'inet';

const { guest, outside, service } = filter_ports;
/** The `inet` family cannot see bridge ports. A packet carries one of these marks until the security groups allow it. */
const marks = { from_guest: 1, to_guest: 2 };
/** `ct count` walks a list for each new connection, so the limit is divided among lists of this length. */
const connections_per_list = 256;

const hook = (name: string, priority: number): string => `type filter hook ${name} priority ${priority};`;

/** Keeps the guest's DHCP and DNS traffic on this host, and everyone else away from the server. */
function serviceRules({ dhcp }: FilterPlan): readonly string[] {
  const request = `iifname "${guest}" oifname "${service}"`;
  const served = (asks: string, answers: string): readonly string[] => [
    `${request} ${asks} accept`,
    `iifname "${guest}" ${asks} drop`,
    `iifname "${outside}" ${answers} drop`,
  ];
  return [
    `iifname "${service}" oifname "${guest}" accept`,
    `${request} ether daddr ${service_mac} accept`,
    `${request} meta protocol arp arp daddr ip ${service_ipv4} accept`,
    `${request} ${neighbor_discovery} accept`,
    ...only(dhcp?.ipv4, ...served(dhcp4_request, dhcp4_answer)),
    ...only(dhcp?.ipv6, ...served(dhcp6_request, dhcp6_answer)),
  ];
}

/** Accepts what a guest needs in order to have an address at all, and marks the rest for the security groups. */
function exemptions({ dhcp }: FilterPlan): readonly string[] {
  const servers = dhcp?.servers ?? [];
  const sent = [
    `${dhcp4_request} ip daddr 255.255.255.255`,
    dhcp6_request,
    ...byFamily(servers, (ip, set) => `${ip} daddr ${set} udp dport { 67, 547 }`),
  ];
  return [
    // Most packets need not pass the exemptions.
    'meta l4proto tcp goto mark_direction',
    `meta protocol { arp, ${rarp} } accept`,
    'meta protocol != { ip, ip6 } drop',
    `${neighbor_discovery} accept`,
    'meta protocol ip6 ip6 daddr ff00::/8 icmpv6 type { 130-132, 143 } accept',
    'meta protocol ip ip daddr 224.0.0.0/4 meta l4proto 2 accept',
    ...sent.map((match) => `iifname "${guest}" ${match} accept`),
    `iifname "${outside}" ${dhcp4_answer} accept`,
    `iifname "${outside}" ${dhcp6_answer} udp sport 547 accept`,
    'goto mark_direction',
  ];
}

function bridgeChains(plan: FilterPlan): Chains {
  const { sources, policy, dhcp } = plan;
  // A guest may send these packets to its default gateway.
  const steering = byFamily(
    dhcp?.servers ?? [],
    (ip, set) => `iifname "${guest}" ${ip} daddr ${set} ether daddr set ${service_mac}`,
  );
  return {
    ...(sources && sourceChains(sources)),
    entry: [
      hook('prerouting', -300),
      ...only(plan.blocked, 'drop'),
      ...only(sources !== null, `iifname "${guest}" jump sources`),
      ...only(hasServicePort(plan), ...steering),
    ],
    mark_direction: [
      `iifname "${guest}" meta mark set ${marks.from_guest} accept`,
      `meta mark set ${marks.to_guest}`,
    ],
    classify: [
      hook('forward', -200),
      ...only(hasServicePort(plan), ...serviceRules(plan)),
      `iifname "${service}" drop`,
      `oifname "${service}" drop`,
      ...only(policy !== null, ...exemptions(plan)),
    ],
    // Without this, unloading br_netfilter would let everything through.
    unchecked: [hook('postrouting', 0), 'meta mark != 0 drop'],
  };
}

function trackingChains(policy: Policy, { dhcp, max_connections }: FilterPlan): Chains {
  const lookups = [6, 17].flatMap((protocol) =>
    byFamily(
      dhcp?.servers ?? [],
      (ip, set) =>
        `ct original ${ip} daddr ${set} meta l4proto ${protocol} ct original proto-dst 53 goto allowed`,
    ),
  );
  const judging: Chains = {
    ...groupChains('incoming', policy.in, 'saddr'),
    ...groupChains('sent', policy.out, 'daddr'),
    outgoing: [...lookups, 'goto sent'],
  };
  // A connection remembers which rules allowed it, and is judged again when they change.
  const version = createHash('sha256').update(JSON.stringify(judging)).digest().readUInt32BE() || 1;
  const lists = Math.ceil(max_connections / connections_per_list);
  const count = `add @connections_${max_connections} { meta mark ct count over ${Math.floor(max_connections / lists)} }`;
  const pass = 'meta mark set 0 accept';
  return {
    allowed: [
      `ct status & confirmed == 0 meta mark set numgen inc mod ${lists} ${count} drop`,
      `ct mark set ${version} ${pass}`,
    ],
    ...judging,
    groups: [
      hook('forward', 0),
      'meta mark 0 accept',
      `ct mark ${version} ${pass}`,
      'ct state invalid,untracked drop',
      `ct state related meta l4proto { 1, 58 } ${pass}`,
      `meta mark ${marks.from_guest} ct direction original goto outgoing`,
      `meta mark ${marks.to_guest} ct direction reply goto outgoing`,
      'goto incoming',
    ],
  };
}

function table(family: TrackingFamily, chains: Chains): readonly string[] {
  const lines = Object.entries(chains).flatMap(([name, rules]) => [`chain ${name} {`, ...rules, '}']);
  return [`table ${family} skein {`, ...lines, '}'];
}

export function filterScript(plan: FilterPlan, family: TrackingFamily): string {
  const { policy, max_connections } = plan;
  return [
    // Flushing keeps the hooks, so that no packet slips between two versions. It also keeps the count of connections.
    ...[...new Set(['bridge', family])].flatMap((each) => [
      `add table ${each} skein`,
      `flush table ${each} skein`,
    ]),
    ...table('bridge', bridgeChains(plan)),
    ...(policy === null
      ? []
      : [
          `add set ${family} skein connections_${max_connections} { type mark; flags dynamic; size 4096; }`,
          ...table(family, trackingChains(policy, plan)),
        ]),
    '',
  ].join('\n');
}
