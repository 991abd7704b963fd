/**
 * The causes for which a NIC's packet filter allows or drops a packet, and the nftables statements that count
 * and log them. This module does no I/O.
 */
import { createHash } from 'node:crypto';
import type { ResolvedRule } from '../../../config/firewall/policy.ts';
import type { Chains } from './nft-text.ts';
import type { Cause, FilterPlan } from './types.ts';

/**
 * What a filter does besides filtering: `logs` counts and logs, `counts` only counts, and `silent` does
 * neither. Each level needs more kernel features than the next.
 */
export const reporting_levels = ['logs', 'counts', 'silent'] as const;
export type Reporting = (typeof reporting_levels)[number];

export const log_group = 1;

const dropping = (rule: string): Cause => ({ group: null, action: 'drop', rule });

export const built_in = {
  unmatched_in: dropping('incoming, and no rule allows it'),
  unmatched_out: dropping('outgoing, and no rule allows it'),
  unrestricted: { group: null, action: 'allow', rule: 'outgoing, and no rule restricts it' },
  source_check: dropping('fails the source check'),
  invalid: dropping('belongs to no valid connection'),
  too_many: dropping('exceeds max_connections'),
  not_ip: dropping('neither IP nor ARP'),
  foreign_dhcp: dropping('comes from another DHCP server'),
  blocked: dropping('a security group is missing'),
} as const satisfies Record<string, Cause>;

export const causeOf = ({ group, allows, text }: ResolvedRule): Cause => ({
  group,
  action: allows ? 'allow' : 'drop',
  rule: text,
});

/**
 * Returns the name of a cause's counter. The name depends only on the rule, so a counter keeps its value
 * while other rules change.
 */
export const counterName = ({ group, action, rule }: Cause): string =>
  `count_${createHash('sha256')
    .update(`${group ?? ''} ${action} ${rule}`)
    .digest('hex')
    .slice(0, 16)}`;

/**
 * Returns the packet mark for a counter's name. A dropped packet carries this mark into the log, which shows
 * which rule dropped it.
 */
export const markOf = (counter: string): number => Number.parseInt(counter.slice(-8), 16);

export const countersIn = (script: string): ReadonlySet<string> =>
  new Set(script.match(/(?<=counter name )\w+/g));

const known_causes = new WeakMap<FilterPlan, ReadonlyMap<string, Cause>>();

/** The rules of the plan and all built-in causes, by the names of their counters. */
export function causesOf(plan: FilterPlan): ReadonlyMap<string, Cause> {
  let causes = known_causes.get(plan);
  if (causes === undefined) {
    const rules = Object.values(plan.policy ?? {}).flatMap((list) => list.rules.map(causeOf));
    causes = new Map([...rules, ...Object.values(built_in)].map((cause) => [counterName(cause), cause]));
    known_causes.set(plan, causes);
  }
  return causes;
}

/**
 * Returns the statements that end an nftables rule for this cause.
 * @param allow The statement that lets the packet pass.
 */
export type Verdict = (cause: Cause, allow?: string) => string;

export function verdictFor(reporting: Reporting): Verdict {
  return (cause, allow = 'goto allowed') => {
    const plain = cause.action === 'allow' ? allow : 'drop';
    if (reporting === 'silent') return plain;
    const name = counterName(cause);
    const is_logged = reporting === 'logs' && cause.action === 'drop';
    return `counter name ${name} ${is_logged ? `meta mark set ${markOf(name)} goto dropped` : plain}`;
  };
}

/**
 * Returns rules that log at a limited rate and then drop. The kernel discards the log messages while nobody
 * reads them. The drop is a separate rule, so that the rate limit does not apply to it.
 */
const logAndDrop = (per_second: number): readonly string[] => [
  `limit rate ${per_second}/second burst ${2 * per_second} packets log group ${log_group} snaplen 128 queue-threshold 1`,
  'drop',
];

export const log_chains: Chains = {
  // The broadcasts of a busy link must not crowd out the packet that someone is looking for.
  dropped_broadcast: logAndDrop(2),
  dropped: ['meta pkttype { broadcast, multicast } goto dropped_broadcast', ...logAndDrop(10)],
};
