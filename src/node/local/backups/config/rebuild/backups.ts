/** Restores backup targets and schedules from a configuration backup. Nothing here writes to a target. */

import type { BackupSchedule } from '../../../../../config/backups/backup-schedule.ts';
import type { BackupTarget } from '../../../../../config/backups/backups.ts';
import type { Command } from '../../../../../config/commands.ts';
import { type Context, type Decision, groupOf, type Item, isRestored, lacks, targetOf } from './item.ts';

function addTarget(context: Context, old: BackupTarget): Decision {
  const { saved, state, time } = context;
  const { ctime: _created, config_backup, ...target } = old;
  const name = targetOf(context, old.name);
  const enable: Command[] = config_backup
    ? [{ type: 'config-backup-set', time, name: name ?? old.name, enabled: true }]
    : [];
  if (name !== undefined) {
    // An existing target may have another encryption key than the saved one. Only the target that holds the
    // document is known to have the saved key, so configuration backups are enabled only there.
    if (!config_backup || state.get('backup_targets', name)?.config_backup) return {};
    return name === context.target
      ? { commands: enable, note: 'its schedules will also save the configuration' }
      : { note: `it exists, but does not get the configuration; run skein backup config enable ${name}` };
  }
  const node_name = saved.nodes.find(({ uuid }) => uuid === old.node)?.name;
  const node = old.node && state.list('nodes').find((each) => each.name === node_name)?.uuid;
  if (node === undefined)
    return { note: `it was on node ${node_name ?? old.node}, which this cluster does not have` };
  return { commands: [{ type: 'backup-target-add', time, target: { ...target, node } }, ...enable] };
}

export function* targets(context: Context): Iterable<Item> {
  for (const target of context.saved.backup_targets)
    yield ['backup target', target.name, addTarget(context, target)];
}

/**
 * Restores a schedule as paused, because its retention rules would delete backups that the administrator may
 * still need.
 */
function addSchedule(
  context: Context,
  { mtime: _changed, last_run: _run, ...old }: BackupSchedule,
): Decision {
  const target = targetOf(context, old.target);
  const found = context.state.get('backup_schedules', old.name);
  if (found)
    return found.target === target && found.cron === old.cron
      ? {}
      : { note: 'it exists with other settings' };
  if (target === undefined) return lacks(`backup target ${old.target}`);
  if (old.project !== undefined && !isRestored(context, 'projects', old.project))
    return lacks(`project ${old.project}`);
  // An empty list would cover all instances, so an unknown group stays in it.
  const groups = old.groups.map((uuid) => groupOf(context, uuid)?.uuid ?? uuid);
  const schedule = { ...old, target, groups, paused: true };
  return { commands: [{ type: 'backup-schedule-put', time: context.time, schedule }], note: 'it is paused' };
}

export function* schedules(context: Context): Iterable<Item> {
  for (const schedule of context.saved.backup_schedules)
    yield ['backup schedule', schedule.name, addSchedule(context, schedule)];
}
