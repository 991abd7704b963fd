/**
 * Builds QEMU's options for the disks and NICs of a guest. The same options serve the command line and
 * hotplug over QMP, so that the target of a migration starts with exactly the devices that were plugged into
 * the running guest. This module does no I/O.
 */

import { usualSerial } from '../../../../config/hypervisors/disk-serial.ts';
import type { NicSpec } from '../../../network/types.ts';
import { isDiskUri, uriBlockOptions } from '../../../storage/uri/disk-uri.ts';
import type { GuestDisk, GuestSpec } from '../../types.ts';
import { sizeLimit } from '../firmware/ovmf.ts';
import { numberOf, pciAddress } from './pci-slots.ts';
import { fixed_ids_revision } from './scsi-ids.ts';

type Params = GuestSpec['hvparams'];

export const str = (params: Params, name: string, fallback = ''): string => {
  const value = params[name];
  return value === undefined || value === null || value === '' ? fallback : String(value);
};
export const flag = (params: Params, name: string, fallback: boolean): boolean => {
  const value = params[name];
  return typeof value === 'boolean' ? value : fallback;
};

/** The newest revision of the virtual hardware that a guest boots with (hardware-revision.ts). */
export const hardware_revision = 2;
/** Whether a guest was booted with the devices, names and addresses that Ganeti gives. */
export const likeGaneti = (params: Params): boolean =>
  params['hardware_revision'] === hardware_revision || params['hardware_revision'] === fixed_ids_revision;

export const scsiController = (params: Params): string => (likeGaneti(params) ? 'scsi' : 'scsi0');

/**
 * Escapes a value for QEMU's option syntax, in which a comma separates options and a doubled comma is a
 * literal one.
 */
export const escaped = (value: string): string => value.replaceAll(',', ',,');

type Options = Readonly<Record<string, unknown>>;

/**
 * Returns a device's `bootindex`, or null if its kind is not in `boot_order`. The first kind in `boot_order`
 * boots first. If a kernel is given, QEMU boots that before any device.
 */
export function bootIndex(
  params: Params,
  kind: 'disk' | 'cdrom' | 'floppy' | 'network',
  index: number,
): number | null {
  const place = str(params, 'boot_order', 'disk').split(',').indexOf(kind);
  const first = kind === 'disk' ? Number(params['boot_disk'] ?? 0) : 0;
  const rank = index === first ? 0 : index + Number(index < first);
  return place === -1 ? null : 1 + place * 16 + rank;
}

export const isBlockDevice = (path: string): boolean => /^\/dev\/(?!shm\/)/.test(path);

/**
 * Returns whether a migration that copies the disk keeps its holes. A block device reports none, and QEMU
 * would zero all of the destination before it copies. Disks with a role (UEFI variables or TPM state) are
 * excluded, because the guest may see only a part of their files.
 */
export const keepsHoles = ({ path, shared, role }: GuestDisk): boolean =>
  role === undefined && shared !== true && !isBlockDevice(path) && !isDiskUri(path);

export const isMirrorDisk = (disk: GuestDisk): boolean =>
  disk.mirror !== undefined || disk.awaits_mirror === true;

/**
 * Returns whether a disk bypasses the host's page cache. Shared disks and block devices always do. The cache
 * would accept a write that a full thin pool refuses later, when QEMU can no longer retry it.
 */
export const isUncached = (hvparams: Params, disk: GuestDisk | undefined): boolean =>
  disk?.shared === true ||
  disk?.access !== undefined ||
  isBlockDevice(disk?.path ?? '') ||
  hvparams['disk_cache'] === 'none';

export const aioOf = (hvparams: Params, disk: GuestDisk): string =>
  disk.needs_threads ? 'threads' : str(hvparams, 'disk_aio', disk.access === 'native' ? 'native' : 'threads');

export const ioThreadId = (index: number): string => `skein-io${index}`;

/** Returns the cache and discard options that all block nodes of a disk share. */
function cacheOptions(
  hvparams: GuestSpec['hvparams'],
  disk: GuestSpec['disks'][number] | undefined,
): Options {
  return {
    cache: { direct: isUncached(hvparams, disk), 'no-flush': false },
    discard: str(hvparams, 'disk_discard', 'ignore') === 'unmap' ? 'unmap' : 'ignore',
  };
}

/**
 * Most versions of QEMU drop the discards of a mirrored disk, so its guest can free space by writing zeros
 * instead.
 */
const freesZeros = (hvparams: GuestSpec['hvparams'], disk: GuestDisk): boolean =>
  hvparams['disk_discard'] === 'unmap' && isMirrorDisk(disk) && keepsHoles(disk);

/**
 * The disks for UEFI variables and TPM state are named by their role, because their index changes when
 * another disk is added.
 */
const nodeSuffix = (disk: Pick<GuestDisk, 'slot' | 'role'>, index: number): string | number =>
  disk.role === undefined ? numberOf(disk, index) : `-${disk.role}`;

/** The name of the block node that the guest's device uses. */
export const diskName = (disks: GuestSpec['disks'], index: number): string =>
  `disk${nodeSuffix(disks[index] ?? {}, index)}`;

/**
 * The name of the block node of a disk's volume. QEMU cannot rename a node, so the name includes how often
 * the disk has been moved to another volume.
 */
export const fileName = (disk: Pick<GuestDisk, 'slot' | 'role' | 'moved'>, index: number): string =>
  `file${nodeSuffix(disk, index)}${disk.moved ? `-${disk.moved.times}` : ''}`;

export const diskNames = (disks: GuestSpec['disks']): readonly string[] =>
  disks.map((_disk, index) => diskName(disks, index));

/** The ID of a NIC's network back end (`netdev`), to which QEMU sends the NIC's packets. */
export const netName = (nics: GuestSpec['nics'], index: number): string =>
  `net${numberOf(nics[index] ?? {}, index)}`;

/** The ID of the guest device that belongs to the block node or network back end `name`. */
export const deviceId = (name: string): string => `dev-${name}`;

/** Returns the QEMU options of the block node that a disk's device uses. */
export function diskNode({ hvparams, disks }: Pick<GuestSpec, 'hvparams' | 'disks'>, index: number): Options {
  return {
    driver: 'raw',
    'node-name': diskName(disks, index),
    file: fileName(disks[index] ?? {}, index),
    ...sizeLimit(disks[index]),
    ...cacheOptions(hvparams, disks[index]),
    'read-only': disks[index]?.mode === 'ro',
  };
}

/** @param id The SCSI ID, or undefined to let QEMU take the first free ID. */
export const scsiAddress = (params: Params, id: number | undefined): Options => ({
  bus: `${scsiController(params)}.0`,
  ...(id !== undefined && { 'scsi-id': id }),
});

/**
 * A guest ignores a drive on a SAS controller unless it has a World Wide Name. The name has the usual format
 * 5 in its first four bits. Its last twelve bits are not used, because a JSON number would round them.
 * @param serial Hexadecimal digits that identify the drive.
 */
export function sasAddress(params: Params, drive_type: string, serial: string): Options {
  const on_sas = drive_type.startsWith('scsi') && params['scsi_controller_type'] === 'mptsas1068';
  return on_sas ? { wwn: Number(`0x5${serial.slice(0, 12).padStart(12, '0')}000`) } : {};
}

export const serialSeen = ({ serial, moved, uuid }: GuestDisk): string =>
  serial ?? usualSerial(moved?.first_uuid ?? uuid);

/**
 * Returns the QEMU options of one disk: its file node, the raw node on top of that, and the device that the
 * guest sees.
 */
export function diskParts(
  guest: Pick<GuestSpec, 'hvparams' | 'disks' | 'protected' | 'io_threads'>,
  index: number,
): { readonly file: Options; readonly node: Options; readonly device: Options } {
  const { hvparams } = guest;
  const disk = guest.disks[index]!;
  const type = str(hvparams, 'disk_type', 'paravirtual');
  const boot = bootIndex(hvparams, 'disk', index);
  const name = diskName(guest.disks, index);
  const serial = serialSeen(disk);
  const local = {
    'node-name': fileName(disk, index),
    driver: isBlockDevice(disk.path) ? 'host_device' : 'file',
    filename: disk.path,
    aio: aioOf(hvparams, disk),
    // Two guests must never write to the same image. For a protected guest (one that can fail over
    // automatically), the lease rules ensure that. QEMU's file lock is then turned off, because the lock of a
    // frozen process on a lost host would only prevent the guest's restart elsewhere.
    locking: guest.protected ? 'off' : 'auto',
  };
  const file = {
    ...(isDiskUri(disk.path) ? { ...uriBlockOptions(disk.path), 'node-name': local['node-name'] } : local),
    ...cacheOptions(hvparams, disk),
    ...(freesZeros(hvparams, disk) && { 'detect-zeroes': 'unmap' }),
    'read-only': disk.mode === 'ro',
    'auto-read-only': false,
  };
  const device = {
    driver: { paravirtual: 'virtio-blk-pci', ide: 'ide-hd', sata: 'ide-hd', scsi: 'scsi-hd' }[type] ?? type,
    id: deviceId(name),
    drive: name,
    serial,
    ...sasAddress(hvparams, type, serial),
    'write-cache': str(hvparams, 'disk_cache', 'default') === 'writethrough' ? 'off' : 'on',
    ...(guest.io_threads && { iothread: ioThreadId(numberOf(disk, index) % guest.io_threads) }),
    ...(disk.pauses_on_error && { werror: 'stop', rerror: 'stop' }),
    ...(type.startsWith('scsi') ? scsiAddress(hvparams, disk.slot) : pciAddress(hvparams, disk.slot)),
    ...(boot === null ? {} : { bootindex: boot }),
  };
  return { file, node: diskNode(guest, index), device };
}

/**
 * Adds the number of queues to a NIC, so that its tap is created to match. QEMU cannot open a single-queue
 * tap with several queues, or a multi-queue tap with one.
 */
export function withQueues(hvparams: Params, nic: NicSpec): NicSpec {
  const queues = Number(hvparams['virtio_net_queues'] ?? 1);
  const is_virtio = str(hvparams, 'nic_type', 'paravirtual') === 'paravirtual';
  return queues > 1 && is_virtio && nic.mode !== 'user' ? { ...nic, queues } : nic;
}

/**
 * Returns the QEMU options of one NIC: its network back end, and the device that the guest sees.
 * @param tap The name of the tap interface, or null for QEMU's own user-mode network.
 */
export function nicParts(
  { hvparams, nics }: Pick<GuestSpec, 'hvparams' | 'nics'>,
  index: number,
  tap: string | null,
  accel: 'kvm' | 'tcg',
): { readonly netdev: Options; readonly device: Options } {
  const nic = nics[index]!;
  if ((nic.mode === 'user') !== (tap === null))
    throw new Error(`NIC ${index} of mode ${nic.mode} with tap ${tap}`);
  const type = str(hvparams, 'nic_type', 'paravirtual');
  const boot = bootIndex(hvparams, 'network', index);
  const id = netName(nics, index);
  const { queues } = withQueues(hvparams, nic);
  const vhost = accel === 'kvm' && type === 'paravirtual' && flag(hvparams, 'vhost_net', false);
  const device = {
    driver: type === 'paravirtual' ? 'virtio-net-pci' : type,
    id: deviceId(id),
    netdev: id,
    mac: nic.mac,
    // The device needs two interrupt vectors per queue (receive and transmit), one for control and one for
    // configuration.
    ...(queues && { mq: true, vectors: 2 * queues + 2 }),
    ...(type === 'paravirtual' && !flag(hvparams, 'virtio_net_vlan_filter', true) && { ctrl_vlan: false }),
    ...pciAddress(hvparams, nic.slot),
    ...(boot === null ? {} : { bootindex: boot }),
    // The boot ROM is only wanted by guests that boot from the network. (The ISA card has none.)
    ...(boot === null && type !== 'ne2k_isa' ? { romfile: '' } : {}),
  };
  if (tap === null) return { netdev: { type: 'user', id }, device };
  const netdev = {
    type: 'tap',
    id,
    ifname: tap,
    script: 'no',
    downscript: 'no',
    ...(queues && { queues }),
    // This setting is visible to the guest: without the vnet header, its NIC offers no offloading.
    ...(likeGaneti(hvparams) && !flag(hvparams, 'vnet_hdr', true) && { vnet_hdr: false }),
  };
  return { netdev: vhost ? { ...netdev, vhost } : netdev, device };
}
