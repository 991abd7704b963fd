/** A node's NUMA nodes as placement sees them. */
import type { Cluster } from '../../config/model.ts';
import { fillHvParam } from '../../config/params.ts';
import type { PlacementNuma } from '../../placement/model/cluster.ts';
import type { ChosenInstance } from '../placement-types.ts';
import type { LiveNode } from '../types.ts';

/**
 * Returns the `mem_path` field for an instance's placement row, or an empty object if the instance uses
 * ordinary memory.
 */
export function memoryPath(
  cluster: Cluster,
  { hypervisor, os = '', hvparams = {} }: ChosenInstance,
): { readonly mem_path?: string } {
  const path = fillHvParam(cluster, { hypervisor, os, hvparams }, 'mem_path');
  return path ? { mem_path: String(path) } : {};
}

/**
 * Describes the NUMA nodes of a host for placement. The memory of guests that are bound to a NUMA node is
 * added to its free memory, because placement subtracts it again while they stay there.
 */
export function numaRows({ numa = [], guests }: Pick<LiveNode, 'numa' | 'guests'>): readonly PlacementNuma[] {
  return numa.map(({ id, cpus, total_mib, free_mib, free_huge_mib }) => {
    const here = guests.filter(({ assignment }) => assignment?.numa_nodes.includes(id));
    const heldMib = (pages: 'normal' | 'huge'): number =>
      here
        .filter(({ assignment }) => assignment?.memory === pages)
        .reduce(
          (sum, { memory_mib, assignment }) => sum + Math.ceil(memory_mib / assignment!.numa_nodes.length),
          0,
        );
    return {
      cpus,
      total_mib,
      memory_mib: Math.min(total_mib, free_mib + heldMib('normal')),
      huge_mib: Math.min(total_mib, free_huge_mib + heldMib('huge')),
      guests: here.map(({ uuid }) => uuid),
    };
  });
}
