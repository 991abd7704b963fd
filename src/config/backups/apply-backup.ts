/** Commands on backup targets, and on the record of how each instance's last backups ended. */

import type { Command } from '../commands.ts';
import { limits } from '../limits.ts';
import type { Draft } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import { type BackupStatus, backupStatusKey, checkTargetLocation } from './backups.ts';

type Of<T extends Command['type']> = Extract<Command, { type: T }>;

/** Value: null. */
export function applyBackupTargetAdd(draft: Draft, { target, time }: Of<'backup-target-add'>): null {
  draft.cluster();
  const { name, kind, node } = target;
  if (draft.get('backup_targets', name) !== undefined)
    refuse('exists', `backup target ${name} already exists`);
  if (draft.count('backup_targets') >= limits.backup_targets)
    refuse('full', `the limit of ${limits.backup_targets} backup targets is reached; remove some first`);
  const wrong = checkTargetLocation(kind, target.location);
  if (wrong !== null) refuse('invalid', wrong);
  if ((kind === 'local') !== (node !== null) || (kind === 's3') !== (target.s3 !== undefined))
    refuse('invalid', 'only a local target has a node, and only an S3 target has credentials');
  if (node !== null) draft.node(node);
  draft.put('backup_targets', name, { ...target, ctime: time });
  return null;
}

/** Value: null. */
export function applyBackupTargetSet(draft: Draft, { name, changes }: Of<'backup-target-set'>): null {
  const target = draft.get('backup_targets', name);
  if (target === undefined) refuse('not-found', `there is no backup target ${shown(name)}`);
  if (changes.s3 !== undefined && target.kind !== 's3')
    refuse('invalid', 'only an S3 target has credentials');
  draft.put('backup_targets', name, { ...target, ...changes });
  return null;
}

/** Value: null. */
export function applyBackupTargetRemove(draft: Draft, { name }: Of<'backup-target-remove'>): null {
  if (draft.get('backup_targets', name) === undefined)
    refuse('not-found', `there is no backup target ${shown(name)}`);
  for (const schedule of draft.values('backup_schedules'))
    if (schedule.target === name)
      refuse('in-use', `backup target ${name} is used by schedule ${schedule.name}`);
  for (const { instance, target } of [...draft.values('backup_status')])
    if (target === name) draft.delete('backup_status', backupStatusKey(instance, target));
  draft.delete('backup_targets', name);
  return null;
}

export function forgetBackupStatus(draft: Draft, instance_uuid: string): void {
  for (const { name } of [...draft.values('backup_targets')]) {
    const key = backupStatusKey(instance_uuid, name);
    if (draft.get('backup_status', key) !== undefined) draft.delete('backup_status', key);
  }
}

/** Undefined if the instance or the target is gone, which must not fail the job that reports. */
function statusOf(draft: Draft, instance: string, target: string): Omit<BackupStatus, 'last'> | undefined {
  if (!draft.get('instances', instance) || !draft.get('backup_targets', target)) return undefined;
  const none = { instance, target, success: null, failure: null };
  return draft.get('backup_status', backupStatusKey(instance, target)) ?? none;
}

/** Value: null. */
export function applyBackupSucceeded(draft: Draft, command: Of<'backup-succeeded'>): null {
  const { instance, target, success } = command;
  const status = statusOf(draft, instance, target);
  if (status)
    draft.put('backup_status', backupStatusKey(instance, target), { ...status, success, last: 'success' });
  return null;
}

/** Value: null. Only a job's first report counts, because the rollback that follows it knows less. */
export function applyBackupFailed(draft: Draft, command: Of<'backup-failed'>): null {
  const { instance, target, time, job, error } = command;
  const status = statusOf(draft, instance, target);
  if (status === undefined || status.failure?.job === job || status.success?.job === job) return null;
  const failure = { time, job, error };
  draft.put('backup_status', backupStatusKey(instance, target), { ...status, failure, last: 'failure' });
  return null;
}
