/** Normalizes, searches and measures the lists of rules in security groups. */

import { because, withInfo } from '../../errors/error-info.ts';
import { shown } from '../store/refused.ts';
import { parseRule, ruleText } from './rule.ts';
import type { SecurityGroup } from './tables.ts';

/** The maximum number of rules in each of a group's lists, `allow` and `drop`. */
export const max_rules = 256;
export const max_rule_chars = 2_048;

/** Returns the rules in their stored spelling, each once. @throws RangeError that names the rule */
export function storedRules(texts: readonly string[]): string[] {
  const stored = texts.map((text) => {
    try {
      const spelled = text.length > max_rule_chars ? text : ruleText(parseRule(text));
      if (spelled.length <= max_rule_chars) return spelled;
      throw new RangeError(`it is longer than ${max_rule_chars} characters; split it into several rules`);
    } catch (error) {
      throw withInfo(
        new RangeError(`invalid rule ${shown(text)}: ${(error as Error).message}`),
        because('invalid-parameter', { parameter: 'rule', value: text.slice(0, 40) }),
      );
    }
  });
  return [...new Set(stored)];
}

/**
 * The groups whose stored rules have `group:NAME` as a peer. It does not parse them, because there can be
 * very many.
 */
export function groupsNaming(groups: Iterable<SecurityGroup>, name: string): readonly string[] {
  const peer = `group:${name}`;
  const names = (rule: string): boolean => rule.endsWith(peer) || rule.includes(`${peer},`);
  return [...groups]
    .filter(({ allow, drop }) => allow.some(names) || drop.some(names))
    .map((group) => group.name);
}

/**
 * The limit on the size of a group, as {@link entryCount} measures it. A host loads the rules of a NIC with
 * 16 groups of this size within three seconds. Groups that are already stored may be larger.
 */
export const max_entries = 1_536;

/**
 * Counts the peers and ports of a group. A host lists a rule's ports once for its addresses, and once for
 * each `group:NAME`.
 */
export function entryCount({ allow, drop }: Pick<SecurityGroup, 'allow' | 'drop'>): number {
  return [...allow, ...drop].map(parseRule).reduce((sum, { addresses, groups, ports, icmp_types = [] }) => {
    const lists = Math.max(1, groups.length + Math.min(1, addresses.length));
    return sum + addresses.length + groups.length + lists * (ports.length + 2 * icmp_types.length);
  }, 0);
}
