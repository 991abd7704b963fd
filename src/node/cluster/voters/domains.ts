/**
 * Determines a node's failure domains by Ganeti's convention. With the cluster tag `htools:nlocation:PREFIX`,
 * every node tag `PREFIX:…` names a domain, such as a rack or a power feed. A node may be in several domains.
 * Without such a cluster tag, the node groups are the domains, because the hosts of a group tend to share a
 * room and a switch.
 */
const convention = 'htools:nlocation:';

/** @param node The node's tags, and the name of its group. */
export function failureDomains(
  cluster_tags: readonly string[],
  node: { readonly tags: readonly string[]; readonly group: string },
): readonly string[] {
  const prefixes = cluster_tags
    .filter((tag) => tag.startsWith(convention))
    .map((tag) => `${tag.slice(convention.length)}:`);
  if (prefixes.length === 0) return [`group ${node.group}`];
  return node.tags.filter((tag) => prefixes.some((prefix) => tag.startsWith(prefix)));
}
