/**
 * Turns the rules of a NIC's security groups into nftables chains. Pure.
 *
 * The time that the kernel needs to load sets grows with the square of their number, so only the longest lists become
 * sets. A list of peers leads to a chain with its protocols and ports, so that the two lists are never multiplied.
 * The rules look at the connection instead of the packet, so they judge a reply as they judged its request.
 */
import type { ResolvedRule, RuleList } from '../../../config/firewall/policy.ts';
import { type Chains, setOf } from './nft-text.ts';

/** In each direction, this many of the longest lists become sets. */
const cheap_sets = 128;
/** A list of this length always does, because its single rules would take longer to load. */
const long_list = 24;

/** It becomes one rule with a set of its values, or one rule for each value. */
interface Match {
  readonly field: string;
  readonly values: readonly string[];
  readonly verdict: string;
}

type Line = string | Match;

const verdictOf = (allows: boolean): string => (allows ? 'goto allowed' : 'drop');
const familyOf = (address: string): string => (address.includes(':') ? 'ip6' : 'ip');

/** Matches the protocols and ports of any of these rules. */
function serviceLines(rules: readonly ResolvedRule[], verdict: string): readonly Line[] {
  if (rules.some(({ protocols }) => protocols.length === 0)) return [verdict];
  const services = rules.flatMap(({ protocols, ports }) =>
    protocols.map((protocol) => ({ protocol, ports })),
  );
  return [...Map.groupBy(services, ({ protocol }) => protocol)].map(([protocol, some]) => {
    if (some.some(({ ports }) => ports.length === 0)) return `meta l4proto ${protocol} ${verdict}`;
    const ranges = some.flatMap(({ ports }) =>
      ports.map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`)),
    );
    return { field: `meta l4proto ${protocol} ct original proto-dst`, values: [...new Set(ranges)], verdict };
  });
}

/** Collects the rules that have the same peers. Those that name one group share an array, whose text is made only once. */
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

/** Returns the chain `name`, which ends in `drop` or `goto allowed`, and the chains that it needs. */
export function groupChains(name: string, list: RuleList, side: 'saddr' | 'daddr'): Chains {
  const chains = new Map<string, readonly Line[]>();
  const fieldOf = (ip: string): string => `meta protocol ${ip} ct original ${ip} ${side}`;
  const main: Line[] = [];
  // Rules that drop win, and the order among rules with the same verdict has no meaning.
  for (const allows of [false, true]) {
    for (const rules of byPeers(list.rules.filter((rule) => rule.allows === allows))) {
      const { peers } = rules[0]!;
      const services = serviceLines(rules, verdictOf(allows));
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
  return render(chains.set(name, [...main, verdictOf(list.allows_by_default)]));
}
