/**
 * The parameters of `xen-pvm` and `xen-hvm`, with Ganeti's names. Xen's tool `xl` splits some values into
 * parts after it has read them, so the rules for these values forbid its separator characters.
 */
import { isIP } from 'node:net';
import { migration_mode, user_shutdown } from './common-parameters.ts';
import { cpu_mask_grammar, parseCpuMask } from './cpu-mask.ts';
import {
  bool,
  integer,
  oneOf,
  type ParameterTable,
  parameter,
  parameterSince,
  path,
  text,
  textRule,
} from './parameter.ts';

const matching = (syntax: string, expected: string, pattern: RegExp) =>
  textRule(syntax, `${expected}, or ""`, (value) => value === '' || pattern.test(value));

const cpu_mask = textRule(
  'all, or CPUs such as 1,3-5',
  cpu_mask_grammar,
  (value) => value === '' || parseCpuMask(value) !== null,
);
const cpuid = matching(
  'host,FEATURE=VALUE,...',
  "host,FEATURE=VALUE,... or a list such as ['1:ecx=xx0x...']",
  /^(host(,[\w.-]+=\w+)*|\[ *((['"])[\w:,=]+\4(, *| *(?=\])))+\])$/,
);
const script = matching(
  'absolute path',
  'an absolute path of letters, digits, ".", "_", "+" and "-"',
  /^\/[\w./+-]+$/,
);
const pci_device = /([0-9a-f]{4}:)?[0-9a-f]{2}:[0-9a-f]{2}\.[0-7*](@[0-9a-f]{1,2})?(,\w+=\w+)*/.source;
const pci_devices = matching(
  'BB:DD.F;...',
  'PCI addresses such as 0000:03:00.0, separated by ";"',
  new RegExp(`^${pci_device}(;${pci_device})*$`, 'i'),
);
const boot_order = textRule('letters of acdn', 'one to four of the letters a, c, d and n', (value) =>
  /^[acdn]{1,4}$/.test(value),
);
const address = textRule(
  'IPv4 address',
  'an IPv4 address or ""',
  (value) => value === '' || isIP(value) === 4,
);

function commonParameters(prefix: string): ParameterTable {
  return {
    blockdev_prefix: parameter(
      'guest',
      oneOf('sd', 'hd', 'xvd'),
      prefix,
      'Prefix of the device names of disks',
    ),
    cpu_cap: parameter(
      'host',
      integer(0, 65_535),
      0,
      'Most CPU time, in percent of one CPU; 0 means no limit',
    ),
    cpu_mask: parameter(
      { concerns: 'host', isSafe: () => true },
      cpu_mask,
      'all',
      'Host CPUs for the guest, or for each vCPU, separated by ":"',
    ),
    cpu_weight: parameter('host', integer(1, 65_535), 256, 'Share of CPU time, relative to other domains'),
    cpuid: parameter(
      'host-resource',
      cpuid,
      '',
      "CPU features that the guest sees, in the syntax of xl.cfg's cpuid",
    ),
    migration_mode,
    migration_port: parameter(
      'host',
      integer(1, 65_535),
      8002,
      'First of 64 TCP ports for incoming migrations',
    ),
    reboot_behavior: parameter(
      'guest',
      oneOf('reboot', 'exit'),
      'reboot',
      'Whether a guest that reboots starts again or stops',
    ),
    soundhw: parameter(
      'guest',
      matching('name', 'the name of a sound card', /^\w+$/),
      '',
      'Emulated sound card; only HVM guests get one',
    ),
    // Ganeti has no such parameter for Xen, and always behaves as if it were set.
    user_shutdown: { ...user_shutdown, default: true },
    vif_script: parameter(
      'host-resource',
      script,
      '',
      'Xen hotplug script that connects the NICs instead of Skein',
    ),
  };
}

export const xen_pvm_parameters: ParameterTable = {
  ...commonParameters('sd'),
  bootloader_args: parameter('host-resource', text, '', 'Arguments of the boot loader, separated by spaces'),
  bootloader_path: parameter('host-resource', path, '', 'Boot loader that runs in dom0, such as pygrub'),
  initrd_path: parameter('host-resource', path, '', 'Initial RAM disk on the host'),
  kernel_args: parameter('guest', text, 'ro', 'Kernel command line, after root='),
  kernel_path: parameter(
    'host-resource',
    path,
    '/boot/vmlinuz-3-xenU',
    'Kernel on the host, or a GRUB image built for Xen',
  ),
  pvh_mode: parameterSince(3, 'guest', bool, 'Run as a PVH guest, which needs hardware virtualization'),
  root_path: parameter('guest', text, '/dev/xvda1', 'Root device for the kernel command line'),
  use_bootloader: parameter(
    { concerns: 'host-resource', isSafe: (value) => value !== true },
    bool,
    false,
    'Boot with bootloader_path instead of kernel_path',
  ),
};

export const xen_hvm_parameters: ParameterTable = {
  ...commonParameters('hd'),
  acpi: parameter('guest', bool, true, 'Give the guest ACPI tables'),
  boot_order: parameter('guest', boot_order, 'cd', 'Boot devices: a floppy, c disk, d CD-ROM, n network'),
  cdrom_image_path: parameter('host', path, '', 'CD-ROM image on the host'),
  device_model: parameter('host', path, '', "QEMU program that emulates the devices; empty means Xen's own"),
  disk_type: parameter(
    'guest',
    oneOf('paravirtual', 'ioemu'),
    'paravirtual',
    'Has no effect, as in Ganeti: Xen offers each disk in both ways',
  ),
  kernel_path: parameter('host-resource', path, '', "Firmware loader; empty means Xen's own hvmloader"),
  nic_type: parameter(
    'guest',
    oneOf('rtl8139', 'ne2k_isa', 'ne2k_pci', 'e1000', 'paravirtual', ''),
    'rtl8139',
    'Model of the emulated NICs; paravirtual means none is emulated',
  ),
  pae: parameter('guest', bool, true, 'Offer Physical Address Extension'),
  pci_pass: parameter('host-device', pci_devices, '', 'PCI devices of the host to pass through'),
  use_localtime: parameter('guest', bool, false, 'Set the hardware clock to local time instead of UTC'),
  vif_type: parameter(
    'guest',
    oneOf('ioemu', 'vif', ''),
    'ioemu',
    'Whether NICs are emulated if nic_type is empty',
  ),
  viridian: parameter('guest', bool, false, 'Offer the Hyper-V interfaces that Windows uses'),
  vnc_bind_address: parameter('host', address, '127.0.0.1', 'Address of the VNC server; empty disables it'),
  vnc_password_file: parameter('host', path, '', 'File on the host with the VNC password'),
};
