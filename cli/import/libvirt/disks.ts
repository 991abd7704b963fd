/** Translates the disks of a libvirt domain. This module does no I/O. */

import type { Element } from '../../ovf/xml.ts';
import { ImportError } from '../types.ts';
import { all, byAddress, has, quoted, value } from './elements.ts';

export type Location = { readonly path: string } | { readonly pool: string; readonly volume: string };

export interface DomainDisk {
  /** libvirt's name for the disk, such as `vda`. */
  readonly target: string;
  readonly bus: string;
  /** The image and the backing files that the XML names. The format is null if the XML gives none. */
  readonly images: readonly { readonly location: Location; readonly format: string | null }[];
  /** True if the XML says that the last image has no backing file, whatever its header says. */
  readonly is_complete: boolean;
}

const bus_of_prefix = new Map(Object.entries({ vd: 'virtio', sd: 'scsi', hd: 'ide', fd: 'fdc' }));
const scsi_models = new Map(
  Object.entries({
    auto: 'lsi53c895a',
    lsilogic: 'lsi53c895a',
    lsisas1068: 'mptsas1068',
    lsisas1078: 'megasas',
    vmpvscsi: 'pvscsi',
    'virtio-transitional': 'virtio-scsi',
    'virtio-non-transitional': 'virtio-scsi',
  }),
);

export const isRemovable = (disk: Element): boolean => /^(cdrom|floppy)$/.test(value(disk, '@device') ?? '');

export const hardDisks = (domain: Element): readonly Element[] =>
  all(domain, 'devices/disk').filter((disk) => !isRemovable(disk));

export function targetOf(disk: Element): string {
  const target = value(disk, 'target@dev') ?? '';
  if (/^[a-z]{3,8}\d{0,3}$/.test(target)) return target;
  throw new ImportError(`a disk has the target ${quoted(target)}: expected a name such as vda`);
}

const busName = (disk: Element): string =>
  value(disk, 'target@bus') ?? bus_of_prefix.get(targetOf(disk).slice(0, 2)) ?? 'ide';

function busOf(disk: Element, domain: Element): string {
  if (busName(disk) !== 'scsi') return busName(disk);
  const index = value(disk, 'address@controller') ?? '0';
  const controller = all(domain, 'devices/controller').find(
    (each) => value(each, '@type') === 'scsi' && (value(each, '@index') ?? '0') === index,
  );
  const model = value(controller, '@model') ?? 'auto';
  return scsi_models.get(model) ?? model;
}

/** Returns null unless the image is a file, a block device or a volume. */
export function locationOf(image: Element): Location | null {
  const type = value(image, '@type') ?? 'file';
  const [file, dev, pool, volume] = ['file', 'dev', 'pool', 'volume'].map((key) =>
    value(image, `source@${key}`),
  );
  if (type === 'file' && file) return { path: file };
  if (type === 'block' && dev) return { path: dev };
  return type === 'volume' && pool && volume ? { pool, volume } : null;
}

function readableLocation(image: Element, what: string): Location {
  const type = value(image, '@type') ?? 'file';
  if (has(image, 'encryption', 'source/encryption')) throw new ImportError(`${what} is encrypted`);
  if (type === 'network')
    throw new ImportError(
      `${what} is a network disk with the protocol ${quoted(value(image, 'source@protocol') ?? '')}`,
      'move it to a file on the source, with virsh blockcopy or qemu-img convert',
    );
  if (type === 'nvme') throw new ImportError(`${what} is a passed-through NVMe device`);
  if (!['file', 'block', 'volume'].includes(type))
    throw new ImportError(`${what} has the unsupported type ${quoted(type)}`);
  if (has(image, 'source/slices')) throw new ImportError(`${what} is only a slice of its file`);
  if (has(image, 'source/dataStore'))
    throw new ImportError(`${what} keeps its data in an external data file`);
  if (value(image, 'source@fdgroup')) throw new ImportError(`${what} is given to libvirt as an open file`);
  const location = locationOf(image);
  if (location === null) throw new ImportError(`${what} has no source`);
  return location;
}

function checkDisk(disk: Element, what: string): void {
  const sector_bytes = value(disk, 'blockio@logical_block_size') ?? '512';
  if (value(disk, '@device') === 'lun') throw new ImportError(`${what} is a passed-through SCSI device`);
  if (has(disk, 'shareable') && !has(disk, 'readonly'))
    throw new ImportError(`${what} is shared with other guests`);
  if (has(disk, 'mirror'))
    throw new ImportError(`${what} has an unfinished block job`, 'virsh blockjob on the source');
  if (sector_bytes !== '512')
    throw new ImportError(
      `${what} has the sector size ${quoted(sector_bytes)}, but an instance's disks have 512`,
    );
}

function readDisk(disk: Element, domain: Element): DomainDisk {
  const target = targetOf(disk);
  const what = `its disk ${target}`;
  checkDisk(disk, what);
  const images = [{ location: readableLocation(disk, what), format: value(disk, 'driver@type') ?? null }];
  let [store] = all(disk, 'backingStore');
  for (; store !== undefined && value(store, '@type'); [store] = all(store, 'backingStore')) {
    const location = readableLocation(store, `a backing image of ${what}`);
    images.push({ location, format: value(store, 'format@type') ?? null });
  }
  return { target, bus: busOf(disk, domain), images, is_complete: store !== undefined };
}

/** Returns the devices that have a boot order of their own, in that order. */
export function byBootOrder(devices: readonly Element[]): readonly Element[] {
  const order = (device: Element): number => Number(value(device, 'boot@order'));
  return devices.filter((device) => order(device) > 0).sort((a, b) => order(a) - order(b));
}

/** Returns the disks in the guest's order, and the index of the one that boots. */
export function readDisks(domain: Element): { disks: readonly DomainDisk[]; boot_disk: number } {
  const name = (disk: Element): string => targetOf(disk).padStart(12);
  // libvirt keeps the order of the buses, sorts the disks of each by name, and boots from the first disk.
  // A CD-ROM drive counts for the order of the buses too.
  const buses = [...Map.groupBy(all(domain, 'devices/disk'), busName).values()].map((disks) =>
    disks.filter((disk) => !isRemovable(disk)).sort((a, b) => (name(a) < name(b) ? -1 : 1)),
  );
  const ordered = buses.flatMap(byAddress);
  const boot = byBootOrder(ordered)[0] ?? buses.flat()[0];
  return {
    disks: ordered.map((disk) => readDisk(disk, domain)),
    boot_disk: boot === undefined ? 0 : ordered.indexOf(boot),
  };
}
