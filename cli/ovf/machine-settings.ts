/**
 * Chooses the instance name and the hypervisor parameters for a virtual machine of an OVF package. This
 * module does no I/O.
 */

import { kvm_parameters } from '../../src/config/hypervisors/kvm-parameters.ts';
import { diskController, mostScsiDisks } from '../../src/config/hypervisors/kvm-scsi.ts';
import type { Params } from '../../src/config/model.ts';
import type { OvfMachine } from './descriptor.ts';

const max_ide_disks = 3;
const label_chars = 63;

/** Converts the machine's name, which may be any text, into a valid host name. */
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
  ['lsi53c895a', { disk_type: 'scsi-hd', scsi_controller_type: 'lsi' }],
  ['megasas', { disk_type: 'scsi-hd', scsi_controller_type: 'megasas' }],
  ['mptsas1068', { disk_type: 'scsi-hd', scsi_controller_type: 'mptsas1068' }],
  ['virtio', { disk_type: 'paravirtual' }],
  ['virtio-scsi', { disk_type: 'scsi-hd', scsi_controller_type: 'virtio-scsi-pci' }],
]);

const nic_models = [
  'virtio',
  'vmxnet3',
  'e1000e',
  'e1000',
  'pcnet',
  'rtl8139',
  'ne2k_pci',
  'i82557b',
  'i82559er',
];

/** Maps a NIC model to a `nic_type`. A descriptor may list several models, and the best of them is chosen. */
function nicType(model: string | null | undefined): string | undefined {
  const known = nic_models.find((name) => model?.toLowerCase().includes(name));
  return known === 'virtio' ? 'paravirtual' : known;
}

/**
 * Chooses the devices without `--keep-devices`. Linux has virtio drivers, so the defaults work. Windows lacks
 * them, and so may a guest that is old enough to use IDE or PCnet, so those get emulated devices.
 */
function usualDevices({ is_windows, disks, nics }: OvfMachine): Params {
  const model = nics[0]?.model?.toLowerCase() ?? '';
  const nic_type = is_windows || model.includes('e1000') ? 'e1000' : model.includes('pcnet') ? 'pcnet' : null;
  const on_ide = (is_windows || disks[0]?.bus === 'ide') && disks.length <= max_ide_disks;
  return {
    ...(on_ide && { disk_type: 'ide' }),
    ...(nics.length > 0 && nic_type !== null && !model.includes('virtio') && { nic_type }),
  };
}

/** Whether the machine can boot from this controller, and finds all of its disks there. */
function isUsable(params: Params, { disks, firmware }: OvfMachine, feature_level: number): boolean {
  const controller = diskController(params);
  if (controller === null) return params['disk_type'] !== 'ide' || disks.length <= max_ide_disks;
  // Debian's UEFI firmware has no driver for any other SCSI controller.
  if (firmware === 'efi' && controller !== 'virtio-scsi-pci') return false;
  const level = kvm_parameters['scsi_controller_type']?.choice_levels?.get(controller) ?? 1;
  return level <= feature_level && disks.length <= mostScsiDisks(controller);
}

/**
 * Chooses the devices for `--keep-devices`. An instance has one disk type and one NIC type, so the boot disk
 * and the first NIC decide. An unavailable controller is replaced by SATA, which most guests support.
 */
function keptDevices(machine: OvfMachine, feature_level: number): Params {
  const bus = machine.disks[machine.boot_disk ?? 0]?.bus;
  const same = bus_params.get(bus ?? '');
  const nic_type = nicType(machine.nics[0]?.model);
  return {
    ...(bus && (same && isUsable(same, machine, feature_level) ? same : bus_params.get('sata'))),
    ...(nic_type && { nic_type }),
  };
}

export function hypervisorParams(
  machine: OvfMachine,
  keep_devices = false,
  feature_level = Infinity,
): Params {
  return {
    ...(machine.firmware === 'efi' && { uefi: true }),
    // Override the machine type and the kernel, because the cluster's defaults may be incompatible with
    // Secure Boot.
    ...(machine.secure_boot && { secure_boot: true, machine_version: 'q35', kernel_path: '' }),
    ...(machine.tpm && { tpm: true }),
    ...usualDevices(machine),
    ...(keep_devices && keptDevices(machine, feature_level)),
    // Enable VNC, because most appliances have no serial console.
    vnc_bind_address: '127.0.0.1',
  };
}

/**
 * Returns a warning for each of the machine's disk controllers and NIC models that these parameters replace.
 */
export function replacedDevices({ disks, nics }: OvfMachine, hvparams: Params): readonly string[] {
  const filled: Params = { disk_type: 'paravirtual', nic_type: 'paravirtual', ...hvparams };
  const isKept = (wanted: Params | undefined): boolean =>
    wanted !== undefined && Object.entries(wanted).every(([name, value]) => filled[name] === value);
  const by = (name: string): string =>
    hvparams[name] ? `${name}=${hvparams[name]}` : `the cluster's default ${name}`;
  const controller = diskController(hvparams) === null ? 'disk_type' : 'scsi_controller_type';
  const replaced = [
    ...disks.flatMap(({ bus }) =>
      bus === null || isKept(bus_params.get(bus))
        ? []
        : `the disk controller ${bus} is replaced by ${by(controller)}`,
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
