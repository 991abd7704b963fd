/**
 * Connects Skein's placement rules to a table, which is the working model of the cluster. The rules track the
 * positions of the table's instances, and the penalty for broken rules is part of the table's score.
 *
 * If the cluster has no rules, the table has no such object and skips these checks. The penalty is kept as a
 * running sum of integers, so it always equals {@link totalPenalty} exactly. It covers the whole cluster even
 * when it is added to the score of one group, because a rule may relate instances of two groups.
 */

import type { PlacementCluster, PlacementInstance } from '../model/cluster.ts';
import type { RuleError } from './failure-domains.ts';
import { breaksNewRule } from './rule-breaches.ts';
import { overCapacity, overCapacityOf, takeSize } from './rule-capacity.ts';
import { lackedDevices } from './rule-devices.ts';
import { ruleFailures } from './rule-failures.ts';
import {
  compileRules,
  copyRules,
  nearEachOther,
  type PlacementRules,
  penalty,
  placed,
  placeViolations,
  removed,
  rule_weights,
  totalPenalty,
  violations,
} from './rules.ts';

export interface TableRules {
  readonly rules: PlacementRules;
  /** The current {@link totalPenalty} of the rules. */
  penalty: number;
  /**
   * The instances that are currently being moved together. They may not break any hard rule on their new
   * node.
   */
  readonly together: Set<number>;
  /**
   * The hypothetical instances that were added, with the newest last. No rule names them, but they use a
   * node's capacity.
   */
  readonly sizes: { readonly size: PlacementInstance; readonly node: number }[];
}

/** Copies the rules for use in a table. Returns null if `rules` is null or empty. */
export function openTableRules(rules: PlacementRules | null): TableRules | null {
  if (rules === null || rules.empty) return null;
  return { rules: copyRules(rules), penalty: totalPenalty(rules), together: new Set(), sizes: [] };
}

/**
 * Returns an independent copy. Hypothetical instances that were already added keep their capacity in it, but
 * cannot be removed.
 */
export function copyTableRules(own: TableRules | null): TableRules | null {
  return own === null
    ? null
    : { rules: copyRules(own.rules), penalty: own.penalty, together: new Set(), sizes: [] };
}

export type ReadRules =
  /** `rules` is null if the cluster has no placement rules. */
  | { readonly rules: PlacementRules | null; readonly warnings: readonly string[] }
  | { readonly errors: readonly RuleError[] };

/** Compiles the rules of a cluster. A quick check skips the work if the cluster has none. */
export function readRules(cluster: PlacementCluster): ReadRules {
  if (!mentionsRules(cluster)) return { rules: null, warnings: [] };
  const compiled = compileRules(cluster);
  if ('errors' in compiled) return compiled;
  return { rules: compiled.rules.empty ? null : compiled.rules, warnings: compiled.warnings };
}

/**
 * Compiles the rules of a live cluster, ignoring invalid or contradictory tags. A tag that names a removed
 * node, for example, must not disable the other rules. Returns null if there are no rules.
 */
export function soundRules(cluster: PlacementCluster): PlacementRules | null {
  let sound = cluster;
  // Repeat, because removing one tag can invalidate another that depends on it.
  for (let turn = 0; turn < max_passes; turn++) {
    const read = readRules(sound);
    if (!('errors' in read)) return read.rules;
    sound = withoutTags(sound, read.errors);
  }
  return null;
}

const max_passes = 10;

function withoutTags(cluster: PlacementCluster, errors: readonly RuleError[]): PlacementCluster {
  const wrong = new Map<string, Set<string>>();
  // Remove the tags from the cluster too, because the cluster's tags also put nodes into failure domains.
  for (const { objects, tags } of errors)
    for (const object of [...objects, 'the cluster']) {
      const found = wrong.get(object) ?? new Set();
      for (const tag of tags) found.add(tag);
      wrong.set(object, found);
    }
  const within = <T extends { readonly name: string; readonly tags: readonly string[] }>(
    all: readonly T[],
    kind: string,
  ): readonly T[] =>
    all.map((one) => {
      const tags = wrong.get(`${kind} ${one.name}`);
      return tags === undefined ? one : { ...one, tags: one.tags.filter((tag) => !tags.has(tag)) };
    });
  return {
    ...cluster,
    tags: cluster.tags.filter((tag) => wrong.get('the cluster')?.has(tag) !== true),
    groups: within(cluster.groups, 'group'),
    nodes: within(cluster.nodes, 'node'),
    instances: within(cluster.instances, 'instance'),
  };
}

function mentionsRules({ tags, groups, nodes, instances }: PlacementCluster): boolean {
  const named = (one: { readonly tags: readonly string[] }): boolean =>
    one.tags.some((tag) => tag.startsWith('skein:'));
  return (
    groups.some((group) => group.policy.memory_ratio !== 1 || named(group)) ||
    named({ tags }) ||
    nodes.some(named) ||
    instances.some((instance) => instance.devices !== undefined || named(instance))
  );
}

/** Returns whether any rule can depend on where the instance is. */
export function isConcerned({ rules }: TableRules, instance: number): boolean {
  return rules.asks[instance] === 1 || rules.spread.any || rules.capacity.any;
}

/**
 * Records the instance's new nodes, and updates the penalty.
 * @param primary The new primary node, or -1 to make the rules ignore the instance.
 */
export function moveTo(own: TableRules, instance: number, primary: number, secondary: number): void {
  const { rules } = own;
  if (rules.primary[instance]! >= 0) {
    const [from, other] = [rules.primary[instance]!, rules.secondary[instance]!];
    const with_it = penalty(rules, instance, from, other);
    removed(rules, instance);
    own.penalty -= with_it - capacityPenalty(rules, from);
  }
  if (primary >= 0) {
    own.penalty += addedPenalty(own, instance, primary, secondary);
    placed(rules, instance, primary, secondary);
  }
}

/** Returns how much the penalty rises if a currently unplaced instance is put on these nodes. */
export function addedPenalty(
  { rules }: TableRules,
  instance: number,
  primary: number,
  secondary: number,
): number {
  return penalty(rules, instance, primary, secondary) - capacityPenalty(rules, primary);
}

function capacityPenalty(rules: PlacementRules, node: number): number {
  return rules.capacity.any ? rule_weights.must * overCapacity(rules, -1, node) : 0;
}

/**
 * Returns whether a hard rule forbids the instance on these nodes. A placed instance may keep the violations
 * that it already has, but a new instance may have none.
 * @param from Its current nodes, or -1 if it is not placed.
 */
export function refuses(
  { rules, together }: TableRules,
  instance: number,
  from: { readonly primary: number; readonly secondary: number },
  primary: number,
  secondary: number,
): boolean {
  // If the instances with which it must stay together have already moved, this instance breaks their affinity
  // on its current node. That must not excuse the same violation on another node.
  if (primary !== from.primary && together.has(instance))
    return violations(rules, instance, primary, secondary) > 0;
  return breaksNewRule(rules, instance, from, primary, secondary);
}

/** Returns one message for each hard rule that the instance would break on these nodes. */
export function reasonsOf(
  { rules }: TableRules,
  instance: number,
  primary: number,
  secondary: number,
): readonly string[] {
  return ruleFailures(rules, instance, primary, secondary)
    .filter(({ strength }) => strength === 'must')
    .map(({ text }) => text);
}

/** Adds a hypothetical instance without tags to a node's capacity sums. `removeNewestSize` undoes this. */
export function addSize(own: TableRules, size: PlacementInstance, node: number): void {
  changeSize(own, size, node, 1);
  own.sizes.push({ size, node });
}

export function removeNewestSize(own: TableRules): void {
  const newest = own.sizes.pop();
  if (newest !== undefined) changeSize(own, newest.size, newest.node, -1);
}

function changeSize(own: TableRules, size: PlacementInstance, node: number, by: 1 | -1): void {
  const { rules } = own;
  if (!rules.capacity.any) return;
  own.penalty -= capacityPenalty(rules, node);
  takeSize(rules, size, node, by);
  own.penalty += capacityPenalty(rules, node);
}

/**
 * Returns whether a hard spread rule of the group or the cluster, which keeps the two replicas in different
 * failure domains, forbids a hypothetical instance on these nodes. Capacity is not checked.
 */
export function spreadRefusesSize({ rules }: TableRules, primary: number, secondary: number): boolean {
  if (secondary < 0 || !rules.spread.any) return false;
  return spreadBroken(rules, primary, secondary, 1) > 0;
}

/** Returns the penalty for the soft spread rules that a hypothetical instance would break on these nodes. */
export function sizePenalty({ rules }: TableRules, primary: number, secondary: number): number {
  if (secondary < 0 || !rules.spread.any) return 0;
  return rule_weights.should * spreadBroken(rules, primary, secondary, 0);
}

function spreadBroken(rules: PlacementRules, primary: number, secondary: number, must: number): number {
  const group = rules.model.cluster.nodes[primary]!.group;
  return rules.model.group_spread[group]!.filter((rule) =>
    nearEachOther(rules, rule, primary, secondary, must),
  ).length;
}

/**
 * Returns the resource that the node would not have enough of under the capacity rules, or null. A lack of
 * devices counts as `rules`, because the htools have no name for it.
 * @param instance The instance's index, or -1 for a hypothetical instance of `size`.
 */
export function lacks(
  { rules }: TableRules,
  instance: number,
  size: PlacementInstance,
  node: number,
): 'memory' | 'cpu' | 'rules' | null {
  if (lackedDevices(rules, instance, node) > 0) return 'rules';
  if (!rules.capacity.any) return null;
  const over = overCapacityOf(rules, instance, size, node);
  return over.memory ? 'memory' : over.cpus || over.numa ? 'cpu' : null;
}

/**
 * Returns whether the instance may restart on `to`, which requires no more violations there than on `from`.
 * Capacity rules are not checked.
 */
export function mayRestart({ rules }: TableRules, instance: number, from: number, to: number): boolean {
  if (instance < 0) return true;
  const there = placeViolations(rules, instance, to, -1);
  return there === 0 || there <= placeViolations(rules, instance, from, -1);
}
