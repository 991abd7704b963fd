/** Counters for tests. */
import { type HostCounters, parseCpus } from '../../../../drivers/host/host-counters.ts';
import type { GuestCounters } from '../../../../drivers/hypervisor/usage-types.ts';

export function hostCounters(given: Partial<HostCounters> = {}): HostCounters {
  return {
    ...parseCpus('cpu 0 0 0 0 0 0 0 0\ncpu0 0 0 0 0 0 0 0 0'),
    load1: 0,
    memory_total_bytes: 1_000,
    memory_available_bytes: 400,
    swap_used_bytes: 0,
    pressure_s: { cpu: null, memory: null, io: null },
    disks: [],
    interfaces: [],
    ...given,
  };
}

export function guestCounters(given: Partial<GuestCounters> = {}): GuestCounters {
  return {
    name: 'web1',
    uuid: 'u1',
    run: 1,
    vcpus: 2,
    cpu_s: 0,
    steal_s: 0,
    memory_total_bytes: 100,
    memory_used_bytes: 50,
    disks: [],
    nics: [],
    ...given,
  };
}
