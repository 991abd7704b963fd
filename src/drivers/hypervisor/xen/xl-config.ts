/**
 * Builds the xl.cfg of a Xen guest, without any I/O. All text passes through {@link quote}, so that no value
 * can inject another setting.
 */

import { parseCpuMask, showCpuList } from '../../../config/hypervisors/cpu-mask.ts';
import { emulatesNics, most_xen_disks } from '../../../config/hypervisors/xen.ts';
import type { NicSpec } from '../../network/types.ts';
import { DriverError } from '../../types.ts';
import { assignSlots, wishesOf } from '../assign-slots.ts';
import type { GuestSpec } from '../types.ts';

export type XenName = 'xen-pvm' | 'xen-hvm';

/** The values of the configuration that only the guest's host knows. */
export interface HostValues {
  /** The block device of each disk. */
  readonly devices: readonly string[];
  readonly vnc_password: string;
}

/** The settings of xl.cfg by name. Empty strings and empty lists are omitted from the file. */
type Settings = Readonly<Record<string, string | number | boolean | readonly string[]>>;

function quote(text: string): string {
  if (/\p{Cc}/u.test(text))
    throw new DriverError('invalid', 'a value for the Xen configuration contains a control character');
  return `"${text.replace(/["\\]/g, '\\$&')}"`;
}

function show(value: Settings[string]): string {
  if (typeof value === 'object') return `[ ${value.map(quote).join(', ')} ]`;
  return typeof value === 'string' ? quote(value) : String(Number(value));
}

/** xl splits the description of a NIC at commas, and has no way to escape one. */
function nicField(key: string, value: string): readonly string[] {
  if (/[,\s]/.test(value))
    throw new DriverError('invalid', `${key} ${JSON.stringify(value)} of a NIC: expected no comma or space`);
  return value === '' ? [] : [`${key}=${value}`];
}

const textOf = ({ hvparams }: GuestSpec, name: string): string => String(hvparams[name] ?? '');

/** The NIC's number for Xen, after which a guest may name it (`enX1`). */
export const nicNumber = ({ nics }: GuestSpec, nic: NicSpec): number =>
  nic.place?.ordinal ?? nics.indexOf(nic);

function nicSetting(guest: GuestSpec, nic: NicSpec): string {
  const script = textOf(guest, 'vif_script');
  const bridge = nic.mode === 'routed' ? '' : `${nic.link}${nic.mode === 'openvswitch' ? nic.vlan : ''}`;
  const emulated = emulatesNics(guest.hvparams);
  return [
    ...nicField('mac', nic.mac),
    // Without this, xl numbers the NICs in order.
    ...nicField(
      'devid',
      guest.nics.every((each, at) => nicNumber(guest, each) === at) ? '' : String(nicNumber(guest, nic)),
    ),
    ...nicField('type', emulated ? 'ioemu' : 'vif'),
    ...nicField('model', emulated ? textOf(guest, 'nic_type') : ''),
    // If the administrator has configured no script, xl runs one that does nothing, and Skein's monitor
    // process for the guest connects the interface.
    ...nicField('script', script || '/bin/true'),
    ...(script ? [...nicField('bridge', bridge), ...nicField('ip', nic.ip ?? '')] : []),
  ].join(',');
}

/** `target` comes last, because it takes the rest of the text, commas included. */
function diskSettings(guest: GuestSpec, { devices }: HostValues): readonly string[] {
  const prefix = textOf(guest, 'blockdev_prefix');
  const image = textOf(guest, 'cdrom_image_path');
  // Gaps between the disks' names must leave an IDE position for the drive.
  const most = image === '' || prefix === 'sd' ? (most_xen_disks[prefix] ?? 0) : 3;
  const usable = [...Array(Math.max(most, guest.disks.length)).keys()];
  const letters = assignSlots(wishesOf(guest.disks, undefined), usable);
  const name = (index: number): string => `${prefix}${String.fromCharCode(97 + letters[index]!)}`;
  const disks = guest.disks.map(
    ({ mode }, index) =>
      `format=raw,vdev=${name(index)},access=${mode},backendtype=phy,target=${devices[index]}`,
  );
  if (image === '') return disks;
  // An emulated drive needs one of the four IDE positions. Ganeti uses the third.
  const drive = prefix !== 'sd' && letters.includes(2) ? 'hdd' : 'hdc';
  return [...disks, `format=raw,vdev=${drive},access=ro,devtype=cdrom,target=${image}`];
}

function cpuSettings(guest: GuestSpec): Settings {
  const masks = (parseCpuMask(textOf(guest, 'cpu_mask')) ?? []).map((mask) =>
    mask === 'all' ? mask : showCpuList(mask),
  );
  const cpuid = textOf(guest, 'cpuid');
  return {
    vcpus: guest.vcpus,
    // Omit `cpus` if it would allow all CPUs. With any mask, even `all`, Xen no longer places the guest on a
    // NUMA node.
    cpus: masks.every((mask) => mask === 'all') ? '' : masks.length === 1 ? String(masks[0]) : masks,
    cpu_weight: Number(guest.hvparams['cpu_weight']),
    cap: Number(guest.hvparams['cpu_cap']),
    cpuid: cpuid.startsWith('[') ? (cpuid.match(/\w[\w:,=]*/g) ?? []) : cpuid,
  };
}

function paravirtualSettings(guest: GuestSpec): Settings {
  const boot =
    guest.hvparams['use_bootloader'] === true
      ? {
          bootloader: textOf(guest, 'bootloader_path'),
          bootloader_args: textOf(guest, 'bootloader_args').match(/\S+/g) ?? [],
        }
      : { kernel: textOf(guest, 'kernel_path'), ramdisk: textOf(guest, 'initrd_path') };
  return {
    type: guest.hvparams['pvh_mode'] === true ? 'pvh' : 'pv',
    ...boot,
    root: textOf(guest, 'root_path'),
    extra: textOf(guest, 'kernel_args'),
  };
}

function hvmSettings(guest: GuestSpec, { vnc_password }: HostValues): Settings {
  const { acpi, pae, viridian, use_localtime } = guest.hvparams;
  const vnclisten = textOf(guest, 'vnc_bind_address');
  return {
    type: 'hvm',
    firmware_override: textOf(guest, 'kernel_path'),
    device_model_override: textOf(guest, 'device_model'),
    boot: textOf(guest, 'boot_order'),
    acpi: acpi === true,
    pae: pae === true,
    viridian: viridian === true,
    localtime: use_localtime === true,
    serial: 'pty',
    usb: true,
    usbdevice: ['tablet'],
    soundhw: textOf(guest, 'soundhw'),
    pci: textOf(guest, 'pci_pass').match(/[^;]+/g) ?? [],
    sdl: false,
    vnc: vnclisten !== '',
    ...(vnclisten !== '' && { vnclisten, vncunused: true, vncpasswd: vnc_password }),
  };
}

/**
 * Returns the text of xl.cfg. It has no `on_reboot` or similar settings, because no `xl` process stays
 * running to act on them. The guest's monitor handles those events.
 */
export function xlConfig(hypervisor: XenName, guest: GuestSpec, host: HostValues): string {
  const setting = guest.balloon_setting;
  const settings: Settings = {
    name: guest.name,
    uuid: guest.uuid,
    // Start at the target of automatic ballooning. Xen allocates this amount at once, and no more than that
    // has been freed on the host.
    memory: guest.memory_mib - (setting && !setting.manual ? setting.withheld_mib : 0),
    maxmem: guest.memory_mib,
    ...cpuSettings(guest),
    ...(hypervisor === 'xen-hvm' ? hvmSettings(guest, host) : paravirtualSettings(guest)),
    disk: diskSettings(guest, host),
    vif: guest.nics.map((nic) => nicSetting(guest, nic)),
  };
  return Object.entries(settings)
    .filter(([, value]) => value !== '' && !(Array.isArray(value) && value.length === 0))
    .map(([key, value]) => `${key} = ${show(value)}\n`)
    .join('');
}
