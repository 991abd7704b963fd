/**
 * Turns the rules of a NIC's security groups into nftables chains. This module does no I/O.
 *
 * The time that the kernel needs to load sets grows with the square of their number, so only the longest
 * lists become sets. A list of peers (remote addresses) leads to a chain with its protocols and ports, so
 * that the two lists are never multiplied. The rules look at the connection instead of the packet, so they
 * judge a reply as they judged its request.
 */
import type { ResolvedRule, RuleList } from '../../../config/firewall/policy.ts';
import { type Chains, setOf } from './nft-text.ts';
import { built_in, causeOf, type Verdict } from './verdicts.ts';

/** In each direction, this many of the longest lists become sets. */
const cheap_sets = 128;
/**
 * A list of at least this length always becomes a set, because a rule for each value would take longer to
 * load.
 */
const long_list = 24;

/**
 * A match of one field against a list of values. It is rendered as one rule with a set, or as one rule for
 * each value.
 */
interface Match {
  readonly field: string;
  readonly values: readonly string[];
  readonly verdict: string;
}

type Line = string | Match;

type Side = 'saddr' | 'daddr';

const familyOf = (address: string): string => (address.includes(':') ? 'ip6' : 'ip');

/** Matches the connections that have the rule's protocols, and its ports or ICMP types. */
function serviceLines({ protocols, ports, icmp_types }: ResolvedRule, verdict: string): readonly Line[] {
  const portOf = (protocol: number): string => `meta l4proto ${protocol} ct original proto-dst`;
  // The kernel keeps the type and the code of an ICMP request in the two bytes of the port.
  if (icmp_types)
    return icmp_types
      .filter(({ opens }) => opens)
      .map(({ protocol, type }) => `${portOf(protocol)} ${type * 256}-${type * 256 + 255} ${verdict}`);
  if (protocols.length === 0) return [verdict];
  const values = ports.map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`));
  return protocols.map((protocol) =>
    values.length === 0
      ? `meta l4proto ${protocol} ${verdict}`
      : { field: portOf(protocol), values, verdict },
  );
}

/**
 * Groups the rules that have the same peers. Rules that name the same security group share one array of
 * peers, so each array is converted to text only once.
 */
function byPeers(rules: readonly ResolvedRule[]): readonly (readonly ResolvedRule[])[] {
  const by_array = Map.groupBy(rules, ({ peers }) => peers);
  const by_text = Map.groupBy(by_array, ([peers]) => peers?.join());
  return [...by_text.values()].map((same) => same.flatMap(([, some]) => some));
}

const withCondition = (condition: string, line: Line): Line =>
  typeof line === 'string' ? `${condition} ${line}` : { ...line, field: `${condition} ${line.field}` };

function render(chains: ReadonlyMap<string, readonly Line[]>): Chains {
  const matches = [...chains.values()].flat().filter((line) => typeof line !== 'string');
  const longest = new Set(matches.sort((a, b) => b.values.length - a.values.length).slice(0, cheap_sets));
  const rulesOf = (line: Line): readonly string[] => {
    if (typeof line === 'string') return [line];
    const values = longest.has(line) || line.values.length >= long_list ? [setOf(line.values)] : line.values;
    return values.map((value) => `${line.field} ${value} ${line.verdict}`);
  };
  return Object.fromEntries([...chains].map(([name, lines]) => [name, lines.flatMap(rulesOf)]));
}

interface ChainSpec {
  /**
   * The rules in stages that are evaluated one after the other. The order of the rules within one stage does
   * not matter.
   */
  readonly stages: readonly (readonly ResolvedRule[])[];
  readonly last: string;
  peerField(ip: string): string;
  linesOf(rule: ResolvedRule): readonly Line[];
}

function buildChains(name: string, { stages, last, peerField, linesOf }: ChainSpec): Chains {
  const chains = new Map<string, readonly Line[]>();
  const fieldOf = (ip: string): string => `meta protocol ${ip} ${peerField(ip)}`;
  const main: Line[] = [];
  for (const stage of stages) {
    for (const rules of byPeers(stage)) {
      const { peers } = rules[0]!;
      const services = rules.flatMap(linesOf);
      if (services.length === 0) continue;
      if (peers === null) main.push(...services);
      else if (peers.length === 1)
        main.push(
          ...services.map((line) => withCondition(`${fieldOf(familyOf(peers[0]!))} ${peers[0]}`, line)),
        );
      else {
        const chain = `${name}_${chains.size}`;
        chains.set(chain, services);
        for (const [ip, values] of Map.groupBy(peers, familyOf))
          main.push({ field: fieldOf(ip), values, verdict: `jump ${chain}` });
      }
    }
  }
  return render(chains.set(name, [...main, last]));
}

/** Returns the chain `name`, which drops a connection or goes to `allowed`, and the chains that it needs. */
export function groupChains(name: string, list: RuleList, side: Side, verdict: Verdict): Chains {
  const unmatched = side === 'saddr' ? built_in.unmatched_in : built_in.unmatched_out;
  return buildChains(name, {
    stages: [false, true].map((allows) => list.rules.filter((rule) => rule.allows === allows)),
    last: verdict(list.allows_by_default ? built_in.unrestricted : unmatched),
    peerField: (ip) => `ct original ${ip} ${side}`,
    linesOf: (rule) => serviceLines(rule, verdict(causeOf(rule))),
  });
}

/**
 * Like {@link groupChains}, for the ICMP types that open no connection. A message whose type no rule names
 * goes to the chain `exemptions`.
 */
export function messageChains(name: string, { rules }: RuleList, side: Side, verdict: Verdict): Chains {
  const last = 'goto exemptions';
  const typed = rules.filter(({ icmp_types }) => icmp_types?.some(({ opens }) => !opens));
  const allowing = typed.filter(({ allows }) => allows);
  // A drop rule without ICMP types or ports must also override a rule that allows a type. It sends the
  // message to `exemptions` instead of dropping it, so that the replies and errors of allowed connections
  // still pass.
  const broader = rules.filter(
    ({ allows, icmp_types, ports }) => !allows && !icmp_types && ports.length === 0,
  );
  return buildChains(name, {
    stages: [typed.filter(({ allows }) => !allows), allowing.length > 0 ? broader : [], allowing],
    last,
    peerField: (ip) => `${ip} ${side}`,
    linesOf: (rule) =>
      rule.icmp_types
        ?.filter(({ opens }) => !opens)
        .map(
          ({ protocol, type }) =>
            `meta l4proto ${protocol} @th,0,8 ${type} ${verdict(causeOf(rule), 'accept')}`,
        ) ?? serviceLines(rule, last),
  });
}
