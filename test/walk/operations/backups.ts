/** The walk's operations that create, restore, verify, delete and prune backups. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import type { OpInput } from '../../../src/config/model.ts';

import { labelOf, listBackups, readBackup } from '../checks/backups.ts';
import { judgeNewCopy, type Source, sourceOf } from '../checks/copies.ts';
import { grown, sizeOf } from '../content.ts';
import { type Backup, type Instance, savedOf } from '../model.ts';
import type { Operation, Walk } from '../walk.ts';
import { placement } from './choices.ts';
import { createAndStart, remove } from './instances.ts';
import { whileStopped } from './power.ts';

const max_backups = 10;

export function targetWithSpace({ dice, site, model }: Walk): string {
  return dice.pick(model.backups.length < max_backups ? site.targets : []).name;
}

/** Runs a job that backs up each source once. A fault may end it before or after a backup is complete. */
async function backUpAll(walk: Walk, op: OpInput, target: string, sources: readonly Source[]): Promise<void> {
  const cuts_power = walk.fault !== null && walk.fault.kind !== 'kill';
  const has_succeeded = await walk.job(op);
  await addNewBackups(walk, target, sources, has_succeeded);
  if (has_succeeded || !cuts_power) return;
  // Back up again. A host that lost power could not remove its unfinished file, so the next backup must do
  // that.
  await walk.allHealthy();
  const again = sources.map(({ instance }) => sourceOf(instance));
  await addNewBackups(walk, target, again, await walk.job(op));
}

/** Checks the backups that a job has created, and adds them to the model. */
export async function addNewBackups(
  walk: Walk,
  target: string,
  sources: readonly Source[],
  has_succeeded: boolean,
): Promise<void> {
  const known = walk.model.backups.map(labelOf);
  const added = (await listBackups(walk)).filter((backup) => !known.includes(labelOf(backup)));
  for (const source of sources) {
    const { name, owner, disks } = source.instance;
    const backup = added.find((each) => each.name === name && each.target === target);
    if (backup === undefined) {
      assert.ok(!has_succeeded, `the job succeeded, but ${target} has no new backup of ${name}`);
      continue;
    }
    const contents = await judgeNewCopy(walk, source, await readBackup(walk, backup), labelOf(backup));
    const isSpared = (_: string, at: number): boolean => !source.disks.some(({ disk }) => disk === disks[at]);
    const spared = walk.row(source.instance)['disk.uuids'].filter(isSpared);
    const uuids = walk.row(source.instance)['disk.uuids'].filter((uuid) => !spared.includes(uuid));
    const saved = savedOf(source.instance, source.disks);
    const { project } = walk.row(source.instance);
    walk.model.backups.push({ ...backup, owner, project, contents, spared, uuids, saved });
  }
}

export function backUp(walk: Walk, source: Source, target: string): Promise<void> {
  const op = { OP_ID: 'OP_BACKUP_CREATE', instance_name: source.instance.name, target };
  return backUpAll(walk, op, target, [source]);
}

const isFormer = ({ model }: Walk, { name, owner }: Backup): boolean =>
  (model.named(name)?.owner ?? owner) !== owner;

/** Returns the opcode parameters that identify a backup by the instance name under which it is stored. */
function filedAs(walk: Walk, backup: Backup): object {
  return {
    instance_name: backup.name,
    target: backup.target,
    ...(isFormer(walk, backup) && { other_instance: true }),
  };
}

/**
 * Like `filedAs`, but identifies the backup through its instance's new name if the instance has been renamed.
 */
function seriesOf(walk: Walk, backup: Backup): object {
  const instance_name = walk.model.holderOf(backup)?.name ?? backup.name;
  if (instance_name === backup.name) return filedAs(walk, backup);
  return { instance_name, former_name: backup.name, target: backup.target };
}

/**
 * @param series The parameters that identify the backup. If they set `id` to null, the job must choose this
 * backup by itself.
 */
export function restoreInPlace(
  walk: Walk,
  instance: Instance,
  backup: Backup,
  series: object,
): Promise<void> {
  const uuids = walk.row(instance)['disk.uuids'];

  const disks = instance.disks.filter((_, at) => !backup.spared.includes(uuids[at]!));
  const fits =
    backup.contents.length === disks.length &&
    backup.contents.every((content, at) => sizeOf(content) <= sizeOf(disks[at]!.content));
  // Disks that have changed since the backup may be ambiguous, so the walk says which one gets which data.
  const present = uuids.filter((uuid) => !backup.spared.includes(uuid));
  const has_changed = present.length === backup.uuids.length && String(present) !== String(backup.uuids);
  const map = has_changed && {
    disk_map: Object.fromEntries(backup.uuids.map((uuid, at) => [uuid, present[at]])),
  };
  return whileStopped(walk, instance, async (if_running) => {
    const refusal = if_running || (!fits && /under a new name/);
    const op = { OP_ID: 'OP_BACKUP_RESTORE', id: backup.id, ...series, ...map };
    if (!(await walk.job(op, { refusal, repeat: true }))) return;
    for (const [at, disk] of disks.entries())
      disk.content = grown(backup.contents[at]!, sizeOf(disk.content));
  });
}

function restoreAs(walk: Walk, backup: Backup, name: string): Promise<void> {
  const op = {
    OP_ID: 'OP_BACKUP_RESTORE',
    ...seriesOf(walk, backup),
    id: backup.id,
    new_name: name,
    ...(walk.dice.chance(0.7) && placement(walk)),
  };
  const is_recreated =
    name === backup.name && !walk.model.instances.some(({ owner }) => owner === backup.owner);
  return createAndStart(
    walk,
    { name, op, contents: backup.contents },
    { owner: is_recreated ? backup.owner : undefined, saved: walk.model.replacedBy(name, backup) },
  );
}

/** Returns those of an instance's backups that a prune deletes. It counts separately for each project. */
export const allButLast = (own: readonly Backup[], keep_last: number): readonly Backup[] =>
  [...Map.groupBy(own, ({ project }) => project).values()].flatMap((some) => some.slice(0, -keep_last));

export async function deleteBackups(walk: Walk, op: OpInput, doomed: readonly Backup[]): Promise<void> {
  const areGone = async (): Promise<boolean> =>
    !(await listBackups(walk)).some(({ id }) => doomed.some((backup) => backup.id === id));
  if (await walk.job(op, { happened: areGone, repeat: true }))
    walk.model.backups = walk.model.backups.filter((backup) => !doomed.includes(backup));
}

export const backups: readonly Operation[] = [
  {
    name: 'backup',
    weight: 10,
    opcodes: ['OP_BACKUP_CREATE'],
    async run(walk) {
      const [instance, target] = [walk.dice.pick(walk.model.instances), targetWithSpace(walk)];
      await backUp(walk, sourceOf(instance), target);
      // Sometimes back up again at once, because only then does an incremental backup leave most clusters to
      // its base.
      if (instance.is_running && walk.dice.chance(0.4)) await backUp(walk, sourceOf(instance), target);
    },
  },
  {
    name: 'scheduled-backup',
    weight: 1,
    opcodes: ['OP_BACKUP_SCHEDULE_RUN'],
    run(walk) {
      const target = targetWithSpace(walk);
      const sources = walk.model.instances.map((instance) => sourceOf(instance));
      return backUpAll(walk, { OP_ID: 'OP_BACKUP_SCHEDULE_RUN', schedule_name: target }, target, sources);
    },
  },
  {
    name: 'restore-in-place',
    weight: 6,
    opcodes: ['OP_BACKUP_RESTORE'],
    run(walk) {
      const { model, dice } = walk;
      const backup = dice.pick(model.backups.filter((each) => model.holderOf(each)));
      return restoreInPlace(walk, model.holderOf(backup)!, backup, seriesOf(walk, backup));
    },
  },
  {
    name: 'use-backup-of-namesake',
    weight: 6,
    opcodes: ['OP_BACKUP_RESTORE', 'OP_BACKUP_DELETE'],
    async run(walk) {
      const backup = walk.dice.pick(walk.model.backups.filter((each) => isFormer(walk, each)));
      const instance = walk.model.named(backup.name)!;
      const { id } = backup;
      const series = { instance_name: backup.name, target: backup.target };
      const refusal = /other.instance/;
      await walk.job({ OP_ID: 'OP_BACKUP_DELETE', ...series, ids: [id] }, { refusal });
      if (walk.dice.chance(0.5)) return restoreInPlace(walk, instance, backup, filedAs(walk, backup));
      await whileStopped(walk, instance, async () => {
        await walk.job({ OP_ID: 'OP_BACKUP_RESTORE', ...series, id }, { refusal });
      });
    },
  },
  {
    name: 'restore-as-new',
    weight: 6,
    opcodes: ['OP_BACKUP_RESTORE'],
    run: (walk) => restoreAs(walk, walk.dice.pick(walk.model.backups), walk.dice.pick(walk.model.new_names)),
  },
  {
    name: 'remove-and-restore',
    weight: 3,
    opcodes: ['OP_BACKUP_RESTORE'],
    async run(walk) {
      const backup = walk.dice.pick(walk.model.backups.filter(({ name }) => walk.model.named(name)));
      if (await remove(walk, walk.model.named(backup.name)!)) await restoreAs(walk, backup, backup.name);
    },
  },
  {
    name: 'verify-backup',
    weight: 3,
    opcodes: ['OP_BACKUP_VERIFY'],
    async run(walk) {
      const backup = walk.dice.pick(walk.model.backups);
      const boot = walk.dice.chance(0.5);
      await walk.job({ OP_ID: 'OP_BACKUP_VERIFY', ...seriesOf(walk, backup), id: backup.id, boot });
    },
  },
  {
    name: 'change-backup-format',
    weight: 3,
    opcodes: ['OP_BACKUP_TARGET_SET_PARAMS'],
    async run(walk) {
      const { name: target } = walk.dice.pick(walk.site.targets);
      const { targets } = await walk.cluster.call('backup.list', { target, targets_only: true });
      await walk.job({
        OP_ID: 'OP_BACKUP_TARGET_SET_PARAMS',
        target,
        format: targets[0]!.format === 1 ? 2 : 1,
      });
    },
  },
  {
    name: 'delete-backup',
    weight: 6,
    opcodes: ['OP_BACKUP_DELETE'],
    run(walk) {
      const backup = walk.dice.pick(walk.model.backups.length > 2 ? walk.model.backups : []);
      const op = { OP_ID: 'OP_BACKUP_DELETE', ...seriesOf(walk, backup), ids: [backup.id] };
      return deleteBackups(walk, op, [backup]);
    },
  },
  {
    name: 'save-configuration',
    weight: 2,
    opcodes: ['OP_BACKUP_CONFIG'],
    // The hosts of the lab with a second site share this machine's files, including the program `age`.
    isFor: ({ second }) => second !== undefined,
    async run(walk) {
      const { site, cluster } = walk;
      const target = 'configuration';
      if (!(await cluster.call('backup.list', {})).targets.some(({ name }) => name === target))
        await cluster.must({
          OP_ID: 'OP_BACKUP_TARGET_ADD',
          target,
          kind: 'shared',
          location: join(site.media_dir, target),
          key_saved: true,
          encryption_key_secret: execFileSync('age-keygen', { encoding: 'utf8', stdio: 'pipe' }),
        });
      const count = async () => (await cluster.call('config-backup.list', { target })).backups.length;
      const before = await count();
      if (await walk.job({ OP_ID: 'OP_BACKUP_CONFIG', target })) assert.ok((await count()) > before);
      // Whatever an interrupted job has left must be readable too.
      for (const { id } of (await cluster.call('config-backup.list', { target })).backups)
        await cluster.call('config-backup.restore', { target, id, dry_run: true });
    },
  },
  {
    name: 'prune',
    weight: 4,
    opcodes: ['OP_BACKUP_PRUNE'],
    run(walk) {
      const { model, dice } = walk;
      const chosen = dice.pick(model.backups);
      const { name, target } = { ...chosen, ...(dice.chance(0.7) && model.holderOf(chosen)) };
      const stored = model.backups.filter((backup) => backup.target === target);
      const instance = model.named(name);
      // If no instance has this name, the newest backup under the name decides whose backups are pruned.
      const filed = stored.filter((backup) => backup.name === name);
      const own = instance
        ? stored.filter((backup) => model.holderOf(backup) === instance)
        : filed.filter(({ owner }) => owner === filed.at(-1)!.owner);
      const keep_last = dice.pick([1, 1, 2]);
      const doomed = allButLast(own, keep_last);
      return deleteBackups(
        walk,
        { OP_ID: 'OP_BACKUP_PRUNE', instance_name: name, target, keep_last },
        doomed,
      );
    },
  },
];
