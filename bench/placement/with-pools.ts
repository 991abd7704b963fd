/** Spreads the disks of a generated cluster over two storage pools. */
import { type PlacementCluster, takesNodeDisk } from '../../src/placement/model/cluster.ts';

/**
 * Every third instance, including the first, uses both pools. All nodes have both, so all stay candidates.
 */
export function withPools(cluster: PlacementCluster): PlacementCluster {
  const local = ['fast', 'bulk'];
  return {
    ...cluster,
    nodes: cluster.nodes.map((node) => ({
      ...node,
      pools: local.map((name) => ({
        name,
        space: name,
        total_mib: node.total_disk_mib,
        free_mib: node.free_disk_mib,
      })),
    })),
    instances: cluster.instances.map((instance, at) => {
      const both = takesNodeDisk(instance.template) ? local : ['nfs', 'archive'];
      const names = at % 3 === 0 ? both : [both[at % 2]!];
      return {
        ...instance,
        pools: names.map((pool) => ({ pool, size_mib: instance.disk_mib / names.length })),
      };
    }),
  };
}
