/**
 * The commands on retired devices. These are disks and NICs that were removed from an instance's
 * configuration, but that its running guest still uses until its next start. They stay assigned to the
 * instance until then, so that no address in use is given to another instance and no disk in use is deleted.
 */

import * as z from 'zod';
import { because } from '../../errors/error-info.ts';
import { isReplicated } from '../disk-templates.ts';
import { detachedFrom } from '../disks/apply-detached.ts';
import { deleteDisk } from '../disks/generations.ts';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';
import type { Instance } from '../model.ts';
import { dropLostForwards } from '../networks/forwards.ts';
import { refuseWithSnapshots } from '../snapshots/apply-snapshot.ts';
import { command } from '../store/declare-command.ts';
import { type Draft, touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { checkEpoch } from './epoch.ts';

export const retired_commands = {
  /**
   * Retires these disks and NICs, which keeps them unchanged for the guest that is still running with them.
   * This command must come before the `disks-set` and `instance-nics` that remove them, in the same Raft log
   * entry.
   */
  'devices-retire': command({
    level: 3,
    fields: {
      uuid: is.id,
      if_epoch: is.ordinal,
      disks: z.array(z.strictObject({ uuid: is.id, keep: z.boolean() })).max(limits.disks_per_instance),
      nics: z.array(is.id).max(limits.nics_per_instance),
    },
    apply(draft, command): void {
      const instance = draft.instance(command.uuid);
      const { name, retired } = instance;
      checkEpoch(instance, command.if_epoch);
      if (command.disks.length > 0 && isReplicated(instance.disk_template))
        refuse(
          'invalid',
          `instance ${name} has mirrored disks and must be stopped before one is removed`,
          because('instance-running', { instance: name }),
        );
      const foreign =
        command.disks.find(({ uuid }) => !instance.disks.includes(uuid))?.uuid ??
        command.nics.find((uuid) => !instance.nics.some((nic) => nic.uuid === uuid));
      if (foreign !== undefined) refuse('not-found', `instance ${name} has no disk or NIC ${foreign}`);
      refuseWithSnapshots(
        draft,
        instance,
        'lose a disk',
        command.disks.map(({ uuid }) => uuid),
      );
      const disks = [...(retired?.disks ?? []), ...command.disks];
      const nics = [
        ...(retired?.nics ?? []),
        ...instance.nics.filter(({ uuid }) => command.nics.includes(uuid)),
      ];
      if (disks.length + nics.length > limits.retired_devices)
        refuse(
          'full',
          `${disks.length + nics.length} changes of disks and NICs would wait for the next start of instance ${name}: expected ${limits.retired_devices} at most; restart it first: skein instance reboot ${name}`,
        );
      const left = instance.disks.filter((uuid) => !disks.some((disk) => disk.uuid === uuid));
      draft.put('instances', instance.uuid, { ...instance, disks: left, retired: { disks, nics } });
    },
  }),
  /**
   * Releases the retired devices: frees the addresses of the NICs, and detaches the disks or deletes them
   * from the state.
   */
  'devices-release': command({
    level: 3,
    fields: { uuid: is.id },
    apply(draft, { uuid, time }): void {
      const { retired, ...instance } = draft.instance(uuid);
      if (retired === undefined) return;
      for (const disk of retired.disks) {
        if (disk.keep) detachRetired(draft, instance, disk.uuid, time);
        else deleteDisk(draft, disk.uuid);
      }
      draft.put('instances', uuid, touched(instance, time));
      dropLostForwards(draft, { ...instance, retired }, time);
    },
  }),
};

export function detachRetired(draft: Draft, instance: Instance, uuid: string, time: number): void {
  const disk = draft.get('disks', uuid)!;
  const detached = detachedFrom(instance, disk);
  draft.put('disks', uuid, touched({ ...disk, instance: '', iv_name: '', detached }, time));
}
