/**
 * The command that grows a disk. Disks never shrink. The new size is recorded in the Raft log first, and each
 * host grows its replica to the recorded size before it uses it. Thus no file is ever larger than the
 * recorded size, and no file in use is smaller.
 */

import * as z from 'zod';
import { checkSecondary } from '../copies/secondary.ts';
import { usesDrbd } from '../disk-templates.ts';
import * as is from '../field-schemas.ts';
import { checkLevel } from '../levels.ts';
import { limits } from '../limits.ts';
import type { DiskMirror } from '../model.ts';
import { command } from '../store/declare-command.ts';
import { touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { carryDifference } from './comparisons.ts';

export const disk_commands = {
  /** Records a larger size for a disk of the instance `uuid`. Its replicas are grown afterwards. */
  'disk-grow': command({
    level: 1,
    fields: {
      uuid: is.id,
      if_epoch: is.ordinal,
      disk: is.id,
      /** The new size in MiB. */
      size: z.int().min(1).max(limits.disk_mib),
      /**
       * Set if the volume already has this size, so that the command only records it and no quota can refuse
       * it.
       */
      measured: z.exactOptional(z.literal(true)),
      /**
       * Set if no replica is larger than the disk's old size. The new space is then zero in both replicas, so
       * the dirty bitmap of their differences stays valid and no full resync is needed.
       */
      zeroed: z.exactOptional(z.literal(true)),
    },
    apply(draft, command): void {
      const { if_epoch, size, time } = command;
      if (command.measured) checkLevel('an exemption from a quota', draft.cluster().feature_level);
      if (command.zeroed) checkLevel('new disk space without a resync', draft.cluster().feature_level);
      const instance = draft.instance(command.uuid);
      const { name, owner, disks } = instance;
      if (owner.epoch !== if_epoch)
        refuse('stale', `instance ${name} is in epoch ${owner.epoch}: expected ${if_epoch}`);
      const disk = disks.includes(command.disk) ? draft.get('disks', command.disk) : undefined;
      if (disk === undefined) refuse('not-found', `instance ${name} has no disk ${command.disk}`);
      if (size <= disk.size || size > limits.disk_mib)
        refuse(
          'invalid',
          `${disk.iv_name} of ${name} cannot grow to ${size} MiB: expected more than its current ${disk.size} MiB, and at most ${limits.disk_mib} MiB`,
        );
      checkSecondary(draft, instance, 'outdate');
      const mirror = disk.mirror && grown(disk.mirror, owner.node, disk.dev_type, command.zeroed === true);
      if (mirror) carryDifference(draft, disk, mirror.since);
      draft.put(
        'disks',
        disk.uuid,
        touched({ ...disk, size, ...(mirror === undefined ? {} : { mirror }) }, time),
      );
    },
  }),
};

/**
 * Returns the disk's mirror state after growing. Identical replicas (`even`) stay in sync, because both are
 * extended with zeros. Otherwise the guest may be running, and it continues with only the primary replica
 * until the secondary node serves its replica with the new size.
 */
function grown(mirror: DiskMirror, owner: string, template: string, zeroed: boolean): DiskMirror {
  const epoch = mirror.epoch + 1;
  // DRBD keeps its connection, and resyncs only the new part.
  if (usesDrbd(template)) return { ...mirror, epoch, in_sync: [owner] };
  return mirror.even === undefined
    ? { ...mirror, epoch, in_sync: [owner], since: zeroed ? mirror.since : epoch }
    : { ...mirror, epoch };
}
