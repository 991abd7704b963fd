/**
 * The vCPUs and memory of a guest as QEMU is told of them, and how far they can change while it runs. Pure.
 *
 * A guest always has the first `vcpus` of its possible vCPUs, so a copy on another host needs only their
 * number. Added memory comes as modules, which the copy gets with the same names and addresses.
 */

import { bytes_per_mib } from '../../../../text/quantities.ts';
import type { GuestSpec, MemoryModule } from '../../types.ts';
import { str } from './guest-devices.ts';

type Options = Readonly<Record<string, unknown>>;

// Never change these two: a copy of a running guest must have as many.
const module_slots = 32;
const most_queues = 16;

/** Linux ignores a module that is not made of whole memory blocks. */
export const module_step_mib = 128;

const modulesOf = (guest: GuestSpec): readonly MemoryModule[] => guest.memory_modules ?? [];

export const bootMemoryMib = (guest: GuestSpec): number =>
  modulesOf(guest).reduce((rest, { size_mib }) => rest - size_mib, guest.memory_mib);

/** 0 if the guest was started without a maximum, or above it. */
export function mostVcpus({ hvparams, vcpus }: GuestSpec): number {
  const most = Number(hvparams['max_vcpus'] ?? 0);
  return most >= vcpus ? most : 0;
}

/** 0 if the guest was started without a maximum, or with no less than it. */
export function mostMemoryMib(guest: GuestSpec): number {
  const most_mib = Number(guest.hvparams['max_memory'] ?? 0);
  return most_mib > bootMemoryMib(guest) ? most_mib : 0;
}

export const moduleId = (slot: number): string => `skein-dimm${slot}`;
export const backendId = (slot: number): string => `skein-mem${slot}`;

/** Of one module: the host's memory behind it, and the device that the guest sees. */
export function moduleParts(
  { hvparams }: GuestSpec,
  { slot, size_mib, address }: Omit<MemoryModule, 'address'> & { readonly address?: number },
): { readonly backend: Options; readonly device: Options } {
  const path = str(hvparams, 'mem_path');
  const kind =
    path === ''
      ? { 'qom-type': 'memory-backend-ram' }
      : { 'qom-type': 'memory-backend-file', 'mem-path': path, prealloc: true };
  const memdev = backendId(slot);
  return {
    backend: { ...kind, id: memdev, size: size_mib * bytes_per_mib },
    device: { driver: 'pc-dimm', id: moduleId(slot), memdev, slot, ...(address && { addr: address }) },
  };
}

/**
 * By default, QEMU gives these devices a queue for each vCPU that it is started with. A copy would get
 * another number.
 */
function fixedQueues(guest: GuestSpec): readonly string[] {
  const queues = Math.min(mostVcpus(guest), most_queues);
  if (queues === 0) return [];
  return ['virtio-blk-device.num-queues', 'virtio-scsi-device.num_queues'].flatMap((property) => [
    '-global',
    `${property}=${queues}`,
  ]);
}

export function sizeArguments(guest: GuestSpec): readonly string[] {
  const topology = ['sockets', 'cores', 'threads']
    .map((level) => [level, Number(guest.hvparams[`cpu_${level}`] ?? 0)] as const)
    .concat([['maxcpus', mostVcpus(guest)]])
    .filter(([, number]) => number > 0)
    .map(([level, number]) => `,${level}=${number}`);
  const most_mib = mostMemoryMib(guest);
  const slots = most_mib === 0 ? '' : `,slots=${module_slots},maxmem=${most_mib}M`;
  return [
    '-smp',
    `${guest.vcpus}${topology.join('')}`,
    ...fixedQueues(guest),
    '-m',
    `size=${bootMemoryMib(guest)}M${slots}`,
    ...modulesOf(guest).flatMap((module) => {
      const { backend, device } = moduleParts(guest, module);
      return ['-object', JSON.stringify(backend), '-device', JSON.stringify(device)];
    }),
  ];
}

/** Undefined if all are in use. */
export function freeModuleSlot(guest: GuestSpec): number | undefined {
  return [...Array(module_slots).keys()].find((slot) => !modulesOf(guest).some((each) => each.slot === slot));
}

/** Why the running guest cannot get this number of vCPUs, which differs from its own; null if it can. */
export function vcpuProblem(guest: GuestSpec, accel: 'kvm' | 'tcg', vcpus: number): string | null {
  const most = mostVcpus(guest);
  if (most === 0) return 'it was started without max_vcpus, or with more vCPUs than that';
  if (vcpus > most) return `it was started with max_vcpus=${most}`;
  if (guest.exclusive !== undefined) return 'it has exclusive CPUs';
  if (str(guest.hvparams, 'cpu_mask').includes(':')) return 'its cpu_mask pins each vCPU separately';
  if (vcpus < guest.vcpus && accel === 'tcg') return 'QEMU can crash when it removes an emulated vCPU';
  return null;
}

/** Why the running guest cannot get this much memory, which differs from its own; null if it can. */
export function memoryProblem(guest: GuestSpec, memory_mib: number): string | null {
  if (memory_mib < guest.memory_mib)
    return 'memory cannot be unplugged, but skein instance modify -m shrinks a running guest';
  const most_mib = mostMemoryMib(guest);
  if (most_mib === 0) return 'it was started without max_memory, or with at least that much memory';
  if (memory_mib > most_mib) return `it was started with max_memory=${most_mib}`;
  if (guest.exclusive !== undefined)
    return 'it has exclusive CPUs, which are chosen together with its memory';
  if (guest.exclusive_memory) return 'it has exclusive memory';
  if (memory_mib - guest.memory_mib < module_step_mib)
    return `memory is added in multiples of ${module_step_mib} MiB`;
  if (freeModuleSlot(guest) === undefined) return `all of its ${module_slots} memory slots are in use`;
  return null;
}
