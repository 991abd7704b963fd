/**
 * Finds nodes whose figures do not add up: they have memory or disk space that is neither free nor used by a
 * known instance.
 */

import type { PlacementCluster } from './cluster.ts';
import { demandOf } from './table.ts';

/** Only discrepancies above these amounts are reported. */
const missing_memory_mib = 512;
const missing_disk_mib = 1024;

/**
 * Returns one message for each inconsistent node, in reverse order of the nodes, as Ganeti's placement tools
 * do.
 */
export function inconsistencies(cluster: PlacementCluster): readonly string[] {
  const memory = new Float64Array(cluster.nodes.length);
  const disk = new Float64Array(cluster.nodes.length);
  for (const instance of cluster.instances) {
    if (instance.forthcoming) continue;
    if (demandOf(instance).uses_memory) memory[instance.primary]! += instance.memory_mib;
    disk[instance.primary]! += instance.disk_mib;
    if (instance.secondary >= 0) disk[instance.secondary]! += instance.disk_mib;
  }
  const texts: string[] = [];
  for (const [at, node] of cluster.nodes.entries()) {
    const memory_mib =
      Math.trunc(node.total_memory_mib) - node.node_memory_mib - node.free_memory_mib - memory[at]!;
    const disk_mib = Math.trunc(node.total_disk_mib) - node.free_disk_mib - disk[at]!;
    if (memory_mib > missing_memory_mib || disk_mib > missing_disk_mib) {
      texts.unshift(
        `node ${node.name} is missing ${memory_mib} MB ram and ${Math.floor(disk_mib / 1024)} GB disk`,
      );
    }
  }
  return texts;
}
