/**
 * Disks that no instance has (docs/instances.md). They stay in the table, so that nothing takes their files for leftovers,
 * until `disk-remove`.
 */
import { unseenNodes } from './apply-recover.ts';
import type { Command } from './commands.ts';
import { type Draft, touched } from './draft.ts';
import { checkLevel } from './levels.ts';
import type { Disk, Instance } from './model.ts';
import { refuse } from './refused.ts';

/** How messages call it. */
export const diskLabel = ({ name, uuid }: Pick<Disk, 'name' | 'uuid'>): string =>
  name === null ? uuid : `${name} (${uuid})`;

/** For messages about one that is in the way. */
export const detachedInTheWay = (disk: Disk): string =>
  `the detached disk ${diskLabel(disk)}; attach it to an instance, or give its data up: skein disk remove ${disk.uuid}`;

/** Changes the disk alone: the instance's list is the caller's. */
export function detachDisk(
  draft: Draft,
  instance: Instance,
  { uuid, name, mode }: Pick<Disk, 'uuid' | 'name' | 'mode'>,
  time: number,
): void {
  checkLevel('a detached disk', draft.cluster().feature_level);
  const disk = draft.get('disks', uuid);
  if (disk?.instance !== instance.uuid)
    refuse('invalid', `instance ${instance.name} has no disk ${uuid} to be detached`);
  // Which copy counts, and who replaces a lost one, goes by an instance's owner and epoch.
  if (disk.mirror !== undefined)
    refuse(
      'invalid',
      `disk ${diskLabel(disk)} is mirrored, and nobody would look after its copies while it is detached: expected file or sharedfile; convert it first: skein instance modify -t file ${instance.name}`,
    );
  const detached = { node: disk.dev_type === 'sharedfile' ? null : instance.owner.node, from: instance.uuid };
  draft.put('disks', uuid, touched({ ...disk, name, mode, instance: '', iv_name: '', detached }, time));
}

type Seen = Pick<Extract<Command, { type: 'disk-remove' }>, 'uuid' | 'if_serial'>;

/** As {@link detachDisk}. */
export function attachDisk(draft: Draft, instance: Instance, seen: Seen): void {
  const { detached, ...disk } = unusedDisk(draft, seen);
  if (disk.dev_type !== instance.disk_template)
    refuse(
      'invalid',
      `disk ${diskLabel(disk)} is of template ${disk.dev_type}: expected ${instance.disk_template}, as all of instance ${instance.name}; convert those first: skein instance modify -t ${disk.dev_type} ${instance.name}`,
    );
  if (detached?.node && detached.node !== instance.owner.node) {
    const { name } = draft.node(detached.node);
    refuse(
      'invalid',
      `disk ${diskLabel(disk)} is on node ${name}: expected instance ${instance.name} there too: skein instance move -n ${name} ${instance.name}`,
    );
  }
  draft.put('disks', disk.uuid, { ...disk, instance: instance.uuid });
}

/** Value: null. */
export function applyDiskRemove(draft: Draft, seen: Seen): null {
  draft.delete('disks', unusedDisk(draft, seen).uuid);
  return null;
}

function unusedDisk(draft: Draft, { uuid, if_serial }: Seen): Disk {
  const disk = draft.get('disks', uuid) ?? refuse('not-found', `there is no disk ${uuid}`);
  if (disk.detached === undefined || disk.serial_no !== if_serial)
    refuse('in-use', `disk ${diskLabel(disk)} was attached meanwhile: skein disk list`);
  if (disk.detached.node !== null) return disk;
  // The entry that gave it to a guest there may be among those that were lost.
  for (const [node, is_off] of unseenNodes(draft.meta().recovery)) {
    if (is_off) continue;
    const { name } = draft.node(node);
    refuse(
      'in-use',
      `disk ${diskLabel(disk)} may be in use on node ${name}, which was not seen since the cluster was recovered; if that is off: skein cluster recover --off ${name}`,
    );
  }
  return disk;
}
