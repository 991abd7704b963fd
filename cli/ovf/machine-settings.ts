/** Which instance a virtual machine of an OVF package becomes. Pure. */

import type { Params } from '../../src/config/model.ts';
import type { OvfMachine } from './descriptor.ts';

const most_ide_disks = 3;
const label_chars = 63;

/** A host name made from any text. */
export function instanceName({ name }: OvfMachine): string {
  const label = name
    .normalize('NFKD')
    .replace(/\p{M}/gu, '')
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-');
  return label.slice(0, label_chars).replace(/^-|-$/g, '') || 'imported';
}

const bus_params: ReadonlyMap<string, Params> = new Map<string, Params>([
  ['ide', { disk_type: 'ide' }],
  ['sata', { disk_type: 'sata' }],
  ['pvscsi', { disk_type: 'scsi-hd', scsi_controller_type: 'pvscsi' }],
  ['virtio', { disk_type: 'paravirtual' }],
  ['virtio-scsi', { disk_type: 'scsi-hd', scsi_controller_type: 'virtio-scsi-pci' }],
]);

/** A descriptor may list several models, of which the best is taken. */
function nicType(model: string | null | undefined): string | undefined {
  const known = ['virtio', 'vmxnet3', 'e1000e', 'e1000', 'pcnet', 'rtl8139'].find((name) =>
    model?.toLowerCase().includes(name),
  );
  return known === 'virtio' ? 'paravirtual' : known;
}

/**
 * Linux has virtio drivers. Windows lacks them, and so may a guest that is old enough to use IDE or PCnet.
 */
function usualDevices({ is_windows, disks, nics }: OvfMachine): Params {
  const model = nics[0]?.model?.toLowerCase() ?? '';
  const nic_type = is_windows || model.includes('e1000') ? 'e1000' : model.includes('pcnet') ? 'pcnet' : null;
  const on_ide = (is_windows || disks[0]?.bus === 'ide') && disks.length <= most_ide_disks;
  return {
    ...(on_ide && { disk_type: 'ide' }),
    ...(nics.length > 0 && nic_type !== null && !model.includes('virtio') && { nic_type }),
  };
}

/**
 * An instance has one kind of disk and of NIC, so the first of each decides. Most guests can use SATA if
 * theirs is not available.
 */
function keptDevices({ disks, nics, firmware }: OvfMachine): Params {
  const bus = disks[0]?.bus;
  const nic_type = nicType(nics[0]?.model);
  // Debian's UEFI firmware has no driver for pvscsi.
  const is_unusable = bus === 'ide' ? disks.length > most_ide_disks : bus === 'pvscsi' && firmware === 'efi';
  return {
    ...(bus && bus_params.get(is_unusable || !bus_params.has(bus) ? 'sata' : bus)),
    ...(nic_type && { nic_type }),
  };
}

export function hypervisorParams(machine: OvfMachine, keep_devices = false): Params {
  return {
    ...(machine.firmware === 'efi' && { uefi: true }),
    // The cluster's defaults may name a machine type or a kernel that Secure Boot refuses.
    ...(machine.secure_boot && { secure_boot: true, machine_version: 'q35', kernel_path: '' }),
    ...(machine.tpm && { tpm: true }),
    ...usualDevices(machine),
    ...(keep_devices && keptDevices(machine)),
    // Most appliances have no serial console.
    vnc_bind_address: '127.0.0.1',
  };
}

/** The controllers and NIC models of the machine that an instance with these parameters does not have. */
export function replacedDevices({ disks, nics }: OvfMachine, hvparams: Params): readonly string[] {
  const filled: Params = { disk_type: 'paravirtual', nic_type: 'paravirtual', ...hvparams };
  const isKept = (wanted: Params | undefined): boolean =>
    wanted !== undefined && Object.entries(wanted).every(([name, value]) => filled[name] === value);
  const by = (name: string): string =>
    hvparams[name] ? `${name}=${hvparams[name]}` : `the cluster's default ${name}`;
  const replaced = [
    ...disks.flatMap(({ bus }) =>
      bus === null || isKept(bus_params.get(bus))
        ? []
        : `the disk controller ${bus} is replaced by ${by('disk_type')}`,
    ),
    ...nics.flatMap(({ model }) =>
      model === null || nicType(model) === filled['nic_type']
        ? []
        : `the NIC model ${model} is replaced by ${by('nic_type')}`,
    ),
  ];
  return [...new Set(replaced)];
}

/** What `--dry-run --json` prints for a machine. */
export function machineReport(machine: OvfMachine, instance_name: string): object {
  const { name, vcpus, memory_mib, firmware, nics } = machine;
  const disks = machine.disks.map(({ size_bytes, file }) => ({ size_bytes, file: file?.href ?? null }));
  return {
    name,
    instance_name,
    vcpus,
    memory_mib,
    firmware,
    disks,
    nics,
  };
}
