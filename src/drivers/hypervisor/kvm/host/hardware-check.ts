/**
 * Checks that this host has the CPUs, devices, console address and memory directory that a guest's parameters
 * name. It reserves none of them.
 */
import { dirname } from 'node:path';
import { claimText, type HostClaim, hostClaims } from '../../../../config/hypervisors/host-claims.ts';
import { isSandboxed } from '../../../../config/hypervisors/kvm-values.ts';
import { knownCpuTopology } from '../../../process/cpu-topology.ts';
import { filesFor } from '../../../storage/storage-files.ts';
import { DriverError } from '../../../types.ts';
import type { GuestSpec } from '../../types.ts';
import { checkScreenAddress } from '../hardware/screen.ts';
import { checkNamedCpus } from '../resources/cpu-binding.ts';

/**
 * Returns the path that must exist on the host for a guest to get this device, or null if the requested host
 * resource is not a device with such a path.
 */
function devicePath({ type, id }: HostClaim): string | null {
  if (type === 'PCI device') return `/sys/bus/pci/devices/${id}`;
  if (type === 'vsock address') return '/dev/vhost-vsock';
  if (type !== 'USB device') return null;
  return ['/dev/bus/usb', ...id.split('.').map((number) => number.padStart(3, '0'))].join('/');
}

async function needPath(path: string, what: string): Promise<void> {
  await filesFor(path)
    .access(path)
    .catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') throw new DriverError('not-found', `this host has no ${what}`);
      throw error;
    });
}

export async function checkHardware(hvparams: GuestSpec['hvparams']): Promise<void> {
  checkNamedCpus(hvparams, knownCpuTopology());
  await checkScreenAddress(hvparams);
  for (const claim of hostClaims(hvparams)) {
    const path = devicePath(claim);
    if (path !== null) await needPath(path, `${claimText(claim)} (${path})`);
  }
  const mem_path = String(hvparams['mem_path'] ?? '');
  // Outside a sandbox, QEMU creates a file if there is no directory of that name.
  const directory = isSandboxed(hvparams) ? mem_path : dirname(mem_path);
  if (mem_path !== '') await needPath(directory, `directory ${directory} for mem_path`);
}
