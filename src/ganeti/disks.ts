/**
 * Maps the disks of a Ganeti instance to image files in Skein: where their data is now, and where Skein will
 * look for it. Every disk gets a new path. An administrator transfers the data there, because nothing may
 * touch a disk before its guest has stopped.
 */

import { hasDisks, isShared, template_without_disks, usesDrbd } from '../config/disk-templates.ts';
import { hypervisorTraits } from '../config/hypervisors/index.ts';
import type { Cluster, Disk } from '../config/model.ts';
import type { GanetiDisk, GanetiDocument, GanetiInstance } from './document.ts';

/**
 * The transfer of one disk's data. `move` renames a raw image file. `copy` reads a block device into a new
 * file.
 */
export interface Bringing {
  readonly how: 'move' | 'copy';
  readonly from: string;
  readonly to: string;
  readonly size_mib: number;
  /** Set if the destination is on shared storage, which every node must be able to access. */
  readonly shared?: true;
}

export interface TakenDisks {
  readonly disk_template: string;
  readonly disks: readonly Omit<Disk, 'serial_no' | 'ctime' | 'mtime'>[];
  readonly bring: readonly Bringing[];
  /** Whether the instance used DRBD in Ganeti, and its hypervisor supports the template `mirror`. */
  readonly was_mirrored: boolean;
}

/**
 * LVM's default extent size in MiB. LVM rounds a volume up to whole extents. The guest can use the extra
 * space, so it is copied too.
 */
export const default_extent_mib = 4;

const templates: { readonly [theirs: string]: 'file' | 'sharedfile' } = {
  file: 'file',
  sharedfile: 'sharedfile',
  plain: 'file',
  drbd: 'file',
  blockdev: 'file',
};

/** The disk template to which the copy of a DRBD disk is converted after the import. */
export const template_after_drbd = 'mirror';

/**
 * Returns the Skein disk template to which one of Ganeti's is imported, or null if the import does not
 * support it.
 */
export function templateHere(theirs: string): string | null {
  if (!hasDisks(theirs)) return theirs;
  return Object.hasOwn(templates, theirs) ? templates[theirs]! : null;
}

/**
 * Returns the path of a disk's data on its primary node while the disk is inactive, or null if the path is
 * unknown.
 */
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
      // DRBD's metadata is on a separate volume, so the first child holds exactly the disk's data.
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

/** Returns the instance's disks as Skein records them, or a message that says why they cannot be imported. */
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
