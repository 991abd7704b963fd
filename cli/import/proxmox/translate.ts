/** Translates the configuration of a Proxmox guest, with Proxmox's defaults. This module does no I/O. */

import type { OvfMachine } from '../../ovf/descriptor.ts';
import { ImportError } from '../types.ts';
import {
  type GuestConfig,
  invalid,
  isOn,
  numberedKeys,
  optionsOf,
  quoted,
  type Settings,
  wholeNumber,
} from './config.ts';
import { passedDevices } from './devices.ts';
import { type Drive, driveOf, drivesOf } from './drives.ts';
import { leftOut } from './left-out.ts';
import { nicOf } from './nics.ts';

export interface Translation {
  readonly machine: OvfMachine;
  /** One drive for each of the machine's disks. */
  readonly disks: readonly Drive[];
  /** Null if there are none in a format that can be kept. The same holds for `tpm_state`. */
  readonly uefi_variables: Drive | null;
  readonly tpm_state: Drive | null;
}

const max_cpus = 8_192;
const max_memory_mib = 2 ** 26;

const scsi_buses = new Map([
  ['lsi', 'lsi53c895a'],
  ['lsi53c810', 'lsi53c810'],
  ['virtio-scsi-pci', 'virtio-scsi'],
  ['virtio-scsi-single', 'virtio-scsi'],
  ['megasas', 'megasas'],
  ['pvscsi', 'pvscsi'],
]);

const storage_argument =
  /(?<![\w-])--?(drive|blockdev|hd[a-d]|fd[ab]|pflash|kernel|readconfig|set\s+drive)\b/;
const host_device_argument = /\b(vfio-pci|usb-host|vhost-scsi|vhost-user-(blk|scsi)|nvdimm|virtio-pmem)\b/;

function checkSupported(settings: Settings, vmid: string): void {
  const arch = settings.get('arch') ?? 'x86_64';
  if (arch !== 'x86_64')
    throw new ImportError(`it has the architecture ${quoted(arch)}, and only x86_64 is imported`);
  const devices = [
    ...numberedKeys(settings, 'parallel'),
    ...numberedKeys(settings, 'serial').filter((key) => settings.get(key) !== 'socket'),
  ];
  if (devices.length > 0)
    throw new ImportError(
      `it has passed-through devices of its host (${devices.join(', ')})`,
      `qm set ${vmid || 'VMID'} --delete ${devices.join(',')} on the source, if the guest works without them`,
    );
  const args = settings.get('args') ?? '';
  const argument = storage_argument.exec(args) ?? host_device_argument.exec(args);
  if (argument !== null)
    throw new ImportError(
      `its custom QEMU arguments (args) add a file or device of the host, with ${argument[0]}`,
    );
  const encryption = ['amd-sev', 'intel-tdx'].find((key) => settings.has(key));
  if (encryption !== undefined)
    throw new ImportError(`it is a confidential guest with encrypted memory (${encryption})`);
}

function busOf({ key }: Drive, settings: Settings, chipset: OvfMachine['chipset']): string {
  // The q35 chipset has no IDE controller, so these disks are on its SATA controller.
  if (key.startsWith('ide') && chipset === 'q35') return 'sata';
  if (!key.startsWith('scsi')) return key.replace(/\d+$/, '');
  const model = settings.get('scsihw') ?? 'lsi';
  const bus = scsi_buses.get(model);
  if (bus === undefined) throw invalid('scsihw', model, `one of ${[...scsi_buses.keys()].join(', ')}`);
  return bus;
}

function cpusOf(settings: Settings): Pick<OvfMachine, 'vcpus' | 'topology'> {
  const sockets = wholeNumber('sockets', settings.get('sockets') ?? settings.get('smp') ?? '1', max_cpus);
  const cores = wholeNumber('cores', settings.get('cores') ?? '1', max_cpus);
  const vcpus = wholeNumber('vcpus', settings.get('vcpus') ?? String(sockets * cores), sockets * cores);
  // With CPU hotplug, the last socket may be partly filled, which a topology cannot express.
  const per_socket = vcpus % cores === 0 ? cores : vcpus;
  return { vcpus, topology: { sockets: vcpus / per_socket, cores: per_socket, threads: 1 } };
}

function platformOf(settings: Settings): Pick<OvfMachine, 'firmware' | 'chipset' | 'smbios_uuid'> {
  const bios = settings.get('bios') ?? 'seabios';
  if (bios !== 'seabios' && bios !== 'ovmf') throw invalid('bios', bios, 'seabios or ovmf');
  const type = optionsOf(settings, 'machine', 'type').get('type') ?? 'pc';
  if (!/^(q35|pc|pc-[\w.+-]+)$/.test(type)) throw invalid('machine', type, 'a type of the pc or q35 family');
  const uuid = optionsOf(settings, 'smbios1', 'uuid').get('uuid');
  if (uuid !== undefined && !/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(uuid))
    throw invalid('the uuid of smbios1', uuid, 'a UUID');
  return {
    firmware: bios === 'ovmf' ? 'efi' : 'bios',
    chipset: type.includes('q35') ? 'q35' : 'pc',
    ...(uuid !== undefined && { smbios_uuid: uuid.toLowerCase() }),
  };
}

/** Returns the key of the first disk in the boot order, and whether a NIC comes before it. */
function bootOf(
  settings: Settings,
  disks: readonly Drive[],
): { key: string | undefined; is_network: boolean } {
  const boot = optionsOf(settings, 'boot', 'legacy');
  const letters: Record<string, string | undefined> = {
    c: settings.get('bootdisk') ?? disks[0]?.key,
    n: numberedKeys(settings, 'net')[0],
  };
  const order =
    boot.get('order')?.split(/[; ]/) ??
    [...(boot.get('legacy') ?? 'cdn')].map((letter) => letters[letter] ?? '');
  const keys = new Set(disks.map(({ key }) => key));
  const key = order.find((each) => keys.has(each));
  return { key, is_network: order.find((each) => each === key || each.startsWith('net')) !== key };
}

/**
 * @param vmid It is '' for a backup whose file was renamed.
 * @throws ImportError if the guest cannot be imported
 */
export function translate(config: GuestConfig, vmid: string): Translation {
  const { settings, description } = config;
  checkSupported(settings, vmid);
  const disks = drivesOf(settings).filter(({ kind }) => kind === 'disk');
  const platform = platformOf(settings);
  const [efi, tpm] = ['efidisk0', 'tpmstate0'].map((key) =>
    settings.has(key) ? driveOf(settings, key) : null,
  );
  const uefi_variables = platform.firmware === 'efi' && efi?.options.get('efitype') === '4m' ? efi : null;
  const is_windows = /^w(xp|2k|vista|in)/.test(settings.get('ostype') ?? '');
  const agent = optionsOf(settings, 'agent', 'enabled');
  const boot = bootOf(settings, disks);
  const boot_disk = disks.findIndex(({ key }) => key === boot.key);
  const passed_devices = passedDevices(settings);
  const machine: OvfMachine = {
    name: settings.get('name') || `vm${vmid}`,
    description,
    ...cpusOf(settings),
    memory_mib: wholeNumber(
      'memory',
      optionsOf(settings, 'memory', 'current').get('current') ?? settings.get('memory') ?? '512',
      max_memory_mib,
    ),
    ...platform,
    secure_boot: uefi_variables !== null && isOn(uefi_variables.options, 'pre-enrolled-keys'),
    tpm: tpm !== null,
    is_windows,
    disks: disks.map((disk) => ({
      size_bytes: disk.size_bytes,
      file: null,
      bus: busOf(disk, settings, platform.chipset),
    })),
    nics: numberedKeys(settings, 'net').map((key) => nicOf(settings, key)),
    ...(passed_devices.length > 0 && { passed_devices }),
    ...(boot_disk > 0 && { boot_disk }),
    has_local_time: isOn(settings, 'localtime', is_windows),
    has_guest_agent: isOn(agent, 'enabled') && agent.get('type') !== 'isa',
    left_out: [...leftOut(config), ...(boot.is_network ? ['booting from the network first'] : [])],
  };
  return { machine, disks, uefi_variables, tpm_state: tpm?.options.get('version') === 'v2.0' ? tpm : null };
}
