/**
 * Explains which placement rules an instance would break on a node. Each message names the instance, the
 * node, the rule and the cause. These messages are for users. The placement loops only count violations
 * (`rules`).
 */

import { capacityFailures } from './rule-capacity.ts';
import { deviceFailures } from './rule-devices.ts';
import type { PairRule } from './rule-model.ts';
import type { Strength } from './rule-tags.ts';
import type { PlacementRules } from './rules.ts';

export interface RuleFailure {
  readonly instance: string;
  readonly node: string;
  readonly strength: Strength;
  /**
   * The rule's tag, or several alternative tags of which none matched. For a limit from the instance policy,
   * it is a name such as `memory_ratio`.
   */
  readonly rule: string;
  /** The complete message, as one sentence. */
  readonly text: string;
}

/**
 * Returns every rule that the instance would break on these nodes, with the hard rules first.
 * @param secondary The secondary node, or -1 if there is none.
 */
export function ruleFailures(
  rules: PlacementRules,
  instance: number,
  primary: number,
  secondary: number,
): readonly RuleFailure[] {
  const { cluster, domains } = rules.model;
  const name = cluster.instances[instance]!.name;
  const nameOf = (node: number): string => cluster.nodes[node]!.name;
  const found: RuleFailure[] = [];
  const add = (strength: Strength, node: number, rule: string, why: string): void => {
    const verb = strength === 'must' ? 'cannot' : 'should not';
    const text = `${name} ${verb} be on ${nameOf(node)}: ${rule}: ${why}`;
    found.push({ instance: name, node: nameOf(node), strength, rule, text });
  };
  const domainOf = (level: number, node: number): string => {
    const domain = domains.of[level * cluster.nodes.length + node]!;
    return domain < 0 ? 'unknown' : domains.names[level]![domain]!;
  };

  for (const { instance: limited, strength, tags, nodes } of rules.model.nodes) {
    if (limited !== instance) continue;
    if (!nodes.has(primary)) add(strength, primary, tags.join(' or '), 'the node does not match');
    if (strength === 'must' && secondary >= 0 && !nodes.has(secondary))
      add(
        strength,
        secondary,
        tags.join(' or '),
        'the node does not match, and the instance may fail over to it',
      );
  }
  for (let at = rules.pairs.start[instance]!; at < rules.pairs.start[instance + 1]!; at++) {
    const rule = rules.pairs.rules[rules.pairs.concerns[at]! >> 1]!;
    const carrier = (rules.pairs.concerns[at]! & 1) === 1;
    const level = domains.levels[rule.level]!;
    const domain = domainOf(rule.level, primary);
    if (domain === 'unknown' && rule.strength === 'must' && carrier)
      add(rule.strength, primary, rule.tag, `the ${level} of the node is unknown`);
    const others = othersInTheWay(rules, rule, instance, carrier, primary);
    if (others.length === 0) continue;
    const where = rule.level === 0 ? 'there' : `in ${level} ${domain}`;
    add(
      rule.strength,
      primary,
      rule.tag,
      rule.kind === 'anti-affinity'
        ? `${listed(rules, others)} ${others.length === 1 ? 'is' : 'are'} ${where}`
        : `${listed(rules, others)} ${others.length === 1 ? 'is' : 'are'} not ${where}`,
    );
  }
  const group = cluster.nodes[primary]!.group;
  if (secondary >= 0) {
    for (const { strength, level, tag } of [
      ...(rules.model.spread.get(instance) ?? []),
      ...rules.model.group_spread[group]!,
    ]) {
      const [here, there] = [domainOf(level, primary), domainOf(level, secondary)];
      if (here === there || here === 'unknown' || there === 'unknown')
        add(
          strength,
          primary,
          tag,
          `its secondary ${nameOf(secondary)} is in ${domains.levels[level]} ${there}, the node in ${here}`,
        );
    }
  }
  for (const failures of [deviceFailures, capacityFailures])
    for (const { rule, why } of failures(rules, instance, primary)) add('must', primary, rule, why);
  return [
    ...found.filter(({ strength }) => strength === 'must'),
    ...found.filter(({ strength }) => strength === 'should'),
  ];
}

/**
 * Returns the placed instances with which this instance would break an affinity or anti-affinity rule on the
 * node.
 */
export function othersInTheWay(
  { primary, model }: PlacementRules,
  rule: PairRule,
  instance: number,
  carrier: boolean,
  node: number,
): readonly number[] {
  const { of } = model.domains;
  const start = rule.level * model.cluster.nodes.length;
  const domain = of[start + node]!;
  return (carrier ? rule.members : rule.carriers).filter((other) => {
    const at = primary[other]!;
    if (other === instance || at < 0) return false;
    const with_it = of[start + at] === domain;
    return rule.kind === 'anti-affinity' ? with_it : !with_it || domain < 0;
  });
}

/** Lists the names of up to three instances, and counts the rest. */
function listed({ model }: PlacementRules, instances: readonly number[]): string {
  const names = instances.slice(0, 3).map((at) => model.cluster.instances[at]!.name);
  const more = instances.length - names.length;
  return more > 0 ? `${names.join(', ')} and ${more} more` : names.join(' and ');
}
