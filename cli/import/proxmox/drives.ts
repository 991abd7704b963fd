/** The drives of a guest's configuration, and the names of their volumes. This module does no I/O. */

import { ImportError } from '../types.ts';
import { invalid, numberedKeys, optionsOf, quoted, type Settings } from './config.ts';

export interface Drive {
  /** The name of the setting, such as `scsi0`. */
  readonly key: string;
  readonly kind: 'disk' | 'cdrom' | 'cloud-init';
  /** `STORAGE:VOLUME`, or a path of the host. */
  readonly file: string;
  /** The size in the configuration, which is only a note and may be out of date. */
  readonly size_bytes: number | null;
  readonly options: Settings;
}

export function driveOf(settings: Settings, key: string): Drive {
  const options = optionsOf(settings, key, 'file');
  const file = options.get('file') ?? options.get('volume');
  if (!file) throw new ImportError(`${key} names no volume`);
  const media = options.get('media') ?? (/^(none|cdrom)$/.test(file) ? 'cdrom' : 'disk');
  if (media !== 'disk' && media !== 'cdrom') throw invalid(`the media of ${key}`, media, 'disk or cdrom');
  const [, amount, unit] = /^(\d{1,15}(?:\.\d+)?)([KMGT])?$/.exec(options.get('size') ?? '') ?? [];
  return {
    key,
    kind: /[:/](vm-\d+-)?cloudinit(\.(raw|qcow2|vmdk))?$/.test(file) ? 'cloud-init' : media,
    file,
    size_bytes: Math.floor(Number(amount) * 1024 ** 'BKMGT'.indexOf(unit ?? 'B')) || null,
    options,
  };
}

/** Returns the drives in the order of their controllers on the PCI bus. */
export function drivesOf(settings: Settings): readonly Drive[] {
  return numberedKeys(settings, 'ide', 'scsi', 'sata', 'virtio').map((key) => driveOf(settings, key));
}

export function formatOf({ file, options }: Drive): string {
  const by_name = /\.(raw|qcow2|vmdk)$/.exec(file)?.[1];
  const format = options.get('format') ?? by_name ?? 'raw';
  // The releases of Proxmox differ in which of the two they believe.
  if (format !== (by_name ?? format)) throw invalid('its format', format, `${by_name}, as its name says`);
  return format;
}

export interface Volume {
  readonly vmid: string;
  /** It has no slash, and does not begin with a hyphen or a dot. */
  readonly name: string;
  /** The base image of a linked clone in a directory, as `VMID/NAME`. */
  readonly base: string | undefined;
}

const file_volume = /^(?:(?<base>\d+\/base-[^\s/]+)\/)?(?<vmid>\d+)\/(?<name>\w[^\s/]*\.(?:raw|qcow2|vmdk))$/;
const block_volume = /^(?:base-[\w.+-]+\/)?(?<name>(?:vm|base)-(?<vmid>\d+)-[\w.+-]+)$/;

export function storageOf({ file }: Drive): string {
  const storage = /^([a-z][\w.-]*):[^/]/i.exec(file)?.[1];
  // The value is not shown, because a URL may contain a password.
  if (storage === undefined)
    throw new ImportError('it is neither a volume of a storage nor an absolute path');
  return storage;
}

/** @throws ImportError unless the volume belongs to this guest */
export function ownVolume(drive: Drive, own_vmid: string): Volume {
  const text = drive.file.slice(storageOf(drive).length + 1);
  const { vmid, name, base } = (file_volume.exec(text) ?? block_volume.exec(text))?.groups ?? {};
  if (name === undefined) throw new ImportError(`${quoted(drive.file)} is not the name of a guest's volume`);
  if (vmid === own_vmid) return { vmid, name, base };
  throw new ImportError(
    `the volume ${quoted(drive.file)} belongs to the guest ${vmid}`,
    `give this guest a copy of its own, with qm move-disk ${own_vmid} ${drive.key} STORAGE`,
  );
}
