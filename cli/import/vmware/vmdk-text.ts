/** Parses the descriptor of a VMDK image. This module does no I/O. */

import { max_disk_bytes } from '../image-chain.ts';
import { ImportError, type VmdkExtent } from '../types.ts';
import { decodeSettings, quoted, Settings } from './settings.ts';

export const sector_bytes = 512;
/** A descriptor lies within this part of its file. */
export const vmdk_head_bytes = 2 << 20;
export const clone_hint = 'clone the disk on the source, with vmkfstools -i or vmware-vdiskmanager -r';

const max_extents = 2_048;
const no_parent = 0xffffffff;
const extent_types = ['FLAT', 'VMFS', 'SPARSE', 'VMFSSPARSE', 'SESPARSE'] as const;
const extent_line = /^[ \t]*(?:RW|RDONLY|NOACCESS)[ \t].*/gim;

export type NamedExtent = Omit<VmdkExtent, 'file'> & { readonly name: string };

export interface VmdkText {
  /** The content ID, which changes at the first write after the image was opened. */
  readonly cid: number;
  readonly parent: { readonly name: string; readonly cid: number } | null;
  readonly extents: readonly NamedExtent[];
  readonly size_bytes: number;
  /** True if the descriptor lies inside the image's only extent. */
  readonly is_embedded: boolean;
}

export const isFlat = ({ type }: Pick<VmdkExtent, 'type'>): boolean => type === 'FLAT' || type === 'VMFS';

function parseExtent(line: string, path: string): NamedExtent {
  const [, sectors, kind, name, offset = '0'] =
    /^(?:RW|RDONLY)\s+([1-9]\d{0,12})\s+(\w+)\s+"([^"]+)"(?:\s+(\d{1,13}))?$/i.exec(line.trim()) ?? [];
  if (name?.includes('://'))
    throw new ImportError(
      `${path} is an object of vSAN or vVols`,
      'move the guest to a VMFS or NFS datastore',
    );
  const type = extent_types.find((each) => each === kind?.toUpperCase());
  if (type === undefined || (type !== 'FLAT' && Number(offset) !== 0))
    throw new ImportError(`${path} has the unsupported extent ${quoted(line)}`, clone_hint);
  return { type, sectors: Number(sectors), offset_sectors: Number(offset), name: name! };
}

function embeddedText(head: Buffer): Buffer {
  const from = Number(head.readBigUInt64LE(28)) * sector_bytes;
  const to = from + Number(head.readBigUInt64LE(36)) * sector_bytes;
  const end = head.indexOf(0, from);
  return head.subarray(from, end < 0 ? to : Math.min(end, to));
}

function descriptorText(head: Buffer, is_embedded: boolean, path: string): string {
  const bytes = is_embedded ? embeddedText(head) : head;
  // VMware pads some descriptors with NUL bytes, whereas UTF-16 has them from its first characters on.
  const end = bytes.indexOf(0);
  const text = end > 3 ? bytes.subarray(0, end) : bytes;
  if (!/createType/i.test(text.toString('latin1').replaceAll('\0', '')))
    throw new ImportError(`${path} has no VMDK descriptor; it may be a data file, encrypted or damaged`);
  return decodeSettings(text, path);
}

function refuseUnreadable(settings: Settings, path: string): void {
  if (settings.keys(/^encryption\./).length > 0 || settings.word('ddb.iofilters')?.includes('crypt'))
    throw new ImportError(`the disk ${path} is encrypted`, 'decrypt it on the source');
  if (/device|raw|rdm/.test(settings.word('createType') ?? ''))
    throw new ImportError(`${path} is a raw device mapping or a physical disk`, clone_hint);
  if (settings.keys(/logicalsectorsize$/).some((key) => settings.word(key) !== String(sector_bytes)))
    throw new ImportError(`the sectors of ${path} do not have ${sector_bytes} bytes`);
}

function contentId(settings: Settings, key: string, path: string): number {
  const value = settings.word(key) ?? '';
  if (!/^[0-9a-f]{1,8}$/.test(value)) throw new ImportError(`${path} has no valid ${key}`);
  return Number.parseInt(value, 16);
}

/** @param head The first `vmdk_head_bytes` of a text descriptor or of a monolithic sparse image. */
export function parseVmdk(head: Buffer, path: string): VmdkText {
  const is_embedded = head.length >= sector_bytes && head.toString('latin1', 0, 4) === 'KDMV';
  const text = descriptorText(head, is_embedded, path);
  const settings = new Settings(text.replace(extent_line, ''), path);
  refuseUnreadable(settings, path);
  const extents = (text.match(extent_line) ?? []).map((line) => parseExtent(line, path));
  if (extents.length === 0 || extents.length > max_extents)
    throw new ImportError(`${path} has ${extents.length} extents: expected 1 to ${max_extents}`);
  if (is_embedded && (extents.length > 1 || extents[0]!.type !== 'SPARSE'))
    throw new ImportError(`the descriptor inside ${path} refers to other files`, clone_hint);
  const size_bytes = extents.reduce((sum, { sectors }) => sum + sectors * sector_bytes, 0);
  if (size_bytes > max_disk_bytes)
    throw new ImportError(`${path} is larger than ${max_disk_bytes / 2 ** 40} TiB`);
  const [name, parent_cid] = [settings.text('parentFileNameHint'), contentId(settings, 'parentCID', path)];
  if (name === undefined && parent_cid !== no_parent)
    throw new ImportError(`${path} is the delta of a snapshot, but does not name its parent`);
  const parent = name === undefined ? null : { name, cid: parent_cid };
  return { cid: contentId(settings, 'CID', path), parent, extents, size_bytes, is_embedded };
}
