/** NUMA nodes and pinned CPUs as placement sees them. */

import { parseCpuMask } from '../../config/hypervisors/cpu-mask.ts';
import type { Cluster } from '../../config/model.ts';
import { fillHvParam } from '../../config/params.ts';
import type { PlacementInstance, PlacementNuma } from '../../placement/model/cluster.ts';
import type { ChosenInstance } from '../placement-types.ts';
import type { LiveNode } from '../types.ts';
import { exclusiveByTags } from './exclusive.ts';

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

type CpuFields = Pick<PlacementInstance, 'cpu_masks' | 'own_cpus'>;

const cpuSets = (mask: string): readonly (readonly number[])[] =>
  mask === 'all' ? [] : (parseCpuMask(mask) ?? []).filter((entry) => entry !== 'all');

/** Returns the fields of an instance's placement row that say which host CPUs it needs. */
export function cpuFields(
  cluster: Cluster,
  { hypervisor, os = '', hvparams = {}, tags }: ChosenInstance,
): CpuFields {
  if (exclusiveByTags(tags).exclusive) return { own_cpus: [] };
  const cpu_masks = cpuSets(String(fillHvParam(cluster, { hypervisor, os, hvparams }, 'cpu_mask') || 'all'));
  return cpu_masks.length > 0 ? { cpu_masks } : {};
}

export const heldCpus = (guest: LiveNode['guests'][number] | undefined): CpuFields =>
  guest?.assignment ? { own_cpus: cpuSets(guest.assignment.cpus).flat() } : {};
