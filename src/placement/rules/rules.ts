/**
 * Evaluates Skein's placement rules: whether an instance may be on a node, and what penalty it would cause
 * there. Allocation, evacuation, repair, balancing and maintenance all use this module.
 *
 * The rules are compiled once for a cluster. After that, the time for a query depends on the rules of that
 * one instance, and not on the size of the cluster. Callers report every move with {@link placed} and
 * {@link removed}. A query about a placed instance ignores its current position, so an instance never
 * conflicts with itself. docs/reference/placement.md explains each rule.
 */

import type { PlacementCluster } from '../model/cluster.ts';
import type { RuleError } from './failure-domains.ts';
import { type CapacityTable, capacityTable, copyCapacity, overCapacity, take } from './rule-capacity.ts';
import { ruleConflicts } from './rule-conflicts.ts';
import {
  allLackedDevices,
  copyDevices,
  type DeviceRules,
  deviceTable,
  lackedDevices,
  lacksPool,
  takeDevices,
} from './rule-devices.ts';
import { type RuleModel, ruleModel, type SpreadRule } from './rule-model.ts';
import { type NodeTable, nodeTable, type PairTable, pairTable } from './rule-tables.ts';

/**
 * What a broken rule adds to the cluster's score, of which lower is better. A `should` rule weighs as much as
 * two replicas in one failure domain do in Ganeti's score.
 */
export const rule_weights = { should: 1, must: 16 };

/**
 * The compiled rules and the instances' current positions. Only {@link placed} and {@link removed} change
 * them.
 */
export interface PlacementRules {
  readonly model: RuleModel;
  /**
   * True if there are no rules. Every placement is then allowed with a penalty of 0, and positions are not
   * tracked.
   */
  readonly empty: boolean;
  /** The nodes of each instance, or -1 if it is not placed. They are not tracked if `empty` is true. */
  readonly primary: Int32Array;
  readonly secondary: Int32Array;
  /** For each instance, 1 if its own tags subject it to an affinity or node rule, or if it has devices. */
  readonly asks: Uint8Array;
  readonly pairs: PairTable;
  readonly nodes: NodeTable;
  readonly spread: SpreadTable;
  readonly capacity: CapacityTable;
  readonly devices: DeviceRules['devices'];
}

interface SpreadTable {
  readonly of_instance: ReadonlyMap<number, readonly SpreadRule[]>;
  readonly of_group: readonly (readonly SpreadRule[])[];
  readonly any: boolean;
}

export type CompiledRules =
  | { readonly rules: PlacementRules; readonly warnings: readonly string[] }
  /** The errors, if some rules are invalid or contradict each other. */
  | { readonly errors: readonly RuleError[] };

/**
 * Compiles the cluster's rules, and records each instance on its current nodes. An instance with a negative
 * primary counts as not placed.
 */
export function compileRules(cluster: PlacementCluster): CompiledRules {
  const model = ruleModel(cluster);
  const errors = [...model.errors, ...ruleConflicts(model)];
  if (errors.length > 0) return { errors };
  const count = cluster.instances.length;
  const pairs = pairTable(model);
  const nodes = nodeTable(model);
  const spread: SpreadTable = {
    of_instance: model.spread,
    of_group: model.group_spread,
    any: model.spread.size > 0 || model.group_spread.some((rules) => rules.length > 0),
  };
  const capacity = capacityTable(model);
  const asks = new Uint8Array(count);
  for (let i = 0; i < count; i++) {
    const tagged =
      pairs.start[i + 1]! > pairs.start[i]! || nodes.must[i]! >= 0 || nodes.start[i + 1]! > nodes.start[i]!;
    if (tagged || cluster.instances[i]!.devices !== undefined) asks[i] = 1;
  }
  const rules: PlacementRules = {
    model,
    empty: !capacity.any && !spread.any && !asks.includes(1),
    primary: new Int32Array(count).fill(-1),
    secondary: new Int32Array(count).fill(-1),
    asks,
    pairs,
    nodes,
    spread,
    capacity,
    devices: deviceTable(cluster),
  };
  if (rules.empty) return { rules, warnings: model.warnings };
  cluster.instances.forEach(({ primary, secondary }, instance) => {
    if (primary >= 0) placed(rules, instance, primary, secondary);
  });
  return { rules, warnings: model.warnings };
}

/** Returns an independent copy, on which moves can be simulated. */
export function copyRules(rules: PlacementRules): PlacementRules {
  const { pairs } = rules;
  return {
    ...rules,
    primary: rules.primary.slice(),
    secondary: rules.secondary.slice(),
    pairs: {
      ...pairs,
      carriers: pairs.carriers.slice(),
      members: pairs.members.slice(),
      placed_carriers: pairs.placed_carriers.slice(),
      placed_members: pairs.placed_members.slice(),
    },
    capacity: copyCapacity(rules.capacity),
    devices: copyDevices(rules.devices),
  };
}

/**
 * Records that the instance is now on these nodes, replacing any earlier position.
 * @param secondary The secondary node, or -1 if there is none.
 */
export function placed(rules: PlacementRules, instance: number, primary: number, secondary: number): void {
  if (rules.empty) return;
  removed(rules, instance);
  rules.primary[instance] = primary;
  rules.secondary[instance] = secondary;
  count(rules, instance, primary, 1);
}

/** Records that the instance is no longer on any node. */
export function removed(rules: PlacementRules, instance: number): void {
  const primary = rules.primary[instance]!;
  if (primary < 0) return;
  count(rules, instance, primary, -1);
  rules.primary[instance] = -1;
  rules.secondary[instance] = -1;
}

/**
 * Returns whether the instance would break no `must` rule on these nodes.
 * @param secondary The secondary node, or -1 if there is none or it is not chosen yet.
 */
export function allows(rules: PlacementRules, instance: number, primary: number, secondary: number): boolean {
  return rules.empty || broken(rules, instance, primary, secondary, 1, 0) === 0;
}

/**
 * Returns whether a placed instance may move to these nodes: it must have no violations there, or fewer than
 * now. This lets a cluster whose new tags are already violated be repaired step by step.
 */
export function allowsMove(
  rules: PlacementRules,
  instance: number,
  primary: number,
  secondary: number,
): boolean {
  if (rules.empty) return true;
  const there = violations(rules, instance, primary, secondary);
  if (there === 0) return true;
  const from = rules.primary[instance]!;
  return from >= 0 && there < violations(rules, instance, from, rules.secondary[instance]!);
}

/**
 * Counts the violations of `must` rules with the instance on these nodes. Each conflicting instance counts
 * separately.
 */
export function violations(
  rules: PlacementRules,
  instance: number,
  primary: number,
  secondary: number,
): number {
  return rules.empty ? 0 : broken(rules, instance, primary, secondary, 1, Number.POSITIVE_INFINITY);
}

/** Like {@link violations}, but without the limits for CPUs, memory and devices. */
export function placeViolations(
  rules: PlacementRules,
  instance: number,
  primary: number,
  secondary: number,
): number {
  let found = 0;
  if (rules.asks[instance] === 1) {
    found += brokenNodes(rules, instance, primary, secondary, 1);
    found += brokenUnknown(rules, instance, primary);
    found += brokenPairs(rules, instance, primary, 1, Number.POSITIVE_INFINITY);
  }
  return rules.spread.any ? found + brokenSpread(rules, instance, primary, secondary, 1) : found;
}

/**
 * Returns the penalty that the instance adds to the score on these nodes. The gain of a move is the
 * difference between two such penalties.
 */
export function penalty(rules: PlacementRules, instance: number, primary: number, secondary: number): number {
  if (rules.empty) return 0;
  const should = broken(rules, instance, primary, secondary, 0, Number.POSITIVE_INFINITY);
  return rule_weights.should * should + rule_weights.must * violations(rules, instance, primary, secondary);
}

/** Returns the penalty of all instances together. A conflict between two instances counts once. */
export function totalPenalty(rules: PlacementRules): number {
  if (rules.empty) return 0;
  let total = rule_weights.must * allLackedDevices(rules);
  for (let i = 0; i < rules.primary.length; i++) {
    const [primary, secondary] = [rules.primary[i]!, rules.secondary[i]!];
    if (primary < 0 || (rules.asks[i] === 0 && !rules.spread.any)) continue;
    const weigh = (must: number): number =>
      brokenPairs(rules, i, primary, must, Number.POSITIVE_INFINITY) / 2 +
      brokenNodes(rules, i, primary, secondary, must) +
      brokenSpread(rules, i, primary, secondary, must);
    total +=
      rule_weights.should * weigh(0) + rule_weights.must * (weigh(1) + brokenUnknown(rules, i, primary));
  }
  if (!rules.capacity.any) return total;
  for (let node = 0; node < rules.capacity.cpus.length; node++)
    total += rule_weights.must * overCapacity(rules, -1, node);
  return total;
}

/**
 * Returns the instances that `must` affinity rules keep on the same node as this one, including itself, in
 * ascending order. None of them can move alone. To move them, remove them all and place the first. The others
 * are then allowed on its node.
 */
export function boundTo(rules: PlacementRules, instance: number): readonly number[] {
  const bound = new Set([instance]);
  for (const each of bound) {
    for (let at = rules.pairs.start[each]!; at < rules.pairs.start[each + 1]!; at++) {
      const { kind, strength, level, members } = rules.pairs.rules[rules.pairs.concerns[at]! >> 1]!;
      if (kind === 'affinity' && strength === 'must' && level === 0)
        for (const member of members) bound.add(member);
    }
  }
  return [...bound].sort((a, b) => a - b);
}

/** Returns the indexes of the hard affinity and anti-affinity rules that apply to the instance. */
export function hardPairRules({ pairs }: PlacementRules, instance: number): readonly number[] {
  const found: number[] = [];
  for (let at = pairs.start[instance]!; at < pairs.start[instance + 1]!; at++) {
    const rule = pairs.concerns[at]! >> 1;
    if (pairs.must[rule] === 1) found.push(rule);
  }
  return found;
}

/**
 * Counts the violations of hard rules if `must` is 1, or of soft rules if it is 0. It may stop once the count
 * exceeds `most`.
 */
function broken(
  rules: PlacementRules,
  instance: number,
  primary: number,
  secondary: number,
  must: number,
  most: number,
): number {
  let found = 0;
  if (rules.asks[instance] === 1) {
    found += brokenNodes(rules, instance, primary, secondary, must);
    if (must === 1)
      found += brokenUnknown(rules, instance, primary) + lackedDevices(rules, instance, primary);
    if (found > most) return found;
    found += brokenPairs(rules, instance, primary, must, most);
    if (found > most) return found;
  }
  if (rules.spread.any) found += brokenSpread(rules, instance, primary, secondary, must);
  if (must === 1 && rules.capacity.any) found += overCapacity(rules, instance, primary);
  return found;
}

function brokenPairs(
  rules: PlacementRules,
  instance: number,
  node: number,
  must: number,
  most: number,
): number {
  const { pairs, primary } = rules;
  const { of } = rules.model.domains;
  const from = primary[instance]!;
  let found = 0;
  for (let at = pairs.start[instance]!; at < pairs.start[instance + 1]!; at++) {
    const concern = pairs.concerns[at]!;
    const rule = concern >> 1;
    if (pairs.must[rule] !== must) continue;
    const carrier = concern & 1;
    const level = pairs.level[rule]!;
    const domain = of[level + node]!;
    const others = carrier === 1 ? pairs.members : pairs.carriers;
    // A placed instance that has the rule's tag (a carrier) is also counted among the instances with the
    // rule's label (the members), so subtract the instance itself.
    const itself = carrier === 1 && from >= 0 ? 1 : 0;
    const itself_there = itself === 1 && of[level + from] === domain ? 1 : 0;
    const there = others[pairs.first[rule]! + domain + 1]! - itself_there;
    if (pairs.anti[rule] === 1) found += there;
    else {
      const all = (carrier === 1 ? pairs.placed_members : pairs.placed_carriers)[rule]! - itself;
      found += domain < 0 ? all : all - there;
    }
    if (found > most) return found;
  }
  return found;
}

/**
 * Counts the instance's hard rules that refer to a kind of failure domain, such as a rack, which is unknown
 * for this node. They count as broken, because they cannot be verified.
 */
function brokenUnknown({ pairs, model }: PlacementRules, instance: number, node: number): number {
  let found = 0;
  for (let at = pairs.start[instance]!; at < pairs.start[instance + 1]!; at++) {
    const concern = pairs.concerns[at]!;
    const rule = concern >> 1;
    if ((concern & 1) === 1 && pairs.must[rule] === 1 && model.domains.of[pairs.level[rule]! + node]! < 0)
      found += 1;
  }
  return found;
}

function brokenNodes(
  rules: PlacementRules,
  instance: number,
  primary: number,
  secondary: number,
  must: number,
): number {
  const { nodes } = rules;
  let found = 0;
  const outside = (set: number, node: number): number =>
    (nodes.sets[set * nodes.words + (node >>> 5)]! >>> (node & 31)) & 1 ? 0 : 1;
  if (must === 1) {
    const set = nodes.must[instance]!;
    if (set < 0) return 0;
    found += outside(set, primary);
    if (secondary >= 0) found += outside(set, secondary);
  } else {
    for (let at = nodes.start[instance]!; at < nodes.start[instance + 1]!; at++)
      found += outside(nodes.should[at]!, primary);
    // The secondary should have the instance's device pools, so that a failover is possible at all.
    if (secondary >= 0 && lacksPool(rules, instance, secondary)) found += 1;
  }
  return found;
}

function brokenSpread(
  rules: PlacementRules,
  instance: number,
  primary: number,
  secondary: number,
  must: number,
): number {
  if (secondary < 0) return 0;
  const { of_instance, of_group } = rules.spread;
  const group = rules.model.cluster.nodes[primary]!.group;
  let found = 0;
  for (const rule of of_instance.get(instance) ?? [])
    if (nearEachOther(rules, rule, primary, secondary, must)) found += 1;
  for (const rule of of_group[group]!) if (nearEachOther(rules, rule, primary, secondary, must)) found += 1;
  return found;
}

/**
 * Returns whether the two nodes break a spread rule, which requires an instance's replicas to be in different
 * failure domains.
 * @param must 1 to check only a hard rule, or 0 to check only a soft rule.
 */
export function nearEachOther(
  rules: PlacementRules,
  { strength, level }: SpreadRule,
  primary: number,
  secondary: number,
  must: number,
): boolean {
  if (secondary < 0) return false;
  if ((strength === 'must') !== (must === 1)) return false;
  const { of, names } = rules.model.domains;
  const start = level * names[0]!.length;
  return (
    of[start + primary] === of[start + secondary] || of[start + primary]! < 0 || of[start + secondary]! < 0
  );
}

function count(rules: PlacementRules, instance: number, node: number, by: 1 | -1): void {
  const { pairs } = rules;
  const { of } = rules.model.domains;
  for (let at = pairs.start[instance]!; at < pairs.start[instance + 1]!; at++) {
    const concern = pairs.concerns[at]!;
    const rule = concern >> 1;
    const domain = pairs.first[rule]! + of[pairs.level[rule]! + node]! + 1;
    pairs.members[domain]! += by;
    pairs.placed_members[rule]! += by;
    if ((concern & 1) === 0) continue;
    pairs.carriers[domain]! += by;
    pairs.placed_carriers[rule]! += by;
  }
  takeDevices(rules, instance, node, by);
  if (rules.capacity.any) take(rules, instance, node, by);
}
