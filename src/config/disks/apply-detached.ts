/**
 * Detaches, attaches and removes disks that belong to no instance (docs/reference/instance-operations.md). A
 * detached disk stays in the table until `disk-remove`, so that its files are not mistaken for orphans.
 *
 * A detached disk is never mirrored. When a disk is detached from or attached to a mirrored instance, its
 * data is linked or copied to a disk with a new UUID and path, as in a conversion. Thus no replica or record
 * of the old disk on any host can be mistaken for one of the new disk.
 */

import { because } from '../../errors/error-info.ts';
import { unseenNodes } from '../cluster/apply-recover.ts';
import { noteFormerDisks } from '../copies/former-disks.ts';
import { checkDifference } from '../copies/secondary.ts';
import { detachedTemplate, isShared } from '../disk-templates.ts';
import * as is from '../field-schemas.ts';
import { checkLevel } from '../levels.ts';
import type { Disk, Instance } from '../model.ts';
import { dependentSnapshot } from '../snapshots/snapshots.ts';
import { command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import type { Infer } from '../table-schema.ts';
import type * as schemas from './disk-schemas.ts';
import { deleteDisk } from './generations.ts';

/** A detached disk that is being attached to an instance, with its data. */
export type Attached = Infer<typeof schemas.attached>;
/** A disk that is being removed from its instance, but whose data is kept. */
export type Detached = Infer<typeof schemas.detached>;

/** Returns the name of a disk for messages. */
export const diskLabel = ({ name, uuid }: Pick<Disk, 'name' | 'uuid'>): string =>
  name === null ? uuid : `${name} (${uuid})`;

/** Returns the end of an error message about a detached disk that blocks an operation, with the remedies. */
export const detachedInTheWay = (disk: Disk): string =>
  `the detached disk ${diskLabel(disk)}; attach it to an instance, or delete it and its data: skein disk remove ${disk.uuid}`;

export const detachedFrom = (instance: Instance, disk: Disk): NonNullable<Disk['detached']> => ({
  node: isShared(disk.dev_type) ? null : instance.owner.node,
  from: instance.uuid,
  ...(instance.project !== undefined && { project: instance.project }),
});

/**
 * Detaches a disk from its instance. Only the disk's record changes; the caller must update the instance's
 * list of disks.
 */
export function detachDisk(
  draft: Draft,
  instance: Instance,
  { uuid, name, mode, copy }: Detached,
  time: number,
): void {
  checkLevel('a detached disk', draft.cluster().feature_level);
  const disk = draft.get('disks', uuid);
  if (disk?.instance !== instance.uuid)
    refuse('invalid', `instance ${instance.name} has no disk ${uuid} to detach`);
  checkCopy(draft, instance, copy?.uuid);
  if (copy !== undefined) {
    checkDifference(draft, instance, 'drop');
    noteFormerDisks(draft, instance, [disk], [copy.uuid], time);
  }
  const detached = detachedFrom(instance, disk);
  const { mirror: _ends, ...kept } = { ...disk, name, mode, instance: '', iv_name: '', detached };
  // The copy is a file, so it leaves a pool of logical volumes.
  const { pool, ...params } = disk.params ?? {};
  const leaves_pool = pool !== undefined && params['storage'] === 'lvm';
  if (copy === undefined) draft.put('disks', uuid, touched(kept, time));
  else
    draft.put('disks', copy.uuid, {
      ...kept,
      ...copy,
      ...(leaves_pool && { params }),
      dev_type: detachedTemplate(disk.dev_type),
      serial_no: 1,
      ctime: time,
      mtime: time,
    });
}

/**
 * Checks that `copy` is given if, and only if, the instance is mirrored. A mirrored instance must also be
 * stopped, and no other node may have newer or better data than its primary node.
 */
function checkCopy(draft: Draft, instance: Instance, copy: string | undefined): void {
  const { name, disk_template } = instance;
  if ((copy !== undefined) !== (detachedTemplate(disk_template) !== disk_template))
    refuse(
      'invalid',
      `instance ${name} has disk template ${disk_template}: a disk is copied when it is attached or detached if, and only if, the template is replicated`,
    );
  if (copy === undefined) return;
  if (draft.get('disks', copy) !== undefined)
    refuse('exists', `the UUID ${copy} is already used by another disk`);
  if (instance.admin_state === 'up')
    refuse(
      'invalid',
      `instance ${name} has mirrored disks and must be stopped first: skein instance shutdown ${name}`,
      because('instance-running', { instance: name }),
    );
  // All disks are checked, because the administrator's choice between the primary and the secondary node's
  // data depends on all of them. `in_sync` needs no check, because it includes the primary node unless
  // `own_failed` is set.
  for (const { mirror, iv_name } of instance.disks.flatMap((uuid) => draft.get('disks', uuid) ?? [])) {
    if (!mirror?.own_failed && !mirror?.doubted) continue;
    const what = mirror.own_failed
      ? 'has failed on its node'
      : 'may be out of date since the cluster was recovered';
    refuse(
      'denied',
      `${iv_name} of instance ${name} ${what}, but a good replica is needed on the primary node; see skein instance why ${name}`,
    );
  }
}

type Seen = Pick<Attached, 'uuid' | 'if_serial'>;

/**
 * Attaches a detached disk to an instance. As with {@link detachDisk}, the caller must update the instance's
 * list of disks.
 */
export function attachDisk(draft: Draft, instance: Instance, seen: Attached): void {
  const { detached, ...disk } = unusedDisk(draft, seen, instance.uuid);
  if (instance.project !== undefined && detached?.project !== instance.project)
    refuse(
      'denied',
      `disk ${diskLabel(disk)} does not belong to project ${instance.project}`,
      because('project-refuses'),
    );
  checkCopy(draft, instance, seen.copy);
  if (disk.dev_type !== detachedTemplate(instance.disk_template))
    refuse(
      'invalid',
      `disk ${diskLabel(disk)} has template ${disk.dev_type}, but the disks of instance ${instance.name} have ${instance.disk_template}; convert them first: skein instance modify -t ${disk.dev_type} ${instance.name}`,
    );
  if (detached?.node && detached.node !== instance.owner.node) {
    const { name } = draft.node(detached.node);
    refuse(
      'invalid',
      `disk ${diskLabel(disk)} is on node ${name}; move instance ${instance.name} there first: skein instance move -n ${name} ${instance.name}`,
    );
  }
  if (seen.copy === undefined) draft.put('disks', disk.uuid, { ...disk, instance: instance.uuid });
}

export const detached_commands = {
  /** Deletes a detached disk from the state, unless its serial number is no longer `if_serial`. */
  'disk-remove': command({
    level: 2,
    fields: { uuid: is.id, if_serial: is.count },
    apply(draft, seen): void {
      deleteDisk(draft, unusedDisk(draft, seen).uuid);
    },
  }),
};

/**
 * Returns a detached disk, or refuses if it has changed or may still be in use.
 * @param taker The UUID of the instance to which the disk is being attached.
 */
export function unusedDisk(draft: Draft, { uuid, if_serial }: Seen, taker?: string): Disk {
  const disk = draft.get('disks', uuid) ?? refuse('not-found', `there is no disk ${uuid}`);
  if (disk.detached === undefined || disk.serial_no !== if_serial)
    refuse('in-use', `disk ${diskLabel(disk)} has been attached in the meantime; see skein disk list`);
  const snapshot = dependentSnapshot(draft, disk.detached.from, disk);
  if (snapshot !== undefined && snapshot.instance !== taker)
    refuse(
      'in-use',
      `disk ${diskLabel(disk)} holds a part of a snapshot; remove that first: skein snapshot remove ${draft.instance(snapshot.instance).name} ${snapshot.name}`,
    );
  if (disk.detached.node !== null) return disk;
  // After a lost quorum, `cluster recover` may have lost a Raft log entry that attached this shared disk to a
  // guest on a node that has not been seen since.
  for (const [node, is_off] of unseenNodes(draft.meta().recovery)) {
    if (is_off) continue;
    const { name } = draft.node(node);
    refuse(
      'in-use',
      `disk ${diskLabel(disk)} may be in use on node ${name}, which has been unreachable since the cluster was recovered; if the node is powered off: skein cluster recover --off ${name}`,
    );
  }
  return disk;
}
