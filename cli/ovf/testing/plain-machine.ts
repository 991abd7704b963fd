/** Machines for the tests of kept hardware. */
import type { OvfMachine } from '../descriptor.ts';
import type { DiskBus } from '../hardware.ts';

export const disksOn = (bus: DiskBus, length = 1): OvfMachine['disks'] =>
  Array.from({ length }, () => ({ size_bytes: 1 << 20, file: null, bus }));

/** Returns a Linux machine with a BIOS and one virtio disk. `given` overrides what matters to the test. */
export function plainMachine(given: Partial<OvfMachine> = {}): OvfMachine {
  return {
    name: 'web',
    description: '',
    vcpus: 1,
    memory_mib: 256,
    firmware: 'bios',
    secure_boot: false,
    tpm: false,
    is_windows: false,
    disks: disksOn('virtio'),
    nics: [],
    left_out: [],
    ...given,
  };
}
