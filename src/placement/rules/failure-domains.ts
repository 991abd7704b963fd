/**
 * Works out the failure domains, which are sets of nodes that fail together. A node is in the domains that
 * its tags name, and in every domain that contains one of those. Domains nest to any depth and may have
 * several parents: a rack is in a room and on a power feed. At each level, a node is in one domain, or its
 * domain is unknown. The first level is always `node`, at which each node is a domain of its own.
 */
import type { PlacementNode } from '../model/cluster.ts';
import { type DomainName, domainName, readRuleTag } from './rule-tags.ts';

export interface FailureDomains {
  /** The names of the levels: `node` first, and then the others in the order in which they were found. */
  readonly levels: readonly string[];
  /**
   * At index `level * nodes + node`: the index of the node's domain in `names[level]`, or -1 if it is
   * unknown.
   */
  readonly of: Int32Array;
  readonly names: readonly (readonly string[])[];
}

/** An invalid or contradictory placement rule: the objects and tags that are involved, and a message. */
export interface RuleError {
  /** The objects that are involved, such as `node n1`, `instance web1` or `the cluster`. */
  readonly objects: readonly string[];
  readonly tags: readonly string[];
  readonly text: string;
}

/** A link to a domain: its `level:domain` key, and the tag that defines the link. */
interface Step {
  readonly key: string;
  readonly tag: string;
}

/** The data that defines failure domains: the cluster's tags and the nodes. */
export interface Located {
  readonly tags: readonly string[];
  readonly nodes: readonly LocatedNode[];
}
type LocatedNode = Pick<PlacementNode, 'name' | 'tags' | 'failure_domains'>;

/**
 * Computes the failure domains. It never throws: invalid tags are reported in `errors` and left out of the
 * result.
 */
export function failureDomains(cluster: Located, errors: RuleError[]): FailureDomains {
  const outer = nesting(cluster.tags, errors);
  const levels = ['node'];
  const names: string[][] = [cluster.nodes.map(({ name }) => name)];
  const placed: Map<string, Step & { readonly domain: string }>[] = cluster.nodes.map((node) => {
    const by_level = new Map<string, Step & { readonly domain: string }>();
    const visit = ({ key, tag }: Step): void => {
      const { level, domain } = fromKey(key);
      const other = by_level.get(level);
      if (other?.domain === domain) return;
      if (other !== undefined) {
        errors.push({
          objects: [`node ${node.name}`],
          tags: [other.tag, tag],
          text: `node ${node.name} is in ${level} ${other.domain} (${other.tag}) and in ${level} ${domain} (${tag}), but can only be in one ${level}`,
        });
        return;
      }
      by_level.set(level, { key, tag, domain });
      for (const step of outer.get(key) ?? []) visit(step);
    };
    for (const step of ownDomains(node, errors)) visit(step);
    return by_level;
  });
  const level_of = new Map<string, number>([['node', 0]]);
  const domain_of = new Map<string, number>();
  for (const by_level of placed) {
    for (const [level, { key, domain }] of by_level) {
      let at = level_of.get(level);
      if (at === undefined) {
        at = levels.push(level) - 1;
        level_of.set(level, at);
        names.push([]);
      }
      if (!domain_of.has(key)) domain_of.set(key, names[at]!.push(domain) - 1);
    }
  }
  const count = cluster.nodes.length;
  const of = new Int32Array(levels.length * count).fill(-1);
  placed.forEach((by_level, node) => {
    of[node] = node;
    for (const [level, { key }] of by_level) of[level_of.get(level)! * count + node] = domain_of.get(key)!;
  });
  return { levels, of, names };
}

/** Whether nodes of one domain of the level `inner` are always in one domain of `outer` too. */
export function impliesLevel(domains: FailureDomains, inner: number, outer: number): boolean {
  if (inner === outer || inner === 0) return true;
  const count = domains.names[0]!.length;
  const outer_of = new Map<number, number>();
  for (let node = 0; node < count; node++) {
    const within = domains.of[inner * count + node]!;
    const beyond = domains.of[outer * count + node]!;
    if (within < 0) continue;
    if (beyond < 0 || (outer_of.get(within) ?? beyond) !== beyond) return false;
    outer_of.set(within, beyond);
  }
  return true;
}

/**
 * Returns the parent domains of each domain. A link that would close a cycle is dropped, with an error that
 * names all tags of the cycle.
 */
function nesting(tags: readonly string[], errors: RuleError[]): ReadonlyMap<string, readonly Step[]> {
  const outer = new Map<string, Step[]>();
  for (const tag of tags) {
    const read = readRuleTag(tag, 'cluster');
    if (read === null || !('rule' in read) || read.rule.kind !== 'nested') continue;
    const steps = outer.get(toKey(read.rule.inner)) ?? [];
    steps.push({ key: toKey(read.rule.outer), tag });
    outer.set(toKey(read.rule.inner), steps);
  }
  const done = new Set<string>();
  const way: Step[] = [];
  const walk = (key: string): void => {
    if (done.has(key)) return;
    const kept: Step[] = [];
    for (const step of outer.get(key) ?? []) {
      way.push({ key, tag: step.tag });
      const from = way.findIndex((before) => before.key === step.key);
      if (from >= 0) {
        const circle = way.slice(from).map(({ tag }) => tag);
        errors.push({
          objects: ['the cluster'],
          tags: circle,
          text: `the cluster tags ${circle.join(', ')} form a cycle: they put ${shown(step.key)} inside itself`,
        });
      } else {
        walk(step.key);
        kept.push(step);
      }
      way.pop();
    }
    outer.set(key, kept);
    done.add(key);
  };
  for (const key of [...outer.keys()]) walk(key);
  return outer;
}

function ownDomains(node: LocatedNode, errors: RuleError[]): readonly Step[] {
  const steps: Step[] = [];
  for (const entry of node.failure_domains) {
    const name = domainName(entry.split(':'));
    if (name !== null) steps.push({ key: toKey(name), tag: entry });
    else
      errors.push({
        objects: [`node ${node.name}`],
        tags: [entry],
        text: `node ${node.name} has the failure domain ${entry}: expected LEVEL:DOMAIN`,
      });
  }
  for (const tag of node.tags) {
    const read = readRuleTag(tag, 'node');
    if (read !== null && 'rule' in read && read.rule.kind === 'domain')
      steps.push({ key: toKey(read.rule), tag });
  }
  return steps;
}

/**
 * Returns the key `level:domain`. It is unambiguous: neither part can contain a colon, because the tag was
 * split at colons.
 */
function toKey({ level, domain }: DomainName): string {
  return `${level}:${domain}`;
}

function fromKey(key: string): DomainName {
  const [level, domain] = key.split(':');
  return { level: level!, domain: domain! };
}

function shown(key: string): string {
  return key.replace(':', ' ');
}
