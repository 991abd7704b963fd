/**
 * Finds the nodes whose CPU differs from that of a guest's current host. A guest that uses its host's CPU
 * model can safely migrate, and migrate back, only between identical CPUs.
 */
import { howItMoves, type PlacementCluster } from './cluster.ts';

const none: ReadonlySet<number> = new Set();

/**
 * Returns the nodes with a different CPU than `source`, which an automatic migration avoids if it has an
 * alternative. The set is empty if the CPU does not matter for this instance.
 */
export function withOtherCpu(
  { nodes, instances }: PlacementCluster,
  index: number,
  source: number,
): ReadonlySet<number> {
  const instance = instances[index]!;
  const own = nodes[source]!.cpu_kind;
  if (instance.uses_host_cpu !== true || own === undefined || howItMoves(instance) !== 'migrates')
    return none;
  return new Set(nodes.flatMap(({ cpu_kind = own }, at) => (cpu_kind === own ? [] : at)));
}
