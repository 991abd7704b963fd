/** Finds the threads of a QEMU that run guest code, without asking QEMU. */
import { readdirSync } from 'node:fs';
import { readProc } from '../../../host/host-counters.ts';

/**
 * Returns the IDs of the vCPU threads. QEMU names them `CPU 0/KVM`, or `ALL CPUs/TCG` if one thread emulates
 * all vCPUs.
 */
export function vcpuThreads(pid: number): readonly string[] {
  try {
    return readdirSync(`/proc/${pid}/task`).filter((id) =>
      /^(CPU \d+|ALL CPUs)\//.test(readProc(`${pid}/task/${id}/comm`)),
    );
  } catch {
    return [];
  }
}
