/**
 * Gives the guests' cgroups the cpuset controller of cgroup v2. The keeper, the host's supervisor process,
 * writes a guest's first CPUs and its NUMA nodes while the cgroup is still empty. The node's agent may change
 * the CPUs later. Nobody changes the NUMA nodes, because the kernel would then move the guest's pages, and
 * freezing the guest to fence it could have to wait for that.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Cpuset } from '../drivers/process/types.ts';
import type { Freezer } from './freezer.ts';

const read = (dir: string, file: string): string => readFileSync(join(dir, file), 'latin1').trim();
const isOffered = (dir: string): boolean => read(dir, 'cgroup.controllers').split(' ').includes('cpuset');

/**
 * Enables the cpuset controller for the guests' cgroups. Call it before the keeper starts any process.
 * @returns `on`, or `off:` with the reason. Guests are then bound to CPUs only by their affinity.
 */
export function enableCpusets({ kind, base, former_base }: Freezer): string {
  if (kind !== 'cgroup-v2') return 'off: no cgroup v2';
  try {
    // Read this process's allowed CPUs, to apply them to the cpusets. Linux 6.1 forgets a process's affinity
    // (`CPUAffinity=`, `isolcpus`) when the process enters a cpuset.
    const allowed = /^Cpus_allowed_list:\s*(\S+)/m.exec(read('/proc/self', 'status'))?.[1] ?? '';
    const is_in_unit = former_base !== undefined;
    if (is_in_unit && isOffered(dirname(base))) enableInUnit(dirname(base), allowed);
    if (!isOffered(base)) return 'off: the controller is not available';
    // With processes of its own, the cgroup would become the root of a threaded tree, and no guest could
    // start in it.
    if (read(base, 'cgroup.procs') !== '') return `off: ${base} contains processes`;
    writeFileSync(join(base, 'cpuset.cpus'), allowed);
    writeFileSync(join(base, 'cgroup.subtree_control'), '+cpuset');
    return 'on';
  } catch (error) {
    // Fencing does not need cpusets, so the keeper must start without them.
    return `off: ${(error as Error).message}`;
  }
}

/** A cgroup that passes a controller on cannot contain processes, so the keeper moves one level down. */
function enableInUnit(unit: string, allowed: string): void {
  const own = join(unit, 'keeper');
  mkdirSync(own, { recursive: true });
  writeFileSync(join(own, 'cgroup.procs'), String(process.pid));
  writeFileSync(join(unit, 'cgroup.subtree_control'), '+cpuset');
  writeFileSync(join(own, 'cpuset.cpus'), allowed);
}

/**
 * Sets the CPUs and NUMA nodes of the cgroup `dir`. It does nothing without the controller. An empty list
 * means all, and clears what an earlier guest of that name left.
 */
export function setCpuset(dir: string, { cpus, mems }: Cpuset = { cpus: '', mems: '' }): void {
  if (dir === '' || !existsSync(join(dir, 'cpuset.cpus'))) return;
  writeFileSync(join(dir, 'cpuset.cpus'), `${cpus}\n`);
  writeFileSync(join(dir, 'cpuset.mems'), `${mems}\n`);
}
