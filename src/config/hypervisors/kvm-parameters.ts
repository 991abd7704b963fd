/**
 * The parameters of the hypervisor `kvm`. Names and defaults are Ganeti's, except that `kernel_path` is
 * empty, so that a guest boots from its disk. A value that the driver would have to ignore is refused.
 */
import { isIP } from 'node:net';
import { migration_mode, user_shutdown } from './common-parameters.ts';
import { cpu_mask_grammar, parseCpuMask } from './cpu-mask.ts';
import { extraWords, splitAtSpaces } from './kvm-extra.ts';
import { firmware_parameters } from './kvm-firmware.ts';
import { hotplug_parameters } from './kvm-hotplug.ts';
import { profile_parameters } from './kvm-profile.ts';
import {
  default_downtime_ms,
  isUrl,
  send_capabilities,
  sound_cards,
  soundCards,
  usbDevices,
} from './kvm-values.ts';
import {
  bool,
  choicesSince,
  integer,
  oneOf,
  type ParameterTable,
  parameter,
  parameterSince,
  path,
  text,
  textRule,
  type Value,
  type ValueRule,
} from './parameter.ts';

const boot_devices = ['disk', 'network', 'cdrom', 'floppy'];
const boot_order = textRule(
  `list of ${boot_devices.join(', ')}`,
  `a comma-separated list of ${boot_devices.join(', ')}`,
  (value) => value.split(',').every((item) => boot_devices.includes(item)),
);

const image = textRule(
  'absolute path or URL',
  'an absolute path, a URL (http, https, ftp, ftps) without user and password, or ""',
  (value) => path.accepts(value) || isUrl(value),
);

const cpu_mask = textRule(
  'all, or CPUs such as 1,3-5',
  cpu_mask_grammar,
  (value) => value === '' || parseCpuMask(value) !== null,
);

function diskType(...more: readonly string[]): ValueRule {
  const rule = oneOf('paravirtual', 'ide', 'sata', 'scsi', 'scsi-hd', 'scsi-cd', ...more);
  return {
    ...choicesSince(4, ['sata'], rule),
    expected: `${rule.expected} (scsi-block, scsi-generic, sd, mtd and pflash are not supported)`,
  };
}

/**
 * The disk types that the users of a project (a tenant) may choose. Some other types pass SCSI commands on to
 * the host's device.
 */
const member_disk_types = ['paravirtual', 'sata', 'ide', 'scsi-hd', 'scsi-cd'];

/**
 * Whether `cpu_type` has only harmless characters. The value becomes a list of QEMU options, in which other
 * characters could name a file.
 */
const isPlainCpuModel = (value: Value): boolean => /^[\w.,=+-]*$/.test(String(value));

const scsi_controller = oneOf('lsi', 'virtio-scsi-pci', 'megasas', 'pvscsi', 'mptsas1068');

const uuid = textRule('UUID', 'a UUID in lower case or ""', (value) =>
  /^([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})?$/.test(value),
);

const nic_type = oneOf(
  'paravirtual',
  'rtl8139',
  'ne2k_isa',
  'ne2k_pci',
  'i82551',
  'i82557b',
  'i82559er',
  'pcnet',
  'e1000',
  'e1000e',
  'vmxnet3',
);

/**
 * These options defeat fencing: QEMU would escape the supervisor process that must be able to kill it, or
 * something other than Skein would decide when the guest runs.
 */
const forbidden_extra = ['-daemonize', '-incoming', '-runas', '-run-with', '-qmp', '-preconfig'];
const extra_options = textRule(
  'text',
  `text without ${forbidden_extra.join(', ')}`,
  (value) =>
    text.accepts(value) &&
    // Check both ways of splitting, because for a guest with the first revision of Skein's virtual hardware
    // the text is split at spaces only.
    ![...extraWords(value), ...splitAtSpaces(value)].some((word) =>
      forbidden_extra.includes(word.replace(/^--/, '-')),
    ),
);

const machine_type = textRule('text', 'a QEMU machine type', (value) => /^[A-Za-z0-9._-]*$/.test(value));
const keymap = textRule('text', 'a keymap name', (value) => /^[a-z0-9-]*$/.test(value));
const user = textRule('user name', 'a user name or ""', (value) => /^([a-z_][\w.-]{0,31})?$/i.test(value));

const capabilities = textRule(
  `list of ${send_capabilities.join(', ')}`,
  `"" or a colon-separated list of ${send_capabilities.join(', ')}`,
  (value) => value.split(':').every((item) => item === '' || send_capabilities.includes(item)),
);

const baud_rates = oneOf(
  75,
  110,
  300,
  600,
  1200,
  1800,
  2400,
  4800,
  9600,
  14400,
  19200,
  28800,
  38400,
  57600,
  115200,
  230400,
  345600,
  460800,
);
/** Ganeti also accepts the number as text. */
const serial_speed: ValueRule = {
  ...baud_rates,
  accepts: (value) => baud_rates.choices!.some((rate) => String(rate) === String(value)),
};

const sound_card_names = Object.keys(sound_cards).join(', ');
const sound = textRule(
  `all, or list of ${sound_card_names}`,
  `"", all, or a list of ${sound_card_names}`,
  (value) => soundCards(value).every((card) => Object.hasOwn(sound_cards, card)),
);

const usb_syntax = 'list of host:VENDOR:PRODUCT, host:BUS.ADDRESS, mouse, tablet, keyboard, wacom-tablet';
const usb = textRule(usb_syntax, `a ${usb_syntax}`, (value) => !usbDevices(value).includes(null));

const address = textRule(
  'IP address or interface',
  'an IP address, an interface name, or ""',
  (value) => isIP(value) !== 0 || /^([a-z][\w.-]{0,14})?$/i.test(value),
);
const vnc_address = textRule(
  'IP address, interface or directory',
  'an IP address, an interface name, the absolute path of a directory for the socket, or ""',
  (value) => path.accepts(value) || address.accepts(value),
);
const wan_compression = oneOf('', 'auto', 'never', 'always');

export const kvm_parameters: ParameterTable = {
  acpi: parameter('guest', bool, true, 'Enable ACPI, which the guest needs to power off'),
  boot_order: parameter(
    { concerns: 'guest', members: 'any' },
    boot_order,
    'disk',
    'Boot devices in order, separated by commas',
  ),
  boot_disk: {
    ...parameterSince(6, 'guest', integer(0, 15), 'Index of the disk that the firmware tries first'),
    is_individual: true,
  },
  cdrom_image_path: parameter('host', image, '', 'ISO image for the first CD-ROM drive'),
  cdrom2_image_path: parameter('host', image, '', 'ISO image for the second CD-ROM drive'),
  floppy_image_path: parameter('host', path, '', 'Image for the floppy drive, which is read-only'),
  cdrom_disk_type: parameter(
    { concerns: 'guest', members: member_disk_types },
    diskType(''),
    '',
    'Bus of the CD-ROM drives; empty means ide',
  ),
  cpu_cores: parameter('guest', integer(0, 256), 0, 'CPU cores per socket; 0 lets QEMU choose'),
  cpu_sockets: parameter('guest', integer(0, 256), 0, 'CPU sockets; 0 lets QEMU choose'),
  cpu_threads: parameter('guest', integer(0, 256), 0, 'Threads per CPU core; 0 lets QEMU choose'),
  cpu_mask: parameter(
    { concerns: 'host', isSafe: () => true },
    cpu_mask,
    'all',
    'Host CPUs to pin the guest to; 0-1:2:all pins each vCPU separately',
  ),
  cpu_type: parameter(
    { concerns: 'guest', isSafe: isPlainCpuModel },
    text,
    '',
    "CPU model, as for QEMU's -cpu; empty means the host's CPU, and common the best one for the whole node group",
  ),
  hyperv: parameterSince(
    4,
    { concerns: 'guest', members: 'any' },
    bool,
    "Offer Hyper-V enlightenments, which speed up Windows, if the host's KVM has them",
  ),
  disk_aio: parameter(
    'host',
    oneOf('threads', 'native', 'io_uring'),
    'threads',
    'Asynchronous I/O method for disks; native needs disk_cache=none; images that may be under a quota use threads',
  ),
  disk_cache: parameter(
    'host',
    oneOf('default', 'none', 'writethrough', 'writeback'),
    'default',
    "Disk cache mode; shared disks and block devices always bypass the host's page cache",
  ),
  disk_discard: parameter(
    'guest',
    oneOf('default', 'ignore', 'unmap'),
    'ignore',
    'Whether discard (TRIM) requests free space in the disk image; with the template mirror, written zeros do',
  ),
  disk_type: parameter(
    { concerns: 'guest', members: member_disk_types },
    diskType(),
    'paravirtual',
    'Bus of the disks; paravirtual is virtio',
  ),
  scsi_controller_type: parameter(
    'guest',
    choicesSince(6, ['mptsas1068'], choicesSince(4, ['pvscsi'], scsi_controller)),
    'lsi',
    'Model of the controller for SCSI disks',
  ),
  nic_type: parameter(
    { concerns: 'guest', members: ['paravirtual', 'e1000', 'e1000e'] },
    choicesSince(4, ['e1000e', 'vmxnet3'], nic_type),
    'paravirtual',
    'Model of the NICs; paravirtual is virtio',
  ),
  vhost_net: parameter('host', bool, true, "Speed up paravirtual NICs with the host kernel's vhost-net"),
  virtio_net_queues: parameter('guest', integer(1, 32), 1, 'Queues per paravirtual NIC'),
  virtio_net_vlan_filter: parameterSince(
    3,
    'guest',
    bool,
    'Let the guest filter VLANs in its paravirtual NICs; new instances get false, which tagged VLANs need',
  ),
  vnet_hdr: parameter('host', bool, true, 'Enable checksum and segmentation offloading for paravirtual NICs'),
  kernel_path: parameter(
    { concerns: 'host-resource', members: [] },
    path,
    '',
    'Kernel on the host to boot directly; empty boots by boot_order',
  ),
  initrd_path: parameter('host-resource', path, '', 'Initial RAM disk on the host, used with kernel_path'),
  kernel_args: parameter('guest', text, 'ro', 'Kernel command line, used with kernel_path'),
  root_path: parameter('guest', text, '/dev/vda1', 'Root device in the guest, used with kernel_path'),
  kvm_path: parameter('host', path, '/usr/bin/kvm', 'QEMU executable; the default means qemu-system-x86_64'),
  kvm_extra: parameter('host-device', extra_options, '', 'Extra QEMU options, quoted as in a shell'),
  kvm_flag: parameter(
    'host',
    oneOf('', 'enabled', 'disabled'),
    '',
    'enabled requires KVM, disabled emulates the CPU, empty uses KVM if it works',
  ),
  machine_version: parameter(
    { concerns: 'guest', members: ['pc', 'q35'] },
    machine_type,
    '',
    'QEMU machine type, such as q35; empty means pc',
  ),
  keymap: parameter('guest', keymap, '', 'Keyboard layout of the graphical console, such as de'),
  kvm_pci_reservations: parameter(
    'guest',
    integer(0, 32),
    12,
    'PCI slots reserved for devices other than disks and NICs',
  ),
  ...hotplug_parameters,
  ...profile_parameters,
  mem_path: parameter('host', path, '', 'Directory that backs guest memory, such as /dev/hugepages'),
  migration_bandwidth: parameter(
    'host',
    integer(0, 1_000_000),
    32,
    'Migration speed limit in MiB/s; cluster init sets 0, which means no limit',
  ),
  migration_downtime: parameter(
    'host',
    integer(0, 2_000_000),
    default_downtime_ms,
    'Longest pause at the end of a live migration, in milliseconds; only the default is raised for a busy guest',
  ),
  migration_port: parameter(
    'host',
    integer(0, 65_535),
    8102,
    'First of 128 TCP ports for incoming migrations; 0 means any port',
  ),
  migration_mode,
  migration_caps: parameter('host', capabilities, '', 'QEMU migration capabilities, separated by colons'),
  pvpanic: {
    ...parameterSince(
      6,
      'guest',
      bool,
      'Let the guest report a kernel panic, so that it is restarted; new instances get true',
    ),
    is_dispensable: true,
  },
  watchdog: parameterSince(
    6,
    'guest',
    bool,
    'Add a watchdog device (i6300esb); the guest is restarted if it starts the watchdog and then stops resetting it',
  ),
  vmgenid: parameterSince(
    6,
    'guest',
    bool,
    'Add a VM generation ID, which tells the guest that its disks were restored, rolled back or copied',
  ),
  reboot_behavior: parameter(
    'guest',
    oneOf('reboot', 'exit'),
    'reboot',
    'Whether QEMU keeps running or exits when the guest reboots',
  ),
  sandbox: parameterSince(
    3,
    { concerns: 'host', isSafe: (value) => value !== false },
    bool,
    'Run QEMU without privileges, with a seccomp filter and only its own files',
  ),
  security_model: parameter(
    { concerns: 'host', isSafe: () => false },
    oneOf('none', 'user', 'pool'),
    'none',
    'Run QEMU as root (in the sandbox, as a user of its own), as security_domain, or as a user from the UID pool',
  ),
  security_domain: parameter('host', user, '', 'User that runs QEMU with security_model=user'),
  serial_console: parameter('guest', bool, true, 'Give the guest a serial console'),
  serial_speed: parameter(
    'guest',
    serial_speed,
    38400,
    'Baud rate of the serial console, used with kernel_path',
  ),
  smbios_uuid: {
    ...parameterSince(
      6,
      'guest',
      uuid,
      'System UUID that the guest sees; empty means the one in the record of its machine',
    ),
    is_individual: true,
  },
  soundhw: parameter('guest', sound, '', 'Sound cards; only SPICE clients can play the sound'),
  vga: parameter(
    'guest',
    oneOf('', 'std', 'cirrus', 'vmware', 'qxl', 'virtio', 'none'),
    '',
    'Model of the graphics card; empty chooses one automatically',
  ),
  usb_mouse: parameter(
    { concerns: 'guest', members: 'any' },
    oneOf('', 'mouse', 'tablet'),
    '',
    'USB pointing device; empty means a tablet if VNC is enabled',
  ),
  usb_devices: parameter(
    'host-device',
    usb,
    '',
    'USB devices to pass through or emulate, separated by spaces',
  ),
  spice_bind: parameter('host', address, '', 'Address on which SPICE listens; empty disables SPICE'),
  spice_ip_version: parameter(
    'host',
    oneOf(0, 4, 6),
    0,
    'IP version to use if spice_bind is an interface; 0 means either',
  ),
  spice_password_file: parameter(
    'host',
    path,
    '',
    'File whose first line is the SPICE password; empty means no password',
  ),
  spice_image_compression: parameter(
    'host',
    oneOf('', 'auto_glz', 'auto_lz', 'quic', 'glz', 'lz', 'off'),
    '',
    'Lossless image compression for SPICE',
  ),
  spice_jpeg_wan_compression: parameter(
    'host',
    wan_compression,
    '',
    'JPEG compression for SPICE on slow links',
  ),
  spice_zlib_glz_wan_compression: parameter(
    'host',
    wan_compression,
    '',
    'Extra zlib compression for SPICE on slow links',
  ),
  spice_streaming_video: parameter(
    'host',
    oneOf('', 'off', 'all', 'filter'),
    '',
    'Video stream detection for SPICE',
  ),
  spice_playback_compression: parameter('host', bool, true, 'Compress SPICE audio'),
  spice_use_vdagent: parameter('host', bool, true, 'Add a channel for the SPICE agent in the guest'),
  spice_use_tls: parameter(
    'host',
    bool,
    false,
    "Require TLS for SPICE; needs spice.pem and spice-ca.pem in each host's data directory",
  ),
  spice_tls_ciphers: parameter('host', text, 'HIGH:-DES:-3DES:-EXPORT:-DH', 'OpenSSL cipher list for SPICE'),
  vnc_bind_address: parameter(
    { concerns: 'host', members: ['127.0.0.1'] },
    vnc_address,
    '',
    'Address on which VNC listens, or a directory for its socket; empty disables VNC',
  ),
  vnc_password_file: parameter(
    'host',
    path,
    '',
    'File whose first line is the VNC password; empty means no password',
  ),
  vnc_tls: parameter('host', bool, false, 'Require TLS for VNC'),
  vnc_x509_path: parameter(
    'host',
    path,
    '',
    'Directory with ca-cert.pem, server-cert.pem and server-key.pem for vnc_tls',
  ),
  vnc_x509_verify: parameter('host', bool, false, 'Require a certificate from VNC clients'),
  use_chroot: parameter(
    { concerns: 'host', isSafe: (value) => value !== false },
    bool,
    false,
    'Confine QEMU to an empty directory',
  ),
  use_guest_agent: parameter(
    'guest',
    bool,
    false,
    "Use qemu-guest-agent for shutdowns and for the guest's addresses",
  ),
  use_localtime: parameter(
    { concerns: 'guest', members: 'any' },
    bool,
    false,
    "Set the guest's hardware clock to local time instead of UTC",
  ),
  user_shutdown,
  ...firmware_parameters,
};
