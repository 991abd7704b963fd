/**
 * Shortens names by removing the domain that all nodes and instances of a cluster share. Ganeti's htools show
 * and accept such short names.
 */
import type { PlacementCluster } from '../model/cluster.ts';

/** Returns the longest common suffix that begins with a dot, or an empty string if there is none. */
export function commonDomain(names: readonly string[]): string {
  const [first, ...others] = names;
  if (first === undefined) return '';
  for (let at = first.indexOf('.'); at !== -1; at = first.indexOf('.', at + 1)) {
    const ending = first.slice(at);
    if (others.every((name) => name.endsWith(ending))) return ending;
  }
  return '';
}

/** The domain of all nodes and instances. */
export function clusterDomain(cluster: PlacementCluster): string {
  return commonDomain([...cluster.nodes, ...cluster.instances].map(({ name }) => name));
}

export function shortName(name: string, domain: string): string {
  return name.slice(0, name.length - domain.length);
}
