/** Guests and NICs for tests. */
import type { GuestSpec } from '../hypervisor/types.ts';
import type { NicSpec } from '../network/types.ts';

/** Returns a small diskless guest. `given` overrides the fields that matter to the test. */
export function guestSpec(given: Partial<GuestSpec> = {}): GuestSpec {
  return {
    uuid: '6f1d3ad4-9b0e-4a6e-8a53-1f0a3c1d2b11',
    name: 'web1.example.org',
    epoch: 1,
    memory_mib: 4,
    vcpus: 1,
    hvparams: {},
    disks: [],
    nics: [],
    tags: [],
    protected: true,
    ...given,
  };
}

/** Returns a NIC in user mode. `given` overrides the fields that matter to the test. */
export function nicSpec(given: Partial<NicSpec> = {}): NicSpec {
  return {
    uuid: '0b9b5f6a-53a8-47f3-a0a2-6d5b1d1d7c01',
    index: 0,
    name: null,
    mac: 'aa:00:00:12:34:56',
    ip: null,
    mode: 'user',
    link: '',
    vlan: '',
    ...given,
  };
}
