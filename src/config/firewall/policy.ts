/**
 * Resolves a NIC's security groups into ordered lists of rules. Hosts enforce the result, and
 * `skein firewall check` explains it.
 */

import type { Network, Nic } from '../model.ts';
import { addressValue, contains, parseRange } from '../networks/addresses.ts';
import { addressesOf, heldNics } from '../networks/pool.ts';
import type { TableReader } from '../store/table-reader.ts';
import { icmpTypeNumber, opensConnection } from './icmp-types.ts';
import { memberInstances } from './members.ts';
import { nicFilter } from './nic-filter.ts';
import { type Direction, type PortRange, parseRule, protocolNumbers, type Rule } from './rule.ts';

type Reader = Pick<TableReader, 'get' | 'list' | 'find'>;

export interface IcmpType {
  readonly protocol: number;
  readonly type: number;
  /** Whether this type opens a tracked connection. Messages of other types are filtered individually. */
  readonly opens: boolean;
}

export interface ResolvedRule {
  readonly group: string;
  readonly text: string;
  readonly allows: boolean;
  /**
   * The IP protocol numbers. An empty list matches all protocols, just as an empty `ports` matches all ports.
   */
  readonly protocols: readonly number[];
  readonly ports: readonly PortRange[];
  /** If absent, all types match. */
  readonly icmp_types?: readonly IcmpType[];
  /** Addresses, ranges and prefixes; null for every peer. */
  readonly peers: readonly string[] | null;
}

export interface RuleList {
  /** The first match decides. Rules that drop come first. */
  readonly rules: readonly ResolvedRule[];
  readonly allows_by_default: boolean;
}

export type Policy = Readonly<Record<Direction, RuleList>>;

export function networkOfNic(
  state: Pick<Reader, 'get'>,
  { network }: Pick<Nic, 'network'>,
): Network | undefined {
  return network === null ? undefined : state.get('networks', network);
}

/**
 * Returns the scope in which an address is unique: the UUID of a private network, or '' for all other
 * networks. Private networks may use the same addresses, so an address identifies a guest only within one
 * scope.
 */
export const addressScope = (network: Network | undefined): string =>
  network?.vni === undefined ? '' : network.uuid;

/** The addresses that `group:NAME` stands for in one {@link addressScope}. */
export function memberAddresses(state: Reader, group: string, scope: string): readonly string[] {
  return memberInstances(state, group).flatMap((instance) =>
    heldNics(instance).flatMap((held) => {
      // A guest keeps a changed NIC's former addresses until it restarts, but not its former groups.
      const nic = instance.nics.find(({ uuid }) => uuid === held.uuid) ?? held;
      const network = networkOfNic(state, held);
      const { groups, extra_sources } = nicFilter(nic, network);
      if (addressScope(network) !== scope || !groups.includes(group)) return [];
      // Only single addresses count. A router's `extra_sources` could have the prefix 0.0.0.0/0, which would
      // make every address a member.
      return [...addressesOf(held), ...extra_sources.filter((source) => addressValue(source) !== null)];
    }),
  );
}

function resolveTypes({ protocol: name, icmp_types = [] }: Rule): readonly IcmpType[] {
  return protocolNumbers(name).flatMap((protocol) =>
    icmp_types
      .flatMap((type) => icmpTypeNumber(protocol, type) ?? [])
      .map((type) => ({ protocol, type, opens: opensConnection(protocol, type) })),
  );
}

const parsed_lists = new WeakMap<readonly string[], ReadonlyMap<string, Rule>>();

/**
 * Parses a stored list of rules and caches the result. Such a list is never modified, and its rules are
 * needed for every NIC at every update.
 */
function parsedRules(texts: readonly string[]): ReadonlyMap<string, Rule> {
  const parsed = parsed_lists.get(texts) ?? new Map(texts.map((text) => [text, parseRule(text)]));
  parsed_lists.set(texts, parsed);
  return parsed;
}

/**
 * Returns the rules that apply to the NIC, or null if it has no security group.
 * @param members Looks up the addresses of the NICs that are in a security group. A caller with many NICs can
 * pass a function that caches them.
 */
export function policyOf(
  state: Reader,
  nic: Pick<Nic, 'nicparams' | 'network'>,
  members: typeof memberAddresses = memberAddresses,
): Policy | null {
  const network = networkOfNic(state, nic);
  const { groups } = nicFilter(nic, network);
  if (groups.length === 0) return null;
  const rules: Record<Direction, ResolvedRule[]> = { in: [], out: [] };
  for (const action of ['drop', 'allow'] as const)
    for (const group of groups)
      for (const [text, parsed] of parsedRules(state.get('security_groups', group)?.[action] ?? [])) {
        const { direction, protocol, ports, addresses, groups: peers } = parsed;
        const lists = peers.map((peer) => members(state, peer, addressScope(network)));
        if (addresses.length > 0) lists.unshift(addresses);
        const rule = {
          group,
          text,
          allows: action === 'allow',
          protocols: protocolNumbers(protocol),
          ports,
          ...(parsed.icmp_types && { icmp_types: resolveTypes(parsed) }),
        };
        // Each list of peers becomes a separate rule, so that a host loads the members of a group only once,
        // however many rules refer to it.
        for (const list of lists.length === 0 ? [null] : lists)
          rules[direction].push({ ...rule, peers: list });
      }
  return {
    in: { rules: rules.in, allows_by_default: false },
    out: { rules: rules.out, allows_by_default: !rules.out.some(({ allows }) => allows) },
  };
}

/** The first packet of a connection, as one NIC sees it. */
export interface Connection {
  readonly direction: Direction;
  /** The address at the other end; null if it is unknown, and then only rules without peers match. */
  readonly peer: string | null;
  /** The IP protocol number. */
  readonly protocol: number;
  /** The destination port; 0 if the protocol has none. */
  readonly port: number;
  /** The stored spelling of its ICMP type. The default is that of a ping. */
  readonly icmp_type?: string | undefined;
}

export interface Decision {
  readonly allowed: boolean;
  /** The rule that matched, or null if none did. */
  readonly rule: Pick<ResolvedRule, 'group' | 'text'> | null;
}

/** `::/0` contains the numbers of all IPv4 addresses, so the families are compared too. */
const covers = (range: string, address: string): boolean =>
  range.includes(':') === address.includes(':') && contains(parseRange(range), parseRange(address)!);

export function decide(
  policy: Policy | null,
  { direction, peer, protocol, port, icmp_type = 'echo-request' }: Connection,
): Decision {
  if (policy === null) return { allowed: true, rule: null };
  const { rules, allows_by_default } = policy[direction];
  const match = rules.find(
    ({ protocols, ports, icmp_types, peers }) =>
      (icmp_types?.some(
        (each) => each.protocol === protocol && each.type === icmpTypeNumber(protocol, icmp_type),
      ) ??
        true) &&
      (protocols.length === 0 || protocols.includes(protocol)) &&
      (ports.length === 0 || ports.some(([first, last]) => first <= port && port <= last)) &&
      (peers === null || (peer !== null && peers.some((range) => covers(range, peer)))),
  );
  if (match === undefined) return { allowed: allows_by_default, rule: null };
  return { allowed: match.allows, rule: { group: match.group, text: match.text } };
}
