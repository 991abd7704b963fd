/**
 * Converts the current state of a table, which is the model that the placement algorithms change, back to a
 * cluster description that can be saved or displayed.
 */
import type { PlacementCluster } from './cluster.ts';
import { FREE_DISK, FREE_SPINDLES, STRIDE, type Table } from './table.ts';

/**
 * Returns the given nodes and instances in their current state. As in Ganeti's placement tools, free memory
 * stays as it was reported, because the memory that an instance frees is known only after it has really left.
 * @param nodes The node indexes, in ascending order.
 */
export function currentCluster(
  table: Table,
  nodes: readonly number[],
  instances: readonly number[],
): PlacementCluster {
  const { cluster, state } = table;
  const place = new Map(nodes.map((node, at) => [node, at]));
  return {
    ...cluster,
    nodes: nodes.map((node) => ({
      ...cluster.nodes[node]!,
      offline: table.offline[node] === 1,
      free_disk_mib: state[node * STRIDE + FREE_DISK]!,
      free_spindles: state[node * STRIDE + FREE_SPINDLES]!,
    })),
    instances: instances.map((instance) => ({
      ...cluster.instances[instance]!,
      primary: place.get(table.primary[instance]!) ?? -1,
      secondary: place.get(table.secondary[instance]!) ?? -1,
    })),
  };
}
