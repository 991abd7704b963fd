/**
 * Computes a project's usage as docs/guide/projects.md defines it. It deliberately shares no code and no
 * index with src/config/projects, which it is used to check.
 */
import type { StateView } from '../../../src/config/api.ts';

export const resources = ['instances', 'vcpus', 'memory', 'disk', 'addresses'] as const;
export type Amounts = Record<(typeof resources)[number], number>;

/** @param without the UUIDs of instances that are left out */
export function countUsage(state: StateView, project: string, without: readonly string[] = []): Amounts {
  const used = { instances: 0, vcpus: 0, memory: 0, disk: 0, addresses: 0 };
  const isOwn = (instance: string): boolean =>
    !without.includes(instance) && state.get('instances', instance)?.project === project;
  for (const { uuid, beparams, nics, retired, running_size } of state.list('instances')) {
    if (!isOwn(uuid)) continue;
    const { vcpus, maxmem } = { vcpus: 1, maxmem: 128, ...state.list('cluster')[0]!.beparams, ...beparams };
    const addresses = [...nics, ...(retired?.nics ?? [])].flatMap(({ network, ip, more_ips = [] }) =>
      ip === null ? [] : [ip, ...more_ips].map((address) => `${address} in ${network}`),
    );
    used.instances += 1;
    used.vcpus += Math.max(Number(vcpus), running_size?.vcpus ?? 0);
    used.memory += Math.max(Number(maxmem), running_size?.maxmem ?? 0);
    used.addresses += new Set(addresses).size;
  }
  for (const { instance, detached, size } of state.list('disks'))
    if (isOwn(instance) || detached?.project === project) used.disk += size;
  for (const { instance, name, status, volumes } of state.list('snapshots'))
    if (isOwn(instance) && status !== 'removing' && !name.startsWith('clone-job-'))
      for (const { size } of volumes) used.disk += size;
  for (const image of state.list('images'))
    if (image.project === project) used.disk += Math.ceil(image.file_bytes / 1_048_576);
  return used;
}
