/** The command that gives up an instance's primary replicas (docs/internals/failed-primary.md). */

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

/** Why the Raft log does not let the instance switch to its replicas on `node`, or null if it does. */
export function switchObstacle(
  state: Pick<TableReader, 'get'>,
  instance: Instance,
  node: string,
): string | null {
  if (state.get('nodes', node)?.offline !== false) return 'it has no secondary node that is online';
  for (const { mirror, iv_name } of instance.disks.flatMap((uuid) => state.get('disks', uuid) ?? [])) {
    if (!mirror || !currentNodes(mirror).includes(node))
      return `the secondary replica of ${iv_name} is out of sync`;
    // The guest may have resumed on its primary replica since, and a resync may have copied the damage.
    if (mirror.own_failed) return `${iv_name} has failed before`;
  }
  return null;
}

export const switch_commands = {
  /**
   * Only the replicas on `node` are in sync from now on. The epochs stay, so the gates keep their connection,
   * and the primary's gate cannot be released, because the release of an epoch is withdrawn before a
   * secondary is in sync.
   */
  'mirror-switched': command({
    level: switch_level,
    fields: {
      uuid: is.id,
      if_epoch: is.ordinal,
      node: is.id,
      /** The epochs of all the instance's disks, in order. */
      if_disk_epochs: z.array(is.ordinal).min(1).max(limits.disks_per_instance),
      /** The guest has already switched, and the cluster was recovered from a log that lacked the entry. */
      observed: z.exactOptional(z.literal(true)),
    },
    apply(draft, { uuid, if_epoch, node, if_disk_epochs, observed, time }): void {
      const instance = draft.instance(uuid);
      const { name, owner } = instance;
      const disks = instance.disks.flatMap((one) => draft.get('disks', one) ?? []);
      if (
        owner.epoch !== if_epoch ||
        disks.map(({ mirror }) => mirror?.epoch).join() !== if_disk_epochs.join()
      )
        refuse('stale', `instance ${name} or one of its disks has a new epoch`);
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
