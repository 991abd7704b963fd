/**
 * The KVM hypervisor's parameters: Ganeti's names, what this driver accepts for each, and what it does not do yet. One
 * table gives both the check and its error text. A value that we would have to ignore is refused.
 */

import { isIP } from 'node:net';
import { cpu_mask_grammar, parseCpuMask } from '../../cpu-mask.ts';
import { DriverError } from '../../types.ts';
import type { GuestSpec } from '../types.ts';
import { cdrom_images, isUrl } from './cdrom-image.ts';
import { changesUser, isConfined } from './confinement.ts';
import { likeGaneti } from './guest-devices.ts';
import { extraOptions, extraWords, splitAtSpaces } from './kvm-extra.ts';
import { send_capabilities } from './migration.ts';
import { usbDevices } from './peripherals.ts';
import { sound_cards, soundCards } from './sound-cards.ts';

type Value = string | number | boolean | null;

interface Rule {
  readonly expected: string;
  readonly accepts: (value: Value) => boolean;
}

const oneOf = (...values: readonly string[]): Rule => ({
  expected: `one of ${values.map((value) => (value === '' ? '""' : value)).join(', ')}`,
  accepts: (value) => typeof value === 'string' && values.includes(value),
});
const bool: Rule = { expected: 'true or false', accepts: (value) => typeof value === 'boolean' };
const text: Rule = {
  expected: 'text on one line',
  accepts: (value) => typeof value === 'string' && !/[\n\r\0]/.test(value),
};
const path: Rule = {
  expected: 'an absolute path or ""',
  accepts: (value) => value === '' || (text.accepts(value) && String(value).startsWith('/')),
};
const image: Rule = {
  expected: 'an absolute path, a URL (http, https, ftp, ftps) without user and password, or ""',
  accepts: (value) => path.accepts(value) || isUrl(value),
};
const diskType = (...more: readonly string[]): Rule => {
  const { expected, accepts } = oneOf('paravirtual', 'ide', 'scsi', 'scsi-hd', 'scsi-cd', ...more);
  const why =
    'scsi-block and scsi-generic need a SCSI device of the host; a PC has no sd or mtd, and its pflash is firmware';
  return { expected: `${expected} (${why})`, accepts };
};
const count = (min: number, max: number): Rule => ({
  expected: `a whole number from ${min} to ${max}`,
  accepts: (value) => Number.isInteger(value) && Number(value) >= min && Number(value) <= max,
});
const address: Rule = {
  expected: 'an IP address, the name of an interface, or ""',
  accepts: (value) =>
    typeof value === 'string' && (isIP(value) !== 0 || /^([a-z][\w.-]{0,14})?$/i.test(value)),
};

const boot_devices = ['disk', 'network', 'cdrom', 'floppy'];
/** Options that defeat fencing: QEMU would escape its keeper, or something other than the agent would decide when it runs. */
const forbidden_extra = ['-daemonize', '-incoming', '-runas', '-run-with', '-qmp', '-preconfig'];

export const kvm_rules: Readonly<Record<string, Rule>> = {
  acpi: bool,
  boot_order: {
    expected: `a comma-separated list of ${boot_devices.join(', ')}`,
    accepts: (value) =>
      typeof value === 'string' && value.split(',').every((item) => boot_devices.includes(item)),
  },
  kernel_path: path,
  initrd_path: path,
  kernel_args: text,
  root_path: text,
  cdrom_image_path: image,
  cdrom2_image_path: image,
  floppy_image_path: path,
  cdrom_disk_type: diskType(''),
  cpu_cores: count(0, 256),
  cpu_sockets: count(0, 256),
  cpu_threads: count(0, 256),
  cpu_mask: {
    expected: cpu_mask_grammar,
    accepts: (value) => value === '' || (typeof value === 'string' && parseCpuMask(value) !== null),
  },
  cpu_type: text,
  disk_type: diskType(),
  scsi_controller_type: oneOf('lsi', 'virtio-scsi-pci', 'megasas'),
  disk_cache: oneOf('default', 'none', 'writethrough', 'writeback'),
  disk_aio: oneOf('threads', 'native', 'io_uring'),
  disk_discard: oneOf('default', 'ignore', 'unmap'),
  nic_type: oneOf(
    'paravirtual',
    'rtl8139',
    'ne2k_isa',
    'ne2k_pci',
    'i82551',
    'i82557b',
    'i82559er',
    'pcnet',
    'e1000',
  ),
  vhost_net: bool,
  virtio_net_queues: count(1, 32),
  vnet_hdr: bool,
  kvm_flag: oneOf('', 'enabled', 'disabled'),
  kvm_path: path,
  kvm_extra: {
    expected: `text without ${forbidden_extra.join(', ')}`,
    accepts: (value) =>
      text.accepts(value) &&
      // Split both ways, because a guest of hardware revision 1 is split at spaces.
      ![...extraWords(String(value)), ...splitAtSpaces(String(value))].some((word) =>
        forbidden_extra.includes(word.replace(/^--/, '-')),
      ),
  },
  kvm_pci_reservations: count(0, 32),
  machine_version: {
    expected: 'a QEMU machine type',
    accepts: (value) => typeof value === 'string' && /^[A-Za-z0-9._-]*$/.test(value),
  },
  mem_path: path,
  keymap: {
    expected: 'a keymap name',
    accepts: (value) => typeof value === 'string' && /^[a-z0-9-]*$/.test(value),
  },
  migration_bandwidth: count(0, 1_000_000),
  migration_caps: {
    expected: `"" or a colon-separated list of ${send_capabilities.join(', ')} (why no others: docs/migration.md)`,
    accepts: (value) =>
      typeof value === 'string' &&
      value.split(':').every((item) => item === '' || send_capabilities.includes(item)),
  },
  migration_downtime: count(0, 2_000_000),
  migration_mode: oneOf('live', 'non-live'),
  migration_port: count(0, 65_535),
  reboot_behavior: oneOf('reboot', 'exit'),
  security_model: oneOf('none', 'user', 'pool'),
  security_domain: {
    expected: 'the name of a user, or ""',
    accepts: (value) => typeof value === 'string' && /^([a-z_][\w.-]{0,31})?$/i.test(value),
  },
  serial_console: bool,
  serial_speed: oneOf(
    ...'75 110 300 600 1200 1800 2400 4800 9600 14400 19200 28800 38400 57600 115200 230400 345600 460800'.split(
      ' ',
    ),
  ),
  soundhw: {
    expected: `"", all, or a list of ${Object.keys(sound_cards).join(', ')}`,
    accepts: (value) =>
      typeof value === 'string' && soundCards(value).every((card) => Object.hasOwn(sound_cards, card)),
  },
  spice_bind: address,
  spice_ip_version: { expected: '0, 4 or 6', accepts: (value) => value === 0 || value === 4 || value === 6 },
  spice_password_file: path,
  spice_image_compression: oneOf('', 'auto_glz', 'auto_lz', 'quic', 'glz', 'lz', 'off'),
  spice_jpeg_wan_compression: oneOf('', 'auto', 'never', 'always'),
  spice_zlib_glz_wan_compression: oneOf('', 'auto', 'never', 'always'),
  spice_streaming_video: oneOf('', 'off', 'all', 'filter'),
  spice_playback_compression: bool,
  spice_use_vdagent: bool,
  spice_use_tls: bool,
  spice_tls_ciphers: text,
  usb_devices: {
    expected: 'a list of host:VENDOR:PRODUCT, host:BUS.ADDRESS, mouse, tablet, keyboard, wacom-tablet',
    accepts: (value) => typeof value === 'string' && !usbDevices(value).includes(null),
  },
  usb_mouse: oneOf('', 'mouse', 'tablet'),
  use_chroot: bool,
  use_guest_agent: bool,
  use_localtime: bool,
  user_shutdown: bool,
  vga: oneOf('', 'std', 'cirrus', 'vmware', 'qxl', 'virtio', 'none'),
  vnc_bind_address: {
    expected:
      'an IP address, the name of an interface, the absolute path of a directory for the socket, or ""',
    accepts: (value) => path.accepts(value) || address.accepts(value),
  },
  vnc_password_file: path,
  vnc_tls: bool,
  vnc_x509_path: path,
  vnc_x509_verify: bool,
};

/** Numbers that Ganeti has always taken as text, too. */
function normalized(name: string, value: Value): Value {
  return name === 'serial_speed' && typeof value === 'number' ? String(value) : value;
}

/** What is wrong with one value, whatever the others are; null: nothing, or there is no rule for it. */
export function kvmValueProblem(name: string, value: Value): string | null {
  const rule = kvm_rules[name];
  if (rule === undefined || value === null || rule.accepts(normalized(name, value))) return null;
  return `hypervisor parameter ${name}=${JSON.stringify(value)}: expected ${rule.expected}`;
}

/** Of filled parameters: which one cannot have its effect beside the others, and what it needs; null: none. */
function conflictOf(params: GuestSpec['hvparams']): readonly [name: string, expected: string] | null {
  const { spice_bind, spice_ip_version, vnc_bind_address: vnc, vnc_tls, vnc_x509_path } = params;
  if (spice_bind && vnc) return ['spice_bind', 'no vnc_bind_address'];
  if (spice_ip_version && ![0, spice_ip_version].includes(isIP(String(spice_bind))))
    return ['spice_ip_version', 'a spice_bind of that version'];
  if (vnc && params['vnc_x509_verify'] && !(vnc_tls && vnc_x509_path))
    return ['vnc_x509_verify', 'vnc_tls and vnc_x509_path'];
  if (params['security_model'] === 'user' && !params['security_domain'])
    return ['security_model', 'security_domain'];
  if (['multifd', 'postcopy-ram'].every((each) => String(params['migration_caps']).includes(each)))
    return ['migration_caps', 'only one of multifd and postcopy-ram'];
  // Each new connection needs the host's resolver and authorities.
  const remote = cdrom_images.find((name) => isUrl(params[name]));
  if (remote && params['use_chroot'] === true) return [remote, 'no use_chroot'];
  // QEMU opens them whenever they appear.
  if (
    isConfined(params) &&
    usbDevices(String(params['usb_devices'] ?? '')).some((one) => one?.startsWith('usb-host'))
  )
    return ['usb_devices', 'neither use_chroot nor security_model'];
  return null;
}

/** A parameter that an instance cannot have as it is. */
export interface KvmConflict {
  readonly name: string;
  readonly text: string;
}

function conflictsAmong(params: GuestSpec['hvparams']): readonly KvmConflict[] {
  const found = conflictOf(params);
  if (found === null) return [];
  const [name, expected] = found;
  return [
    {
      name,
      text: `hypervisor parameter ${name}=${JSON.stringify(params[name])}: expected ${expected} with it`,
    },
  ];
}

/** Those of an instance's filled parameters that do not go with its disk template, or with the others. */
export function kvmConflicts(params: GuestSpec['hvparams'], disk_template: string): readonly KvmConflict[] {
  const found: KvmConflict[] = [];
  // Not by whether it is guarded now: a tag, or a third host, changes that.
  if (changesUser(params) && disk_template !== 'file')
    found.push({
      name: 'security_model',
      text: `hypervisor parameter security_model="${params['security_model']}": expected disk template file with it, not ${disk_template}: a QEMU that changes its user does not die with its keeper, and could run on after a failover`,
    });
  if (params['use_chroot'] === true && disk_template === 'mirror')
    found.push({
      name: 'use_chroot',
      text: 'hypervisor parameter use_chroot=true: expected another disk template than mirror with it: QEMU could not reach the second copy',
    });
  const extra = extraOptions(String(params['kvm_extra'] ?? ''));
  if (disk_template === 'mirror' && extra.some(({ name }) => name === '-chroot'))
    found.push({
      name: 'kvm_extra',
      text: 'hypervisor parameter kvm_extra has -chroot: expected another disk template than mirror with it: QEMU could not reach the second copy',
    });
  return [...found, ...conflictsAmong(params)];
}

/** Throws `invalid` naming the parameter, its value and what was expected. Missing and null mean: the default. */
export function validateKvmParameters(hvparams: GuestSpec['hvparams']): void {
  for (const [name, value] of Object.entries(hvparams)) {
    // What belongs to SPICE alone means nothing while SPICE is off, which its address decides.
    if (name.startsWith('spice_') && !hvparams['spice_bind']) continue;
    if (name === 'hardware_revision') {
      if (likeGaneti(hvparams)) continue;
      const message = `the guest has virtual hardware of revision ${value}, which this host does not know`;
      throw new DriverError('invalid', message, 'upgrade Skein on this host');
    }
    const rule = kvm_rules[name];
    if (rule === undefined) {
      throw new DriverError(
        'invalid',
        `hypervisor parameter ${name}: unknown for kvm`,
        `known: ${Object.keys(kvm_rules).join(', ')}`,
      );
    }
    const problem = kvmValueProblem(name, value);
    if (problem !== null) throw new DriverError('invalid', problem);
  }
  const [conflict] = conflictsAmong(hvparams);
  if (conflict !== undefined) throw new DriverError('invalid', conflict.text);
  const get = (name: string): Value => hvparams[name] ?? null;
  if (get('disk_aio') === 'native' && get('disk_cache') !== 'none') {
    throw new DriverError(
      'invalid',
      `hypervisor parameter disk_aio="native": expected disk_cache=none with it, not ${JSON.stringify(get('disk_cache') ?? 'default')}`,
    );
  }
}
