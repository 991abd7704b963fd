import assert from 'node:assert/strict';
import test from 'node:test';
import { guestSpec } from '../../../testing/guest-spec.ts';
import type { GuestSpec } from '../../types.ts';
import { memoryProblem, sizeArguments, vcpuProblem } from './guest-size.ts';

const hvparams = { max_vcpus: 4, max_memory: 8192 };
const guest = (given: Partial<GuestSpec> = {}) =>
  guestSpec({ vcpus: 2, memory_mib: 256, hvparams, ...given });

test('only a guest that is started below a maximum gets other hardware', () => {
  const words = (given: Partial<GuestSpec>) => sizeArguments(guest(given)).join(' ');
  assert.match(words({}), /^-smp 2,maxcpus=4 .*queues=4 -m size=256M,slots=32,maxmem=8192M$/);
  for (const others of [{}, { max_vcpus: 0, max_memory: 0 }, { max_vcpus: 1, max_memory: 256 }])
    assert.equal(words({ hvparams: others }), '-smp 2 -m size=256M');
});

test('what waits for the next start, and why', () => {
  const memory_modules = Array.from({ length: 32 }, (_, slot) => ({ slot, size_mib: 128, address: 1 }));
  const table: readonly (readonly [string | null, RegExp])[] = [
    [vcpuProblem(guest(), 'tcg', 4), /^null$/],
    [vcpuProblem(guest(), 'kvm', 1), /^null$/],
    [vcpuProblem(guest(), 'tcg', 1), /emulated vCPU/],
    [vcpuProblem(guest(), 'kvm', 5), /started with max_vcpus=4/],
    [vcpuProblem(guest({ hvparams: {} }), 'kvm', 1), /started without max_vcpus/],
    [vcpuProblem(guest({ exclusive: 'cpu' }), 'kvm', 3), /exclusive CPUs/],
    [vcpuProblem(guest({ hvparams: { ...hvparams, cpu_mask: '0:1' } }), 'kvm', 3), /cpu_mask/],
    [memoryProblem(guest(), 8192), /^null$/],
    [memoryProblem(guest(), 128), /cannot be unplugged/],
    [memoryProblem(guest(), 8320), /started with max_memory=8192/],
    [memoryProblem(guest({ hvparams: {} }), 512), /started without max_memory/],
    [memoryProblem(guest({ exclusive_memory: true }), 512), /exclusive memory/],
    [memoryProblem(guest({ exclusive: 'numa' }), 512), /exclusive/],
    [memoryProblem(guest({ memory_mib: 4352, memory_modules }), 8192), /32 memory slots/],
  ];
  for (const [problem, expected] of table) assert.match(String(problem), expected);
});
