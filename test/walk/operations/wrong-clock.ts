/**
 * An operation in which a host boots once with a wrong date and creates a backup. The backup that was really
 * created last must be the one that is restored and kept.
 */
import assert from 'node:assert/strict';
import { listBackups } from '../checks/backups.ts';
import { sourceOf } from '../checks/copies.ts';
import type { Backup, Instance } from '../model.ts';
import type { Operation, Walk } from '../walk.ts';
import { allButLast, backUp, deleteBackups, restoreInPlace, targetWithSpace } from './backups.ts';

async function rebootWithClock(walk: Walk, node: string, offset_days: number): Promise<void> {
  walk.note(`the clock of ${node} is off by ${offset_days} days at its next boot`);
  walk.site.setClock!(node, offset_days);
  await walk.strike({ kind: 'power cut', victim: { node }, moment: 0 });
  await walk.allHealthy();
}

/** Returns an instance's backups in the order of their creation. */
const backupsOf = ({ model }: Walk, instance: Instance): readonly Backup[] =>
  model.backups.filter((backup) => model.holderOf(backup) === instance);

async function backUpAndCheckOrder(walk: Walk, instance: Instance, target: string): Promise<void> {
  await backUp(walk, sourceOf(instance), target);
  const { backups } = await walk.cluster.call('backup.list', { instance: instance.name, own_only: true });
  const made = backupsOf(walk, instance).map(({ id }) => id);
  assert.deepEqual(
    backups.map(({ id }) => id).filter((id) => made.includes(id)),
    made,
    `the order of the backups of ${instance.name}`,
  );
}

export const wrong_clock: Operation = {
  name: 'backup-under-wrong-clock',
  weight: 2,
  opcodes: ['OP_BACKUP_CREATE', 'OP_BACKUP_RESTORE', 'OP_BACKUP_PRUNE'],
  isFor: ({ setClock }) => setClock !== undefined,
  async run(walk) {
    const { dice, model } = walk;
    const [instance, target] = [dice.pick(model.instances), targetWithSpace(walk)];
    const node = walk.row(instance).pnode;
    // A fault would harm a second host, or boot this one with the wrong clock again.
    walk.fault = null;
    if (dice.chance(0.5)) await backUpAndCheckOrder(walk, instance, target);
    await rebootWithClock(walk, node, dice.pick([-3_650, -365, 365, 3_650]));
    await backUpAndCheckOrder(walk, instance, dice.chance(0.7) ? target : dice.pick(walk.site.targets).name);
    await rebootWithClock(walk, node, 0);
    if (dice.chance(0.7)) await backUpAndCheckOrder(walk, instance, target);

    const own = backupsOf(walk, instance).filter((backup) => backup.target === target);
    const newest = own.at(-1);
    if (newest?.name !== instance.name) return;
    const series = { instance_name: instance.name, target };
    await restoreInPlace(walk, instance, newest, { ...series, id: null });
    await deleteBackups(walk, { OP_ID: 'OP_BACKUP_PRUNE', ...series, keep_last: 1 }, allButLast(own, 1));
    assert.ok(
      (await listBackups(walk)).some(({ id }) => id === newest.id),
      'the newest backup was pruned',
    );
  },
};
