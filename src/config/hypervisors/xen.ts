/** The hypervisors `xen-pvm` and `xen-hvm`: their features, and what cannot be combined. */

import { usesDiskGate } from '../disk-templates.ts';
import { limitsIn } from '../disks/disk-limits.ts';
import type { Params } from '../model.ts';
import type { Conflict, GuestDevices, HypervisorTraits } from './traits.ts';
import { xen_hvm_parameters, xen_pvm_parameters } from './xen-parameters.ts';

/** How many disks Xen can name with each `blockdev_prefix`. */
export const most_xen_disks: Readonly<Record<string, number>> = { hd: 4, sd: 16, xvd: 26 };

/** Whether QEMU emulates the NICs, besides the paravirtual ones. Only `xen-hvm` has these parameters. */
export function emulatesNics({ nic_type, vif_type }: Params): boolean {
  if (nic_type === undefined) return false;
  return nic_type ? nic_type !== 'paravirtual' : vif_type !== 'vif';
}

function deviceProblem(params: Params, { disk_template, disks, nic_modes }: GuestDevices): string | null {
  if (usesDiskGate(disk_template))
    return `does not support the disk template ${disk_template}; use drbd for replicated disks`;
  if (disks.some(({ access }) => access === 'userspace'))
    return 'cannot use disks with access=userspace; set the disk parameter access=kernelspace';
  if (disks.some((disk) => limitsIn(disk) !== undefined))
    return 'does not support I/O limits; set those of its disks to 0';
  const prefix = String(params['blockdev_prefix']);
  const most = (most_xen_disks[prefix] ?? 0) - (params['cdrom_image_path'] ? 1 : 0);
  if (disks.length > most)
    return `allows ${most} disks with blockdev_prefix=${prefix}, not ${disks.length}; set blockdev_prefix=xvd`;
  if (nic_modes.includes('user')) return 'does not support the NIC mode user';
  // An emulated NIC has two interfaces on the host, an emulated and a paravirtual one. The host cannot know
  // which of them the guest will use, so it cannot route to it.
  if (nic_modes.includes('routed') && emulatesNics(params))
    return 'cannot route emulated NICs; set nic_type=paravirtual';
  return null;
}

function bootConflicts(params: Params): readonly Conflict[] {
  if (params['use_bootloader'] === true) {
    const text = 'hypervisor parameter use_bootloader=true requires bootloader_path';
    return params['bootloader_path'] ? [] : [{ name: 'use_bootloader', text }];
  }
  const text = 'hypervisor parameter kernel_path="" requires use_bootloader';
  return params['kernel_path'] ? [] : [{ name: 'kernel_path', text }];
}

export const xen_pvm: HypervisorTraits = {
  help: 'Paravirtualized Xen guests (PV or PVH)',
  level: 3,
  params: xen_pvm_parameters,
  features: ['migration', 'auto-balloon', 'console', 'network'],
  conflicts: bootConflicts,
  deviceProblem,
  toGaneti: ({ user_shutdown: _, ...params }) => params,
};

export const xen_hvm: HypervisorTraits = {
  help: 'Fully virtualized Xen guests',
  level: 3,
  params: xen_hvm_parameters,
  features: ['migration', 'console', 'network'],
  unfenced: "its emulated disks write through the host's page cache, which could overwrite newer data",
  conflicts: () => [],
  deviceProblem,
  // These parameters have no effect in Ganeti, so the import drops them. In Skein, Ganeti's defaults for them
  // would name missing files, and would pause guests during a migration.
  fromGaneti: ({ kernel_path: _, device_model: __, migration_mode: ___, ...params }) => params,
  toGaneti: ({ user_shutdown: _, kernel_path: __, device_model: ___, vnc_password_file, ...params }) => ({
    ...params,
    ...(vnc_password_file && { vnc_password_file }),
  }),
};
