/**
 * The command that replaces disks with complete copies in another storage pool. A copy has a new UUID, so
 * that no host can mistake a volume or a record of the old disk for one of the new disk.
 */

import * as z from 'zod';
import { because } from '../../errors/error-info.ts';
import { noteFormerDisks } from '../copies/former-disks.ts';
import { checkDifference } from '../copies/secondary.ts';
import { disksOf } from '../copies/survivors.ts';
import { usesDiskGate } from '../disk-templates.ts';
import * as is from '../field-schemas.ts';
import { checkEpoch } from '../instances/epoch.ts';
import { checkLevel } from '../levels.ts';
import { limits } from '../limits.ts';
import type { Disk, DiskMirror, Instance } from '../model.ts';
import { refuseWithSnapshots } from '../snapshots/apply-snapshot.ts';
import { command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import type { Infer } from '../table-schema.ts';
import { unusedDisk } from './apply-detached.ts';
import { checkDrbdDisks } from './apply-drbd.ts';
import { recordedDifference } from './comparisons.ts';
import { newDisk } from './disk-schemas.ts';
import { deleteDisk } from './generations.ts';

const diskCopy = newDisk.pick({ uuid: true, size: true, logical_id: true, params: true });
export type DiskCopy = Infer<typeof diskCopy>;

const move = z.strictObject({
  from: is.id,
  to: diskCopy,
  /** The epoch of a stopped instance's replicas when the copy began. Every writer raises it. */
  if_disk_epoch: z.exactOptional(is.ordinal),
});

export const move_commands = {
  /** Replaces some disks of an instance. Both replicas of a `mirror` copy must have every write. */
  'instance-disks-move': command({
    level: 6,
    fields: {
      uuid: is.id,
      if_epoch: is.ordinal,
      moves: z.array(move).min(1).max(limits.disks_per_instance),
      /** The instance may be up, because its guest writes to the old and the new disks. */
      live: z.boolean(),
      /** The node with the secondary replicas of the copies, if it is not that of the old disks. */
      second: z.exactOptional(is.id),
    },
    apply(draft, { uuid, if_epoch, moves, live, second, time }): void {
      const instance = draft.instance(uuid);
      checkEpoch(instance, if_epoch);
      if (instance.migration || (instance.admin_state === 'up' && !live))
        refuse(
          'invalid',
          `instance ${instance.name} has been started or migrated since its disks were copied`,
          because('instance-running', { instance: instance.name }),
        );
      if (second !== undefined) checkNewSecond(draft, instance, second, live ? moves.length : 0);
      const former = moves.map(({ from }) => from);
      refuseWithSnapshots(draft, instance, 'move these disks', former);
      if (recordedDifference(draft, instance)) checkDifference(draft, instance, 'drop');
      const copies = moves.map(({ to }) => to.uuid);
      noteFormerDisks(draft, instance, disksOf(draft, { disks: former }), copies, time);
      for (const one of moves) {
        const disk = draft.get('disks', one.from);
        if (disk === undefined || !instance.disks.includes(one.from))
          refuse('not-found', `instance ${instance.name} has no disk ${one.from}`);
        const mirror = disk.mirror && { mirror: mirrorOfCopy(instance, disk, one, live, second) };
        replaceDisk(draft, { ...disk, ...mirror }, one.to, time);
      }
      const disks = instance.disks.map((disk) => moves[former.indexOf(disk)]?.to.uuid ?? disk);
      draft.put('instances', uuid, touched({ ...instance, disks }, time));
    },
  }),
  /** Replaces a detached disk, unless it has been attached since it had the serial number `if_serial`. */
  'disk-move': command({
    level: 6,
    fields: { uuid: is.id, if_serial: is.count, to: diskCopy },
    apply(draft, command): void {
      const disk = unusedDisk(draft, command);
      noteFormerDisks(draft, null, [disk], [command.to.uuid], command.time);
      replaceDisk(draft, disk, command.to, command.time);
    },
  }),
};

/** Whether a replica of the disk may have wrong data, which a copy would then pass off as good. */
export const isSuspect = (mirror: DiskMirror | undefined): boolean =>
  Boolean(mirror?.own_failed || mirror?.outdated || mirror?.doubted);

/** The secondary replicas of an instance are all on one node, and only a running guest fills them there. */
function checkNewSecond(draft: Draft, instance: Instance, second: string, live_copies: number): void {
  checkLevel('a migration to a node without a replica', draft.cluster().feature_level);
  const { name, owner, disks, disk_template } = instance;
  if (draft.node(second).uuid === owner.node)
    refuse('invalid', `the secondary node of instance ${name} cannot be its primary node`);
  if (!usesDiskGate(disk_template) || live_copies !== disks.length)
    refuse(
      'invalid',
      `only copies of all mirrored disks of the running instance ${name} can change its secondary node`,
    );
}

function mirrorOfCopy(
  { name, owner, forthcoming }: Instance,
  { mirror, iv_name, dev_type, size }: Disk,
  { to, if_disk_epoch }: Infer<typeof move>,
  live: boolean,
  second: string | undefined,
): DiskMirror {
  const { epoch, even, in_sync } = mirror!;
  const nodes = second === undefined ? mirror!.nodes : [owner.node, second];
  const is_unchanged = live || forthcoming || (epoch === if_disk_epoch && in_sync.length === 2);
  if (isSuspect(mirror) || !is_unchanged)
    refuse(
      'stale',
      `a replica of ${iv_name} of instance ${name} has failed or changed during the copy; see skein instance why ${name}`,
    );
  // DRBD fills its secondary replica itself.
  if (forthcoming || !usesDiskGate(dev_type)) return { nodes, epoch: 1, since: 1, in_sync: [owner.node] };
  const stays_even = even && !live && to.size === size;
  // The hosts of a running guest have set up the copy in epoch 1.
  return { nodes, epoch: 1, since: 1, in_sync: nodes, ...(stays_even && { even }) };
}

function replaceDisk(draft: Draft, { params: _old, ...disk }: Disk, copy: DiskCopy, time: number): void {
  if (draft.get('disks', copy.uuid) !== undefined)
    refuse('exists', `the UUID ${copy.uuid} is already used by another disk`);
  if (copy.size < disk.size) refuse('invalid', `the copy of disk ${disk.uuid} is smaller than the disk`);
  const moved = { ...disk, ...copy };
  checkDrbdDisks(draft, [moved]);
  deleteDisk(draft, disk.uuid);
  draft.put('disks', copy.uuid, touched(moved, time));
}
