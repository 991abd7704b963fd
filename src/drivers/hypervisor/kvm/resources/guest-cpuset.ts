/**
 * Changes the CPUs in the cpuset of a running guest. The supervisor process that starts guests creates that
 * cpuset (src/keeper/cpusets.ts).
 */
import { readFile, writeFile } from 'node:fs/promises';
import { type CpuSet, showCpuList } from '../../../../config/hypervisors/cpu-mask.ts';
import { ifThere } from './bind-threads.ts';

async function cgroupOf(pid: number): Promise<string> {
  const text = await ifThere(readFile(`/proc/${pid}/cgroup`, 'utf8'));
  return /^0::(.*)$/m.exec(text ?? '')?.[1] ?? '';
}

/** Does nothing if the guest has no cgroup of its own, or if that has no cpuset. */
export async function setCpusetCpus(pid: number, cpus: CpuSet): Promise<void> {
  const cgroup = await cgroupOf(pid);
  if (!/\/skein-[0-9a-f]+\/[^/]+$/.test(cgroup) || cgroup === (await cgroupOf(process.pid))) return;
  await ifThere(writeFile(`/sys/fs/cgroup${cgroup}/cpuset.cpus`, showCpuList(cpus), { flag: 'r+' }));
}
