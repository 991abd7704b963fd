/**
 * Builds QEMU's command line from the description of a guest, without any I/O. Every guest starts with its
 * CPUs stopped (`-S`), so that its start is confirmed over QMP. QEMU never daemonizes. The guest's devices
 * depend on its hardware revision (hardware-revision.ts): revision 1 has only the devices that the parameters
 * name, and revision 2 has the devices that Ganeti gives a guest.
 */

import { dirname } from 'node:path';
import { diskBus, isPci, nicBus } from '../../../../config/hypervisors/kvm-buses.ts';
import {
  type ExtraOption,
  extraOptions,
  property,
  splitAtSpaces,
  withAccelerator,
  wordsOf,
} from '../../../../config/hypervisors/kvm-extra.ts';
import { hasGenerationId } from '../../../../config/hypervisors/kvm-generation-id.ts';
import { isUrl } from '../../../../config/hypervisors/kvm-values.ts';
import type { NicSpec } from '../../../network/types.ts';
import type { GuestDisk, GuestSpec } from '../../types.ts';
import { openingNode } from '../disks/emulated-fua.ts';
import { firmwareArguments } from '../firmware/firmware-arguments.ts';
import type { GuestFiles } from '../guest-directory.ts';
import { cdromDrives } from './cdrom-drives.ts';
import { sata, scsi } from './controllers.ts';
import { cpuOption } from './cpu-option.ts';
import { watchdogArguments } from './crash-devices.ts';
import { idePorts, type Port, sataPorts } from './drive-ports.ts';
import {
  bootIndex,
  diskParts,
  escaped,
  flag,
  ioThreadId,
  keepsHoles,
  likeGaneti,
  nicParts,
  sasAddress,
  scsiAddress,
  str,
} from './guest-devices.ts';
import { sizeArguments } from './guest-size.ts';
import { helperDisk } from './helper-guest.ts';
import { passedDevices } from './passed-devices.ts';
import { hotplugBridge, pciAddress, pinnedSlot } from './pci-slots.ts';
import { chipsetUsb, floppy, hostUsb, peripherals, separateAgents, sound } from './peripherals.ts';

/** QEMU's block driver for a CD-ROM image, which is a file or a URL. */
const imageSource = (image: string): object =>
  isUrl(image) ? { driver: image.split(':')[0], url: image } : { driver: 'file', filename: image };

export interface KvmArguments {
  readonly qemu: string;
  readonly accel: 'kvm' | 'tcg';
  readonly guest: GuestSpec;
  readonly files: Pick<
    GuestFiles,
    'qmp' | 'reset_qmp' | 'reset_log' | 'stats_qmp' | 'serial' | 'console_log' | 'guest_agent'
  >;
  /** The tap interface of each NIC, in order. An entry is null for QEMU's own user-mode network. */
  readonly taps: readonly (string | null)[];
  /** True if the guest does not boot, but receives its state from a migration. */
  readonly incoming?: boolean;
  /** True to turn FUA writes into flushes (emulated-fua.ts). The caller must then call `moveToVolumes`. */
  readonly emulates_fua?: boolean;
}

/**
 * The size of TCG's cache of translated code, in MiB. QEMU's own default is a quarter of the host's memory.
 * The smallest size suits a tiny guest, but a whole distribution needs minutes to boot with it.
 */
const tcgBufferMib = (memory_mib: number): number => Math.min(256, Math.max(32, Math.floor(memory_mib / 8)));

type Params = GuestSpec['hvparams'];

function machine(params: Params): readonly string[] {
  const type = str(params, 'machine_version', 'pc');
  return ['-machine', flag(params, 'acpi', true) ? type : `${type},acpi=off`];
}

function processor(input: KvmArguments): readonly string[] {
  const { accel, guest } = input;
  const { hvparams } = guest;
  const type = cpuOption(hvparams, accel);
  // QEMU uses the first -accel that works, and would ignore the properties of one in kvm_extra.
  const in_extra = likeGaneti(hvparams) && extra(input).some(({ name }) => name === '-accel');
  return [
    ...(in_extra
      ? []
      : ['-accel', accel === 'kvm' ? 'kvm' : `tcg,tb-size=${tcgBufferMib(guest.memory_mib)}`]),
    ...(type === '' ? [] : ['-cpu', type]),
    ...sizeArguments(guest),
    ...(str(hvparams, 'mem_path') === '' ? [] : ['-mem-path', str(hvparams, 'mem_path'), '-mem-prealloc']),
    // The kernel would otherwise share equal pages with other guests, also across NUMA nodes.
    ...(guest.exclusive_memory ? ['-mem-prealloc', '-machine', 'mem-merge=off'] : []),
  ];
}

/** The recorded slot of a PCI device that has no slot for hotplug. */
function pinOf(params: Params, device: GuestDisk | NicSpec): number | undefined {
  const is_pci = isPci('mac' in device ? nicBus(params) : diskBus(params));
  return is_pci && device.slot === undefined ? pinnedSlot(params, device) : undefined;
}

/**
 * The pinned devices must take their slots before QEMU gives them away. So they come first, and are not
 * written as JSON, because QEMU creates those devices last.
 */
function pinnedDevices({ accel, guest, taps }: KvmArguments): readonly string[] {
  const { hvparams } = guest;
  const devices = [
    ...guest.disks.map((disk, at) => [disk, diskParts(guest, at).device] as const),
    ...guest.nics.map((spec, at) => [spec, nicParts(guest, at, taps[at] ?? null, accel).device] as const),
  ];
  return devices.flatMap(([spec, { driver, ...options }]) => {
    const slot = pinOf(hvparams, spec);
    if (slot === undefined) return [];
    const words = Object.entries({ ...options, ...pciAddress(hvparams, slot) }).map(
      ([key, value]) => `${key}=${escaped(String(value))}`,
    );
    return ['-device', [driver, ...words].join(',')];
  });
}

/** @param ports The ports of the IDE or SATA disks, in order. QEMU itself places a disk that has none. */
function disks(input: KvmArguments, ports: readonly Port[] = []): readonly string[] {
  const { guest, incoming, emulates_fua = false } = input;
  return guest.disks.flatMap((disk, index) => {
    const { file, device } = diskParts(guest, index);
    const node = openingNode(guest, index, emulates_fua);
    // A migration writes directly to the file node, which needs `unmap` to keep holes. The node above it
    // still decides whether the guest can discard.
    const volume = incoming === true && keepsHoles(disk) ? { ...file, discard: 'unmap' } : file;
    const nodes = [volume, node].flatMap((each) => ['-blockdev', JSON.stringify(each)]);
    if (pinOf(guest.hvparams, disk) !== undefined) return nodes;
    return [...nodes, '-device', JSON.stringify({ ...device, ...ports[index]?.position })];
  });
}

interface Cdrom {
  readonly index: number;
  readonly path: string;
  readonly driver: string;
}

function cdromsOf(guest: GuestSpec): readonly Cdrom[] {
  const type = str(guest.hvparams, 'cdrom_disk_type', 'ide');
  const driver =
    { ide: 'ide-cd', sata: 'ide-cd', paravirtual: 'virtio-blk-pci', scsi: 'scsi-cd' }[type] ?? type;
  return cdromDrives(guest).map((drive) => ({ ...drive, driver }));
}

function cdrom(params: Params, { index, path, driver }: Cdrom, position?: object): readonly string[] {
  const node = `cdrom${index}`;
  const boot = bootIndex(params, 'cdrom', index);
  const device = {
    driver,
    id: `dev-${node}`,
    ...sasAddress(params, driver, String(index)),
    ...(path !== '' && { drive: node }),
    ...(boot !== null && { bootindex: boot }),
  };
  return [
    ...(path === ''
      ? []
      : ['-blockdev', JSON.stringify({ ...imageSource(path), 'node-name': node, 'read-only': true })]),
    '-device',
    JSON.stringify({ ...device, ...position }),
  ];
}

function nic({ accel, guest, taps }: KvmArguments, index: number): readonly string[] {
  const { netdev, device } = nicParts(guest, index, taps[index] ?? null, accel);
  const { type, ...options } = netdev;
  const words = Object.entries(options).map(
    ([key, value]) => `${key}=${value === true ? 'on' : value || 'off'}`,
  );
  const back_end = ['-netdev', [type, ...words].join(',')];
  const is_pinned = pinOf(guest.hvparams, guest.nics[index]!) !== undefined;
  return is_pinned ? back_end : [...back_end, '-device', JSON.stringify(device)];
}

function kernel({ guest }: KvmArguments): readonly string[] {
  const { hvparams } = guest;
  const path = str(hvparams, 'kernel_path');
  if (path === '') return [];
  const initrd = str(hvparams, 'initrd_path');
  const root = str(hvparams, 'root_path');
  const serial = flag(hvparams, 'serial_console', true)
    ? `console=ttyS0,${str(hvparams, 'serial_speed', '38400')}`
    : '';
  const words = [root === '' ? '' : `root=${root}`, str(hvparams, 'kernel_args'), serial].filter(
    (word) => word !== '',
  );
  return ['-kernel', path, ...(initrd === '' ? [] : ['-initrd', initrd]), '-append', words.join(' ')];
}

/** The model of the graphics card. Empty means QEMU's default. */
export function graphicsCard(params: Params): string {
  // In revision 2 the default is left to QEMU, which omits its own card if kvm_extra has a display device.
  const without_spice = likeGaneti(params) ? '' : params['vnc_bind_address'] ? 'std' : 'none';
  return str(params, 'vga', params['spice_bind'] ? 'qxl' : without_spice);
}

function display(params: Params): readonly string[] {
  const vga = graphicsCard(params);
  const keymap = str(params, 'keymap');
  return ['-display', 'none', ...(vga === '' ? [] : ['-vga', vga]), ...(keymap === '' ? [] : ['-k', keymap])];
}

function channels({ guest, files }: KvmArguments): readonly string[] {
  const qmp = [
    '-chardev',
    `socket,id=qmp0,path=${escaped(files.qmp)},server=on,wait=off`,
    '-mon',
    'chardev=qmp0,mode=control',
    '-chardev',
    `socket,id=qmp1,path=${escaped(files.reset_qmp)},server=on,wait=off,logfile=${escaped(files.reset_log)}`,
    '-mon',
    'chardev=qmp1,mode=control',
    '-chardev',
    `socket,id=skein-stats,path=${escaped(files.stats_qmp)},server=on,wait=off`,
    '-mon',
    'chardev=skein-stats,mode=control',
  ];
  if (!flag(guest.hvparams, 'serial_console', true)) return [...qmp, '-serial', 'none'];
  const socket = `socket,id=serial0,path=${escaped(files.serial)},server=on,wait=off`;
  // The console's output is logged from boot on, even while no client is connected.
  return [
    ...qmp,
    '-chardev',
    `${socket},logfile=${escaped(files.console_log)},logappend=on`,
    '-serial',
    'chardev:serial0',
  ];
}

const nics = (input: KvmArguments): readonly string[] =>
  input.guest.nics.flatMap((_spec, index) => nic(input, index));

/** Returns the balloon device, unless `kvm_extra` already has one. QEMU accepts only one balloon. */
function balloon(guest: GuestSpec): readonly string[] {
  if (!guest.balloon || str(guest.hvparams, 'kvm_extra').includes('virtio-balloon')) return [];
  const reporting = flag(guest.hvparams, 'free_page_reporting', false) ? ',free-page-reporting=on' : '';
  return ['-device', `virtio-balloon-pci,id=balloon0${reporting}`];
}

function clock(params: Params): readonly string[] {
  const base = flag(params, 'use_localtime', false) ? 'base=localtime' : 'base=utc';
  return ['-rtc', flag(params, 'rtc_driftfix', false) ? `${base},driftfix=slew` : base];
}

const ioThreads = ({ io_threads = 0 }: GuestSpec): readonly string[] =>
  [...Array(io_threads).keys()].flatMap((index) => ['-object', `iothread,id=${ioThreadId(index)}`]);

/**
 * This must be the last PCI device, so that no other one changes its slot. The limit of 1 MiB a second keeps
 * a guest from occupying QEMU's main thread.
 */
function randomSource(params: Params): readonly string[] {
  const device = { driver: 'virtio-rng-pci', id: 'skein-rng', 'max-bytes': 1 << 20, period: 1000 };
  return flag(params, 'virtio_rng', false) ? ['-device', JSON.stringify(device)] : [];
}

/**
 * Returns the device arguments of hardware revision 1. Their order decides the devices' PCI slots, so running
 * guests depend on it.
 */
function namedDevices(input: KvmArguments): readonly string[] {
  const { guest } = input;
  const { hvparams } = guest;
  return [
    '-nodefaults',
    ...helperDisk(guest),
    ...scsi(guest),
    ...disks(input),
    ...cdromsOf(guest).flatMap((each) => cdrom(hvparams, each)),
    ...nics(input),
    ...display(hvparams),
    ...peripherals(hvparams, input.files.guest_agent),
    ...splitAtSpaces(str(hvparams, 'kvm_extra')),
    ...balloon(guest),
  ];
}

/**
 * Maps the controller names of revision 1 to those of revision 2, because a `kvm_extra` that was written for
 * revision 1 may refer to their buses.
 */
const renamed_buses = { usb0: 'usb-bus', agents0: 'qga0' };

/** Returns the options of `kvm_extra`, adapted to hardware revision 2. */
function extra({ guest, accel }: KvmArguments): readonly ExtraOption[] {
  const options = withAccelerator(extraOptions(str(guest.hvparams, 'kvm_extra')), accel);
  const renamed = Object.entries(renamed_buses).filter(
    ([old]) => !options.some((option) => option.name === '-device' && property(option, 'id') === old),
  );
  return options.map(({ name, value }) => ({
    name,
    value: renamed.reduce((text, [old, now]) => text?.replace(`bus=${old}.0`, `bus=${now}.0`), value),
  }));
}

/**
 * Revision 2: Ganeti's devices in Ganeti's order, so that they get the same PCI slots. Without `-nodefaults`,
 * QEMU adds a display, a parallel port, and empty floppy and CD-ROM drives, each unless the command line has
 * such a device.
 */
function ganetiDevices(input: KvmArguments): readonly string[] {
  const { guest } = input;
  const { hvparams } = guest;
  const cdroms = cdromsOf(guest);
  const bridge = hotplugBridge(hvparams);
  const [on_sata, ide] = [sataPorts(guest), idePorts(guest)];
  const onScsi = ({ driver }: Cdrom, at: number) =>
    driver.startsWith('scsi') && guest.first_cdrom_id !== undefined
      ? scsiAddress(hvparams, guest.first_cdrom_id + at)
      : undefined;
  return [
    ...scsi(guest, true),
    ...sata(guest, true),
    ...display(hvparams),
    ...floppy(hvparams),
    ...sound(hvparams),
    ...scsi(guest),
    ...balloon(guest),
    ...chipsetUsb(hvparams),
    ...separateAgents(hvparams, input.files.guest_agent),
    ...extra(input).flatMap(wordsOf),
    ...helperDisk(guest),
    ...bridge,
    ...(bridge.length > 0 ? pinnedDevices(input) : []),
    ...sata(guest),
    ...disks(input, [...on_sata.disks, ...ide.disks]),
    ...cdroms.flatMap((each, at) =>
      cdrom(hvparams, each, onScsi(each, at) ?? (on_sata.cdroms[at] ?? ide.cdroms[at])?.position),
    ),
    ...hostUsb(hvparams),
    ...(guest.nics.length === 0 ? ['-nic', 'none'] : nics(input)),
  ];
}

/** The device takes no PCI slot. Only a trial start has no ID, and lets QEMU choose one. */
const generationDevice = ({ hvparams, generation_id = 'auto' }: GuestSpec): readonly string[] =>
  hasGenerationId(hvparams) ? ['-device', `vmgenid,guid=${generation_id}`] : [];

/** This overrides `-uuid` for the guest. That option stays, because it identifies the instance's process. */
function systemUuid({ hvparams, uuid, system_uuid = uuid }: GuestSpec): readonly string[] {
  const seen = str(hvparams, 'smbios_uuid', system_uuid);
  return seen === uuid ? [] : ['-smbios', `type=1,uuid=${escaped(seen)}`];
}

/** QEMU's argument list for a guest whose parameters were validated. */
export function kvmArguments(input: KvmArguments): readonly string[] {
  const { qemu, guest } = input;
  const attached = { ...input, guest: { ...guest, disks: guest.disks.filter(({ role }) => !role) } };
  return [
    qemu,
    '-name',
    `guest=${escaped(guest.name)},debug-threads=on`,
    '-uuid',
    guest.uuid,
    ...systemUuid(guest),
    '-no-user-config',
    '-S',
    '-msg',
    'timestamp=on',
    ...machine(guest.hvparams),
    ...processor(input),
    ...clock(guest.hvparams),
    ...ioThreads(guest),
    ...(str(guest.hvparams, 'reboot_behavior', 'reboot') === 'exit' ? ['-no-reboot'] : []),
    ...kernel(input),
    ...generationDevice(guest),
    ...channels(input),
    ...(input.incoming === true ? ['-incoming', 'defer'] : []),
    ...passedDevices(attached.guest),
    ...(hotplugBridge(guest.hvparams).length === 0 ? pinnedDevices(attached) : []),
    ...(likeGaneti(guest.hvparams) ? ganetiDevices(attached) : namedDevices(attached)),
    ...firmwareArguments(guest, dirname(input.files.qmp), input.emulates_fua),
    ...watchdogArguments(guest.hvparams),
    ...randomSource(guest.hvparams),
  ];
}
