/**
 * Turns the settings of a NIC's packet filter (its plan) into the nftables script for the filter's network
 * namespace. No name that a user chose appears in the script. This module does no I/O.
 */
import { createHash } from 'node:crypto';
import type { Policy } from '../../../config/firewall/policy.ts';
import { service_ipv4, service_mac } from '../services/types.ts';
import { groupChains, messageChains } from './group-chains.ts';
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
import { built_in, countersIn, log_chains, type Reporting, type Verdict, verdictFor } from './verdicts.ts';

/** The family that tracks connections: `bridge` with nf_conntrack_bridge, `inet` with br_netfilter. */
export type TrackingFamily = 'bridge' | 'inet';

const { guest, outside, service } = filter_ports;
/**
 * Packet marks that give the direction, because the `inet` family cannot see bridge ports. A packet carries
 * one of them until the security groups allow it.
 */
const marks = { from_guest: 1, to_guest: 2 };
/**
 * `ct count` walks a list for each new connection, so the NIC's limit on connections is divided among lists
 * of this length.
 */
const connections_per_list = 256;

const hook = (name: string, priority: number): string => `type filter hook ${name} priority ${priority};`;

/**
 * Returns the rules that keep the guest's DHCP and DNS traffic on this host, and keep everyone else away from
 * the DHCP and DNS server behind the port `service`.
 */
function serviceRules({ dhcp }: FilterPlan, verdict: Verdict): readonly string[] {
  const request = `iifname "${guest}" oifname "${service}"`;
  const served = (asks: string, answers: string): readonly string[] => [
    `${request} ${asks} accept`,
    `iifname "${guest}" ${asks} drop`,
    `iifname "${outside}" oifname "${guest}" ${answers} ${verdict(built_in.foreign_dhcp)}`,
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

/**
 * Accepts what a guest needs in order to have an address at all, and marks the rest for the security groups.
 */
function exemptions({ dhcp }: FilterPlan, verdict: Verdict): readonly string[] {
  const servers = dhcp?.servers ?? [];
  const sent = [
    `${dhcp4_request} ip daddr 255.255.255.255`,
    dhcp6_request,
    ...byFamily(servers, (ip, set) => `${ip} daddr ${set} udp dport { 67, 547 }`),
  ];
  return [
    `meta protocol { arp, ${rarp} } accept`,
    `meta protocol != { ip, ip6 } ${verdict(built_in.not_ip)}`,
    `${neighbor_discovery} accept`,
    'meta protocol ip6 ip6 daddr ff00::/8 icmpv6 type { 130-132, 143 } accept',
    'meta protocol ip ip daddr 224.0.0.0/4 meta l4proto 2 accept',
    ...sent.map((match) => `iifname "${guest}" ${match} accept`),
    `iifname "${outside}" ${dhcp4_answer} accept`,
    `iifname "${outside}" ${dhcp6_answer} udp sport 547 accept`,
    'goto mark_direction',
  ];
}

function bridgeChains(plan: FilterPlan, verdict: Verdict): Chains {
  const { sources, policy, dhcp } = plan;
  // Redirect packets for the DHCP and DNS servers to the service's MAC, because a guest may send them to its
  // default gateway.
  const steering = byFamily(
    dhcp?.servers ?? [],
    (ip, set) => `iifname "${guest}" ${ip} daddr ${set} ether daddr set ${service_mac}`,
  );
  return {
    ...(sources && sourceChains(sources, verdict(built_in.source_check))),
    entry: [
      hook('prerouting', -300),
      ...only(plan.blocked, verdict(built_in.blocked)),
      ...only(sources !== null, `iifname "${guest}" jump sources`),
      ...only(hasServicePort(plan), ...steering),
    ],
    mark_direction: [
      `iifname "${guest}" meta mark set ${marks.from_guest} accept`,
      `meta mark set ${marks.to_guest} accept`,
    ],
    ...(policy && {
      exemptions: exemptions(plan, verdict),
      ...messageChains('messages_in', policy.in, 'saddr', verdict),
      ...messageChains('messages_out', policy.out, 'daddr', verdict),
    }),
    classify: [
      hook('forward', -200),
      ...only(hasServicePort(plan), ...serviceRules(plan, verdict)),
      `iifname "${service}" drop`,
      `oifname "${service}" drop`,
      ...only(
        policy !== null,
        // A shortcut for TCP, which is most of the traffic and which no exemption applies to.
        'meta l4proto tcp goto mark_direction',
        `meta l4proto { 1, 58 } iifname "${guest}" goto messages_out`,
        'meta l4proto { 1, 58 } goto messages_in',
        'goto exemptions',
      ),
    ],
    // Drop packets that are still marked, because the security groups have not checked them. Without this
    // rule, unloading br_netfilter would let everything through.
    unchecked: [hook('postrouting', 0), 'meta mark != 0 drop'],
  };
}

function trackingChains(policy: Policy, { dhcp, max_connections }: FilterPlan, verdict: Verdict): Chains {
  const lookups = [6, 17].flatMap((protocol) =>
    byFamily(
      dhcp?.servers ?? [],
      (ip, set) =>
        `ct original ${ip} daddr ${set} meta l4proto ${protocol} ct original proto-dst 53 goto allowed`,
    ),
  );
  const judging: Chains = {
    ...groupChains('incoming', policy.in, 'saddr', verdict),
    ...groupChains('sent', policy.out, 'daddr', verdict),
    outgoing: [...lookups, 'goto sent'],
  };
  // Each allowed connection is marked with this hash of the rules, so that it is checked again when the rules
  // change.
  const version = createHash('sha256').update(JSON.stringify(judging)).digest().readUInt32BE() || 1;
  const lists = Math.ceil(max_connections / connections_per_list);
  const count = `add @connections_${max_connections} { meta mark ct count over ${Math.floor(max_connections / lists)} }`;
  const pass = 'meta mark set 0 accept';
  return {
    allowed: [
      `ct status & confirmed == 0 meta mark set numgen inc mod ${lists} ${count} ${verdict(built_in.too_many)}`,
      `ct mark set ${version} ${pass}`,
    ],
    ...judging,
    groups: [
      hook('forward', 0),
      'meta mark 0 accept',
      `ct mark ${version} ${pass}`,
      `ct state invalid,untracked ${verdict(built_in.invalid)}`,
      `ct state related meta l4proto { 1, 58 } ${pass}`,
      `meta mark ${marks.from_guest} ct direction original goto outgoing`,
      `meta mark ${marks.to_guest} ct direction reply goto outgoing`,
      'goto incoming',
    ],
  };
}

function table(family: TrackingFamily, chains: Chains): readonly string[] {
  const lines = Object.entries(chains).flatMap(([name, rules]) => [`chain ${name} {`, ...rules, '}']);
  const counters = [...countersIn(lines.join('\n'))].map((name) => `add counter ${family} skein ${name}`);
  return [...counters, `table ${family} skein {`, ...lines, '}'];
}

export function filterScript(plan: FilterPlan, family: TrackingFamily, reporting: Reporting): string {
  const verdict = verdictFor(reporting);
  const families = [...new Set(['bridge', family] as const)];
  const { policy, max_connections } = plan;
  return [
    // Flush the tables instead of deleting them. That keeps the hooks, so that no packet passes unchecked
    // between two versions. It also keeps the counters and the count of connections.
    ...families.flatMap((each) => [
      `add table ${each} skein`,
      `flush table ${each} skein`,
      ...only(reporting === 'logs', ...table(each, log_chains)),
    ]),
    ...table('bridge', bridgeChains(plan, verdict)),
    ...(policy === null
      ? []
      : [
          `add set ${family} skein connections_${max_connections} { type mark; flags dynamic; size 4096; }`,
          ...table(family, trackingChains(policy, plan, verdict)),
        ]),
    '',
  ].join('\n');
}

/** The lines of a script that declare its counters. */
export const counterLines = (script: string): readonly string[] => script.match(/^add counter .*/gm) ?? [];

/** Deletes the counters that only the former script has. Adding each first makes that safe to repeat. */
export function counterCleanup(former: readonly string[], present: readonly string[]): string {
  const unused = new Set(former).difference(new Set(present));
  return [...unused].map((line) => `${line}\n${line.replace('add', 'delete')}\n`).join('');
}
