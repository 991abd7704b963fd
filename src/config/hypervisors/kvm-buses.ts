/** Determines the chipset of a KVM guest, and the buses of its disks and NICs, from its filled parameters. */

import type { Params } from '../value-types.ts';
import type { Bus, Chipset } from './bus-names.ts';
import { withImpliedMachine } from './kvm-firmware.ts';
import { machineInVersion } from './kvm-profile.ts';
import { diskController } from './kvm-scsi.ts';

export type { Bus, Chipset };

const machineType = (params: Params): string => String(withImpliedMachine(params)['machine_version'] || 'pc');

/** Returns undefined for the machine types that have no PCI bus. */
export function chipsetOf(params: Params): Chipset | undefined {
  const type = machineType(params);
  if (/^(pc-)?q35/.test(type)) return 'q35';
  return /^pc(-i440fx-.*|-\d.*)?$/.test(type) ? 'pc' : undefined;
}

/** Replaces the chipset in the machine type, and keeps its version. Secure Boot always needs q35. */
export function withChipset(params: Params, chipset: Chipset): Params {
  if (chipsetOf(params) === chipset || (chipset === 'pc' && params['secure_boot'] === true)) return params;
  const version = /^pc-(?:i440fx|q35)-(.+)/.exec(machineType(params))?.[1];
  return { ...params, machine_version: version ? machineInVersion(chipset, version) : chipset };
}

export function pciBus(params: Params): Bus | undefined {
  const chipset = chipsetOf(params);
  if (chipset === 'q35') return params['q35_hotplug'] === true ? 'bridge' : 'pcie';
  return chipset && 'pci';
}

export const isPci = (bus: Bus | undefined): boolean => bus === 'pci' || bus === 'pcie' || bus === 'bridge';

export function diskBus(params: Params): Bus | undefined {
  const chipset = chipsetOf(params);
  const type = String(params['disk_type'] || 'paravirtual');
  if (chipset === undefined || type === 'paravirtual') return pciBus(params);
  if (type === 'ide') return chipset === 'q35' ? 'ahci' : 'ide';
  if (type === 'sata') return 'sata';
  return type.startsWith('scsi') ? 'scsi' : undefined;
}

export const nicBus = (params: Params): Bus | undefined =>
  params['nic_type'] === 'ne2k_isa' ? undefined : pciBus(params);

/** Returns the parameters that choose the models and the buses of disks and NICs, as far as they apply. */
export function deviceModels(params: Params): Params {
  const controller = diskController(params);
  return {
    disk_type: params['disk_type'] || 'paravirtual',
    nic_type: params['nic_type'] || 'paravirtual',
    ...(controller && { scsi_controller_type: controller }),
    ...(chipsetOf(params) === 'q35' && { q35_hotplug: params['q35_hotplug'] === true }),
  };
}

/** Returns the saved {@link deviceModels} that a guest with the parameters `here` would not get. */
export function keptModels(saved: Params, here: Params): Params {
  // A saved machine is untrusted, so it can set no other parameter.
  const names = ['disk_type', 'nic_type', 'scsi_controller_type', 'q35_hotplug'];
  const differing = names.filter((name) => name in saved && (here[name] ?? false) !== saved[name]);
  return Object.fromEntries(differing.map((name) => [name, saved[name]!]));
}
