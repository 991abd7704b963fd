/**
 * Builds QEMU's options for the vCPUs and memory of a guest, and decides how far they can change while it
 * runs. This module does no I/O.
 *
 * A guest always has the first `vcpus` of its possible vCPUs, so the target of a migration needs only their
 * number. Memory is added as modules, which the target creates with the same names and addresses.
 */

import { bytes_per_mib } from '../../../../text/quantities.ts';
import type { GuestSpec, MemoryModule } from '../../types.ts';
import { str } from './guest-devices.ts';

type Options = Readonly<Record<string, unknown>>;

// Never change these two constants. The target of a migration must use the same numbers as the running guest.
const module_slots = 32;
const max_queues = 16;

/** Linux ignores a module that is not made of whole memory blocks. */
export const module_step_mib = 128;

const modulesOf = (guest: GuestSpec): readonly MemoryModule[] => guest.memory_modules ?? [];

export const bootMemoryMib = (guest: GuestSpec): number =>
  modulesOf(guest).reduce((rest, { size_mib }) => rest - size_mib, guest.memory_mib);

/**
 * Returns the guest's `max_vcpus`, or 0 if it was started without that limit or with more vCPUs than the
 * limit.
 */
export function mostVcpus({ hvparams, vcpus }: GuestSpec): number {
  const most = Number(hvparams['max_vcpus'] ?? 0);
  return most >= vcpus ? most : 0;
}

/**
 * Returns the guest's `max_memory`, or 0 if it was started without that limit or with at least that much
 * memory.
 */
export function mostMemoryMib(guest: GuestSpec): number {
  const most_mib = Number(guest.hvparams['max_memory'] ?? 0);
  return most_mib > bootMemoryMib(guest) ? most_mib : 0;
}

export const moduleId = (slot: number): string => `skein-dimm${slot}`;
export const backendId = (slot: number): string => `skein-mem${slot}`;

/**
 * Returns the QEMU options of one memory module: the host memory that backs it, and the device that the guest
 * sees.
 */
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
 * Fixes the number of queues of virtio disks and SCSI controllers. By default, QEMU gives them one queue for
 * each vCPU at its start. After a vCPU hotplug, the target of a migration would then get a different number.
 */
function fixedQueues(guest: GuestSpec): readonly string[] {
  const queues = Math.min(mostVcpus(guest), max_queues);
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

/** Returns the first free memory slot, or undefined if all slots are in use. */
export function freeModuleSlot(guest: GuestSpec): number | undefined {
  return [...Array(module_slots).keys()].find((slot) => !modulesOf(guest).some((each) => each.slot === slot));
}

/**
 * Returns why the running guest cannot be changed to this number of vCPUs, or null if it can. The number must
 * differ from the current one.
 */
export function vcpuProblem(guest: GuestSpec, accel: 'kvm' | 'tcg', vcpus: number): string | null {
  const most = mostVcpus(guest);
  if (most === 0) return 'it was started without max_vcpus, or with more vCPUs than that';
  if (vcpus > most) return `it was started with max_vcpus=${most}`;
  if (guest.exclusive !== undefined) return 'it has exclusive CPUs';
  if (str(guest.hvparams, 'cpu_mask').includes(':')) return 'its cpu_mask pins each vCPU separately';
  if (vcpus < guest.vcpus && accel === 'tcg') return 'QEMU can crash when it removes an emulated vCPU';
  return null;
}

/**
 * Returns why the running guest cannot be changed to this amount of memory, or null if it can. The amount
 * must differ from the current one.
 */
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
