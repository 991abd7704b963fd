/**
 * The command that switches an instance to its secondary replicas after its primary storage has failed
 * (docs/internals/mirror.md, "The switch to the secondary").
 */

import * as z from 'zod';
import { usesDiskGate } from '../disk-templates.ts';
import * as is from '../field-schemas.ts';
import { limits } from '../limits.ts';
import type { DiskMirror, Instance } from '../model.ts';
import { command } from '../store/declare-command.ts';
import { touched } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import type { TableReader } from '../store/table-reader.ts';
import { currentNodes } from './generations.ts';
import { switch_level, switchedTo } from './switched.ts';

/**
 * Returns the reason why the recorded state does not allow the instance to switch to its replicas on `node`,
 * or null if it does.
 */
export function switchObstacle(
  state: Pick<TableReader, 'get'>,
  instance: Instance,
  node: string,
): string | null {
  if (state.get('nodes', node)?.offline !== false) return 'it has no secondary node that is online';
  for (const { mirror, iv_name } of instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? [])) {
    if (!mirror || !currentNodes(mirror).includes(node))
      return `the secondary replica of ${iv_name} is out of sync`;
    // The primary replica has failed before. The guest may have resumed on it since, and a resync may have
    // copied the damage to the secondary.
    if (mirror.own_failed) return `${iv_name} has failed before`;
  }
  return null;
}

export const switch_commands = {
  /**
   * Records that only the replicas on `node` are in sync from now on. The disks' epochs (counters that
   * invalidate old connections) do not change, so the replication processes of the two hosts stay connected.
   * This is safe: the primary's permission to write without the secondary in this epoch was withdrawn before
   * the secondary was marked in sync.
   */
  'mirror-switched': command({
    level: switch_level,
    fields: {
      uuid: is.id,
      if_epoch: is.ordinal,
      node: is.id,
      /** The UUIDs of all the instance's disks, in order. A disk that has moved may have the same epoch. */
      if_disks: z.exactOptional(z.array(is.id).max(limits.disks_per_instance)),
      /** The epochs of all the instance's disks, in order. */
      if_disk_epochs: z.array(is.ordinal).min(1).max(limits.disks_per_instance),
      /**
       * Set if the guest is found to have switched already. This happens when a cluster recovery has lost the
       * Raft log entry of the switch.
       */
      observed: z.exactOptional(z.literal(true)),
    },
    apply(draft, { uuid, if_epoch, node, if_disks, if_disk_epochs, observed, time }): void {
      const instance = draft.instance(uuid);
      const { name, owner } = instance;
      const disks = instance.disks.flatMap((one) => draft.get('disks', one) ?? []);
      if (
        owner.epoch !== if_epoch ||
        disks.map(({ mirror }) => mirror?.epoch).join() !== if_disk_epochs.join()
      )
        refuse('stale', `instance ${name} or one of its disks has a new epoch`);
      if (if_disks !== undefined && if_disks.join() !== instance.disks.join())
        refuse('stale', `disks of instance ${name} have been replaced`);
      const is_secondary = node !== owner.node && disks.every(({ mirror }) => mirror?.nodes.includes(node));
      if (!usesDiskGate(instance.disk_template) || !is_secondary)
        refuse('invalid', `instance ${name} has no secondary mirror replicas on node ${node}`);
      if (switchedTo(draft, instance) !== null) return;
      if (instance.migration !== undefined) refuse('in-use', `instance ${name} is being migrated`);
      const obstacle = observed ? null : switchObstacle(draft, instance, node);
      if (obstacle !== null)
        refuse('denied', `instance ${name} cannot switch to its secondary replicas: ${obstacle}`);
      for (const disk of disks) {
        const { even: _differs, doubted: _decided, ...known } = disk.mirror!;
        const mirror: DiskMirror = { ...known, in_sync: [node], own_failed: true };
        draft.put('disks', disk.uuid, touched({ ...disk, mirror }, time));
      }
    },
  }),
};
