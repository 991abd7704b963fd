/**
 * Where the data of Ganeti's disks is, and where Skein will look for it. Every disk becomes an image file
 * under a name of its own: an administrator brings the data there, since nothing may touch a disk before its
 * guest has ended.
 */

import { hasDisks, isShared, template_without_disks, usesDrbd } from '../config/disk-templates.ts';
import { hypervisorTraits } from '../config/hypervisors/index.ts';
import type { Cluster, Disk } from '../config/model.ts';
import type { GanetiDisk, GanetiDocument, GanetiInstance } from './document.ts';

/** `move`: a raw image gets another name. `copy`: a block device is read. */
export interface Bringing {
  readonly how: 'move' | 'copy';
  readonly from: string;
  readonly to: string;
  readonly size_mib: number;
  /** Every node must see the disk afterwards. */
  readonly shared?: true;
}

export interface TakenDisks {
  readonly disk_template: string;
  readonly disks: readonly Omit<Disk, 'serial_no' | 'ctime' | 'mtime'>[];
  readonly bring: readonly Bringing[];
  /** There were two copies of it, and its hypervisor can use the template `mirror`. */
  readonly was_mirrored: boolean;
}

/**
 * LVM's own extents, in MiB. A volume has whole ones: what it has more than was asked for is the guest's,
 * too.
 */
export const default_extent_mib = 4;

const templates: { readonly [theirs: string]: 'file' | 'sharedfile' } = {
  file: 'file',
  sharedfile: 'sharedfile',
  plain: 'file',
  drbd: 'file',
  blockdev: 'file',
};

/** What the copy of a DRBD disk is converted to after the import. */
export const template_after_drbd = 'mirror';

/** Ganeti's disk template here; null: there is no such storage. */
export function templateHere(theirs: string): string | null {
  if (!hasDisks(theirs)) return theirs;
  return Object.hasOwn(templates, theirs) ? templates[theirs]! : null;
}

/** The path of a disk's data on its primary node, while nobody uses it; null: not known. */
function sourceOf({
  dev_type,
  logical_id,
  children,
}: Pick<GanetiDisk, 'dev_type' | 'logical_id' | 'children'>): string | null {
  const [first, second] = logical_id;
  switch (dev_type) {
    case 'plain':
      return typeof first === 'string' && typeof second === 'string' ? `/dev/${first}/${second}` : null;
    case 'drbd': {
      // Its metadata is on a volume of its own: this one has the disk's bytes, and nothing else.
      const data = children[0];
      return data?.dev_type === 'plain'
        ? sourceOf({ dev_type: 'plain', logical_id: data.logical_id, children: [] })
        : null;
    }
    default:
      return typeof second === 'string' && second.startsWith('/') ? second : null;
  }
}

function canMirror({ hypervisor }: GanetiInstance): boolean {
  const devices = { disk_template: template_after_drbd, disks: [], nic_modes: [] };
  return !hypervisorTraits(hypervisor)?.deviceProblem?.({}, devices);
}

/** @returns why not, in words */
export function takeDisks(
  document: GanetiDocument,
  instance: GanetiInstance,
  dirs: Pick<Cluster, 'file_storage_dir' | 'shared_file_storage_dir'>,
  extent_mib: number,
): TakenDisks | string {
  const theirs = instance.disks.map((uuid) => document.disks[uuid]!);
  if (theirs.length === 0)
    return { disk_template: template_without_disks, disks: [], bring: [], was_mirrored: false };
  const kinds = [...new Set(theirs.map(({ dev_type }) => dev_type))];
  const lacking = kinds.find((kind) => templateHere(kind) === null);
  if (lacking !== undefined) return `Skein does not support its disk template ${lacking}`;
  const [disk_template = '', ...others] = [...new Set(kinds.map((kind) => templateHere(kind)!))];
  if (others.length > 0)
    return `it mixes the disk templates ${kinds.join(' and ')}, but all disks of an instance must have the same one`;
  const dir = isShared(disk_template) ? dirs.shared_file_storage_dir : dirs.file_storage_dir;
  if (dir === '')
    return `it has disk template ${kinds.join(', ')}, but the cluster has no directory for ${disk_template} disks (skein cluster modify --help)`;

  const disks: TakenDisks['disks'][number][] = [];
  const bring: Bringing[] = [];
  for (const [at, disk] of theirs.entries()) {
    const from = sourceOf(disk);
    if (from === null) return `disk ${at}: its logical_id does not contain its location`;
    const to = `${dir}/${instance.name}/${disk.uuid}`;
    const how = disk.dev_type === disk_template ? 'move' : 'copy';
    const size = how === 'move' ? disk.size : Math.ceil(disk.size / extent_mib) * extent_mib;
    bring.push({ how, from, to, size_mib: size, ...(isShared(disk_template) && { shared: true as const }) });
    disks.push({
      uuid: disk.uuid,
      name: disk.name ?? null,
      dev_type: disk_template,
      size,
      mode: disk.mode ?? 'rw',
      logical_id: ['loop', to],
      iv_name: `disk/${at}`,
      instance: instance.uuid,
    });
  }
  return { disk_template, disks, bring, was_mirrored: kinds.some(usesDrbd) && canMirror(instance) };
}
