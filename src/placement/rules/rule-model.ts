/**
 * Builds the model of a cluster's placement rules from its tags. The names of instances, nodes, levels and
 * domains are resolved to indexes. A tag that is malformed or names something that does not exist is an
 * error. `rule-conflicts.ts` checks whether rules contradict each other.
 */
import type { PlacementCluster } from '../model/cluster.ts';
import { type FailureDomains, failureDomains, type RuleError } from './failure-domains.ts';
import { type RuleTag, readRuleTag, type Strength, type TaggedObject } from './rule-tags.ts';

/**
 * An affinity or anti-affinity rule. It applies between each of its `carriers` and every other one of its
 * `members`.
 */
export interface PairRule {
  readonly kind: 'affinity' | 'anti-affinity';
  readonly strength: Strength;
  readonly label: string;
  /**
   * The level of failure domains at which the rule applies, as an index into {@link FailureDomains.levels}.
   */
  readonly level: number;
  readonly tag: string;
  /** The instances that have this rule's tag. */
  readonly carriers: readonly number[];
  /** The instances that have the rule's label in any tag. They include the carriers. */
  readonly members: readonly number[];
}

/** The nodes that an instance requires or prefers. Several tags of the same kind are alternatives. */
export interface NodeRule {
  readonly instance: number;
  readonly strength: Strength;
  readonly tags: readonly string[];
  readonly nodes: ReadonlySet<number>;
}

/** A rule that the two replicas of an instance be in different failure domains of a level. */
export interface SpreadRule {
  readonly strength: Strength;
  readonly level: number;
  readonly tag: string;
}

export interface RuleModel {
  readonly cluster: PlacementCluster;
  readonly domains: FailureDomains;
  readonly pairs: readonly PairRule[];
  readonly nodes: readonly NodeRule[];
  /** The spread rules by instance. An instance without any has no entry. */
  readonly spread: ReadonlyMap<number, readonly SpreadRule[]>;
  /** The spread rules of each group, including those of the cluster. */
  readonly group_spread: readonly (readonly SpreadRule[])[];
  /** The dedicated resources that each instance requests, by instance index. */
  readonly exclusive: ReadonlyMap<number, ReadonlySet<'cpu' | 'memory' | 'numa'>>;
  /** For each group, the resources that are dedicated to every instance on its nodes. */
  readonly group_exclusive: readonly (readonly ('cpu' | 'memory' | 'numa')[])[];
  /** The CPU topology of each node. A value is 1 if the node does not report it and no tag sets it. */
  readonly threads_per_core: readonly number[];
  readonly numa_nodes: readonly number[];
  readonly errors: readonly RuleError[];
  /**
   * Messages about unknown tags that begin with `skein:`. They may be misspelt or come from a later version.
   */
  readonly warnings: readonly string[];
}

export function ruleModel(cluster: PlacementCluster): RuleModel {
  const errors: RuleError[] = [];
  const warnings: string[] = [];
  const domains = failureDomains(cluster, errors);
  const known: Known = {
    nodes: new Map(cluster.nodes.map(({ name }, at) => [name, at])),
    levels: new Map(domains.levels.map((level, at) => [level, at])),
    domains,
  };
  const read = (on: TaggedObject, name: string, tags: readonly string[]): readonly Tagged[] =>
    readTags(on, name, tags, known, errors, warnings);

  const of_cluster = spreadRules(read('cluster', '', cluster.tags));
  const of_groups = cluster.groups.map(({ name, tags }) => read('group', name, tags));
  const group_spread = of_groups.map((own) => [...of_cluster, ...spreadRules(own)]);
  const group_exclusive = of_groups.map((own) =>
    own.flatMap(({ rule }) => (rule.kind === 'exclusive' ? [rule.what] : [])),
  );
  const threads_per_core: number[] = [];
  const numa_nodes: number[] = [];
  for (const node of cluster.nodes) {
    const own = read('node', node.name, node.tags);
    threads_per_core.push(node.threads_per_core ?? countOf(own, 'threads-per-core'));
    numa_nodes.push(node.numa_nodes ?? countOf(own, 'numa-nodes'));
  }

  const labels = new Map<string, Set<number>>();
  const pairs = new Map<string, { readonly rule: Omit<PairRule, 'members'>; readonly carriers: number[] }>();
  const nodes: NodeRule[] = [];
  const spread = new Map<number, readonly SpreadRule[]>();
  const exclusive = new Map<number, Set<'cpu' | 'memory' | 'numa'>>();
  cluster.instances.forEach(({ name, tags }, instance) => {
    const own = read('instance', name, tags);
    if (own.length === 0) return;
    for (const { tag, rule, level } of own) {
      if (rule.kind === 'exclusive')
        exclusive.set(instance, (exclusive.get(instance) ?? new Set()).add(rule.what));
      if (rule.kind !== 'affinity' && rule.kind !== 'anti-affinity' && rule.kind !== 'label') continue;
      labels.set(rule.label, (labels.get(rule.label) ?? new Set()).add(instance));
      if (rule.kind === 'label') continue;
      const { kind, strength, label } = rule;
      const same = `${kind}:${strength}:${level}:${label}`;
      const carriers = pairs.get(same)?.carriers ?? [];
      if (carriers.at(-1) !== instance) carriers.push(instance);
      pairs.set(same, { rule: { kind, strength, label, level, tag, carriers }, carriers });
    }
    nodes.push(...nodeRules(instance, own, known));
    const own_spread = spreadRules(own);
    if (own_spread.length > 0) spread.set(instance, own_spread);
  });
  return {
    cluster,
    domains,
    pairs: [...pairs.values()].map(({ rule }) => ({
      ...rule,
      members: [...labels.get(rule.label)!].sort((a, b) => a - b),
    })),
    nodes,
    spread,
    group_spread,
    exclusive,
    group_exclusive,
    threads_per_core,
    numa_nodes,
    errors,
    warnings,
  };
}

interface Known {
  readonly nodes: ReadonlyMap<string, number>;
  readonly levels: ReadonlyMap<string, number>;
  readonly domains: FailureDomains;
}

interface Tagged {
  readonly tag: string;
  readonly rule: RuleTag;
  /** The index of the failure domain level that the tag names, or 0 if it names none. */
  readonly level: number;
}

const no_tags: readonly Tagged[] = [];

function readTags(
  on: TaggedObject,
  name: string,
  tags: readonly string[],
  known: Known,
  errors: RuleError[],
  warnings: string[],
): readonly Tagged[] {
  let found: Tagged[] | null = null;
  for (const tag of tags) {
    const read = readRuleTag(tag, on);
    if (read === null) continue;
    const object = on === 'cluster' ? 'the cluster' : `${on} ${name}`;
    const refuse = (expected: string): void => {
      errors.push({
        objects: [object],
        tags: [tag],
        text: `${object} has the tag ${tag}: expected ${expected}`,
      });
    };
    if ('unknown' in read) {
      warnings.push(`${object} has the tag ${tag}, which is not a placement rule in this release`);
    } else if ('wrong' in read) {
      refuse(read.wrong);
    } else {
      const unknown = unknownName(read.rule, known);
      if (unknown !== null) refuse(unknown);
      else {
        found ??= [];
        found.push({ tag, rule: read.rule, level: levelOf(read.rule, known) });
      }
    }
  }
  return found ?? no_tags;
}

/**
 * If the rule names an unknown node, level or domain, returns a text that says what was expected. Otherwise
 * returns null.
 */
function unknownName(rule: RuleTag, known: Known): string | null {
  if (rule.kind === 'node') {
    return known.nodes.has(rule.node) ? null : `a node name, but there is no node ${rule.node}`;
  }
  if (rule.kind === 'domain' || rule.kind === 'nested' || !('level' in rule)) return null;
  const level = known.levels.get(rule.level);
  if (level === undefined)
    return `a failure domain level in use (${known.domains.levels.join(', ')}), but no node has ${rule.level}`;
  if (rule.kind === 'within' && !known.domains.names[level]!.includes(rule.domain))
    return `an existing ${rule.level}, but no node is in ${rule.domain}`;
  return null;
}

function levelOf(rule: RuleTag, known: Known): number {
  return 'level' in rule ? (known.levels.get(rule.level) ?? 0) : 0;
}

function spreadRules(tagged: readonly Tagged[]): readonly SpreadRule[] {
  return tagged.flatMap(({ tag, rule, level }) =>
    rule.kind === 'spread' ? [{ strength: rule.strength, level, tag }] : [],
  );
}

function countOf(tagged: readonly Tagged[], kind: 'threads-per-core' | 'numa-nodes'): number {
  for (const { rule } of tagged) if (rule.kind === kind) return rule.count;
  return 1;
}

/**
 * Builds the node rules of an instance. Tags that name single nodes are alternatives, as are tags that name
 * domains of the same level. Rules for different levels must all be satisfied.
 */
function nodeRules(instance: number, own: readonly Tagged[], known: Known): readonly NodeRule[] {
  const found = new Map<string, { strength: Strength; tags: string[]; nodes: Set<number> }>();
  const count = known.domains.names[0]!.length;
  for (const { tag, rule, level } of own) {
    if (rule.kind !== 'node' && rule.kind !== 'within') continue;
    const same = `${rule.strength}:${rule.kind}:${level}`;
    const alternatives = found.get(same) ?? { strength: rule.strength, tags: [], nodes: new Set<number>() };
    alternatives.tags.push(tag);
    if (rule.kind === 'node') {
      alternatives.nodes.add(known.nodes.get(rule.node)!);
    } else {
      const domain = known.domains.names[level]!.indexOf(rule.domain);
      for (let node = 0; node < count; node++)
        if (known.domains.of[level * count + node] === domain) alternatives.nodes.add(node);
    }
    found.set(same, alternatives);
  }
  return [...found.values()].map((rule) => ({ instance, ...rule }));
}
