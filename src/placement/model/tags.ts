/**
 * Interprets Ganeti's `htools:…` cluster tags for placement, and replaces tag names with numbers.
 *
 * - Exclusion tags: two instances with the same exclusion tag must not have the same primary node.
 * - Locations: sets of nodes that fail together. The two replicas of an instance, or two instances with the
 *   same exclusion tag, should not share a location.
 * - Desired locations: where an instance's primary node should be.
 * - Migration tags: tags of a node that the target of a live migration must accept.
 */
import type { PlacementCluster, PlacementInstance } from './cluster.ts';

export interface ClusterTags {
  /**
   * The exclusion tags of each instance, as indexes into `exclusion_names`. Instances that are not placed yet
   * come after the cluster's own.
   */
  readonly exclusion: readonly (readonly number[])[];
  readonly exclusion_names: readonly string[];
  /** The locations of each node, as numbers below `location_count`. */
  readonly locations: readonly (readonly number[])[];
  /**
   * The desired locations of each instance. A location that no node has gets a number from `location_count`
   * upwards.
   */
  readonly desired: readonly (readonly number[])[];
  readonly location_count: number;
  /**
   * 1 at index `source × nodes + target` if a live migration is allowed. Null if all migrations are allowed.
   */
  readonly migration: Uint8Array | null;
}

const exclusion_prefix = 'htools:iextags:';
const location_prefix = 'htools:nlocation:';
const desired_prefix = 'htools:desiredlocation:';
const migration_prefix = 'htools:migration:';
const allow_prefix = 'htools:allowmigration:';

/**
 * Reads the placement tags of the cluster, its nodes and its instances.
 * @param exclusion Additional prefixes of exclusion tags, each including its colon.
 * @param waiting The instances that are on no node yet.
 */
export function readTags(
  cluster: PlacementCluster,
  exclusion: readonly string[] = [],
  waiting: readonly PlacementInstance[] = [],
): ClusterTags {
  const instances = waiting.length === 0 ? cluster.instances : [...cluster.instances, ...waiting];
  const exclusion_prefixes = [
    ...exclusion,
    ...after(cluster.tags, exclusion_prefix).filter((one) => one !== ''),
  ];
  const desired_prefixes = after(cluster.tags, desired_prefix).filter((one) => one !== '');
  const excluded = new Numbers();
  const places = new Numbers();
  const locations = cluster.nodes.map((node) =>
    domainTags(cluster.tags, location_prefix, node.tags).map((tag) => places.of(tag)),
  );
  const location_count = places.names.length;
  return {
    exclusion: instances.map(({ tags }) =>
      startingWith(tags, exclusion_prefixes).map((tag) => excluded.of(tag)),
    ),
    exclusion_names: excluded.names,
    locations,
    desired: instances.map(({ tags }) =>
      distinct(startingWith(tags, desired_prefixes)).map((tag) => places.of(tag)),
    ),
    location_count,
    migration: migrationTable(cluster),
  };
}

/** Assigns consecutive numbers to names, in the order in which they first appear. */
class Numbers {
  readonly names: string[] = [];
  readonly #of = new Map<string, number>();

  of(name: string): number {
    const found = this.#of.get(name);
    if (found !== undefined) return found;
    this.#of.set(name, this.names.length);
    this.names.push(name);
    return this.names.length - 1;
  }
}

function migrationTable(cluster: PlacementCluster): Uint8Array | null {
  const sent = cluster.nodes.map((node) => domainTags(cluster.tags, migration_prefix, node.tags));
  if (sent.every((tags) => tags.length === 0)) return null;
  const allowed = after(cluster.tags, allow_prefix).flatMap((pair) => {
    const [from, to, ...more] = pair.split('::');
    return from === undefined || to === undefined || more.length > 0 ? [] : [{ from, to }];
  });
  const accepted = sent.map(
    (tags) => new Set([...tags, ...allowed.filter(({ to }) => tags.includes(to)).map(({ from }) => from)]),
  );
  const count = cluster.nodes.length;
  const table = new Uint8Array(count * count);
  for (const [source, tags] of sent.entries()) {
    for (const [target, accepts] of accepted.entries()) {
      if (tags.every((tag) => accepts.has(tag))) table[source * count + target] = 1;
    }
  }
  return table;
}

/** Returns the tags that begin with `prefix`, with the prefix removed. */
function after(tags: readonly string[], prefix: string): readonly string[] {
  return tags.filter((tag) => tag.startsWith(prefix)).map((tag) => tag.slice(prefix.length));
}

/**
 * Returns those of an object's `tags` that have the form `x:…`, where the cluster has a tag that consists of
 * `prefix` and `x`.
 */
function domainTags(
  cluster_tags: readonly string[],
  prefix: string,
  tags: readonly string[],
): readonly string[] {
  return distinct(
    startingWith(
      tags,
      after(cluster_tags, prefix).map((domain) => `${domain}:`),
    ),
  );
}

function startingWith(tags: readonly string[], prefixes: readonly string[]): readonly string[] {
  return prefixes.length === 0 ? [] : tags.filter((tag) => prefixes.some((prefix) => tag.startsWith(prefix)));
}

function distinct(tags: readonly string[]): readonly string[] {
  return tags.length < 2 ? tags : [...new Set(tags)];
}
