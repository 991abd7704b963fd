/**
 * Fields for single parameters: `be/vcpus`, `hv/acpi`, `ndp/ssh_port`. The lists and their titles are
 * Ganeti's. Every other parameter of a hypervisor has a field too. A field has no value if the instance's
 * hypervisor lacks the parameter.
 */
import { hypervisors } from '../../../../config/hypervisors/index.ts';
import type { ValueRule } from '../../../../config/hypervisors/parameter.ts';
import type { Params } from '../../../../config/model.ts';
import { type Field, field } from '../field.ts';
import type { FieldKind } from '../types.ts';

interface Parameter {
  readonly name: string;
  readonly kind: FieldKind;
  readonly title: string;
}

/**
 * Parses a list of words of the form `NAME:KIND:TITLE`, such as `acpi:bool:ACPI`. The default kind is
 * `other`, and the default title is the field's name.
 */
function parameters(prefix: string, text: string): readonly Parameter[] {
  return text
    .trim()
    .split(/\s+/)
    .map((word) => {
      const [name = '', kind, title] = word.split(':');
      return { name, kind: (kind || 'other') as FieldKind, title: title ?? `${prefix}/${name}` };
    });
}

const backend = parameters(
  'be',
  `always_failover:bool auto_balance:bool:Auto_balance maxmem:unit:ConfigMaxMem minmem:unit:ConfigMinMem
  spindle_use:number vcpus:number:ConfigVCPUs`,
);

const in_ganeti = parameters(
  'hv',
  `acpi:bool:ACPI blockdev_prefix boot_order::Boot_order bootloader_args bootloader_path cdrom2_image_path
  cdrom_disk_type cdrom_image_path::CDROM_image_path cpu_cap:number cpu_cores:number cpu_mask cpu_sockets:number
  cpu_threads:number cpu_type::cpu_type cpu_weight:number cpuid device_model devices disk_aio disk_cache disk_discard
  disk_type::Disk_type drop_capabilities extra_cgroups extra_config floppy_image_path init_script
  initrd_path::Initrd_path kernel_args kernel_path::Kernel_path keymap kvm_extra kvm_flag kvm_path
  kvm_pci_reservations:number machine_version mem_path migration_caps migration_downtime:number nic_type::NIC_type
  num_ttys:number pae:bool:PAE pci_pass::pci_pass reboot_behavior root_path scsi_controller_type security_domain
  security_model serial_console:bool serial_speed:number soundhw spice_bind spice_image_compression
  spice_ip_version:number spice_jpeg_wan_compression spice_password_file spice_playback_compression:bool
  spice_streaming_video spice_tls_ciphers spice_use_tls:bool spice_use_vdagent:bool spice_zlib_glz_wan_compression
  startup_timeout:number usb_devices usb_mouse use_bootloader:bool use_chroot:bool use_guest_agent:bool
  use_localtime:bool user_shutdown:bool vga vhost_net:bool vif_script vif_type viridian:bool virtio_net_queues:number
  vnc_bind_address::VNC_bind_address vnc_password_file vnc_tls:bool vnc_x509_path vnc_x509_verify:bool vnet_hdr:bool`,
);

const kinds = { boolean: 'bool', number: 'number', string: 'other' } as const;

const hypervisor = [...in_ganeti];
for (const { params } of Object.values(hypervisors))
  for (const [name, { type, is_size }] of Object.entries<ValueRule>(params))
    if (!hypervisor.some((known) => known.name === name))
      hypervisor.push({ name, kind: is_size ? 'unit' : kinds[type], title: `hv/${name}` });

const node = parameters(
  'ndp',
  `cpu_speed:float exclusive_storage:bool:ExclusiveStorage oob_program::OutOfBandProgram ovs:bool:OpenvSwitch
  ovs_link::OpenvSwitchLink ovs_name::OpenvSwitchName spindle_count:number:SpindleCount ssh_port:number`,
);

const tables = {
  be: { what: 'backend', list: backend },
  hv: { what: 'hypervisor', list: hypervisor },
  ndp: { what: 'node', list: node },
} as const;

/** @param filled Returns the effective parameters of a row. */
export function parameterFields<Row>(
  prefix: keyof typeof tables,
  filled: (row: Row) => Params,
): readonly Field<Row>[] {
  const { what, list } = tables[prefix];
  return list.map(({ name, kind, title }) =>
    field(
      `${prefix}/${name}`,
      title,
      kind,
      `The "${name}" ${what} parameter`,
      (row) => filled(row)[name] ?? null,
      { part: true },
    ),
  );
}
