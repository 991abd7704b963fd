/**
 * Calculations for guests with exclusive memory, which is allocated in full when the guest starts. If a guest
 * also has cores for itself, the memory is on their NUMA nodes. It is bound through the cpuset and not
 * through a QEMU memory backend. The guest's RAM blocks are therefore the same as any other guest's, so it
 * can migrate between hosts with and without exclusive resources.
 */
import { readFile } from 'node:fs/promises';
import { hugeMounts } from '../../../process/cpu-topology.ts';
import type { GuestSpec } from '../../types.ts';
import { ifThere } from './bind-threads.ts';

type Guest = Pick<GuestSpec, 'memory_mib' | 'hvparams' | 'exclusive_memory'>;

/** The time that allocating guest memory takes. The kernel clears about 1 GiB per second and thread. */
const allocation_ms_per_mib = 1;

/** The page size of the hugetlbfs that `mem_path` is on; 0 for ordinary memory. */
export function hugePageKib(hvparams: Guest['hvparams'], mounts?: string): number {
  const path = String(hvparams['mem_path'] ?? '');
  if (path === '') return 0;
  return hugeMounts(mounts).findLast((mount) => `${path}/`.startsWith(`${mount.path}/`))?.page_kib ?? 0;
}

/** How much longer QEMU may take to start because it allocates all memory first. */
export function allocationMs({ memory_mib, hvparams, exclusive_memory }: Guest): number {
  return exclusive_memory || hvparams['mem_path'] ? memory_mib * allocation_ms_per_mib : 0;
}

/**
 * Returns the MiB that a starting guest has not allocated yet.
 * @param pid The PID of its QEMU, or undefined if it has no process yet.
 */
export async function unallocatedMib({ memory_mib }: Guest, pid: number | undefined): Promise<number> {
  const status = pid === undefined ? null : await ifThere(readFile(`/proc/${pid}/status`, 'latin1'));
  const sizes = [...(status ?? '').matchAll(/^(?:RssAnon|RssShmem|HugetlbPages):\s+(\d+) kB/gm)];
  return Math.max(0, memory_mib - Math.floor(sizes.reduce((sum, [, kib]) => sum + Number(kib), 0) / 1024));
}
