/**
 * Checks the resources other than memory and CPUs that a guest needs to start on a node: huge pages, and
 * devices and ports that guests cannot share.
 */
import type { HugePool, PlacementInstance, PlacementNode } from './cluster.ts';
import type { Table } from './table.ts';

function poolOf({ huge_pages = [] }: PlacementNode, { mem_path }: PlacementInstance): HugePool | undefined {
  if (mem_path === undefined) return undefined;
  return huge_pages.find(({ paths }) => paths.some((path) => `${mem_path}/`.startsWith(`${path}/`)));
}

export const hasClaims = ({ claims, mem_path, status }: PlacementInstance): boolean =>
  status === 'running' && (claims !== undefined || mem_path !== undefined);

/**
 * Returns why a node cannot provide these resources alongside the guests that the cluster model (`table`) has
 * on it, or null if it can. The text is worded to follow the node's name.
 */
export function whyNoClaim(table: Table, index: number, node: number): string | null {
  const { instances, nodes } = table.cluster;
  const instance = instances[index];
  if (instance === undefined || !hasClaims(instance)) return null;
  const others = instances.filter(
    (other, at) => table.primary[at] === node && at !== index && hasClaims(other),
  );
  for (const claim of instance.claims ?? []) {
    const holder = others.find(({ claims }) => claims?.includes(claim));
    if (holder !== undefined) return `cannot start it: ${holder.name} needs ${claim} there too`;
  }
  const pool = poolOf(nodes[node]!, instance);
  const hasPages = (one: PlacementInstance): boolean => one.has_memory === true && one.primary === node;
  if (pool === undefined || hasPages(instance)) return null;
  const promised_mib = others
    .filter((other) => !hasPages(other) && poolOf(nodes[node]!, other) === pool)
    .reduce((sum, { memory_mib }) => sum + memory_mib, 0);
  const free_mib = Math.max(0, pool.free_mib - promised_mib);
  if (instance.memory_mib <= free_mib) return null;
  return `cannot start it: it needs ${instance.memory_mib} MiB of huge pages, but ${free_mib} MiB would be free`;
}
