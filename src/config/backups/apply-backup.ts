/** The commands that change backup targets and record the results of each instance's latest backups. */

import { runOfName } from '../burnin/names.ts';
import * as is from '../field-schemas.ts';
import { checkLevel, requireLevel } from '../levels.ts';
import { refuseReserved } from '../sites/site-target.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import {
  type BackupStatus,
  type BackupTarget,
  backupStatusKey,
  backupSuccess,
  backupTarget,
  backupTargetChanges,
  checkTargetLocation,
  hasBucketInHost,
  usesEncoding,
} from './backups.ts';

/** Format 1 is not stored, so that a release without formats can use the target after a downgrade. */
function putTarget(draft: Draft, { format, ...target }: BackupTarget): void {
  if (format !== undefined) checkLevel('backup format 2', draft.cluster().feature_level);
  draft.put('backup_targets', target.name, format === 2 ? { ...target, format } : target);
}

export const backup_commands = {
  'backup-target-add': command({
    level: 3,
    fields: { target: backupTarget },
    apply(draft, { target, time }): void {
      const { feature_level } = draft.cluster();
      const { name, kind, node } = target;
      if (draft.get('backup_targets', name) !== undefined)
        refuse('exists', `backup target ${name} already exists`);
      draft.checkLimit('backup_targets');
      const wrong = checkTargetLocation(kind, target.location);
      if (wrong !== null) refuse('invalid', wrong);
      if (hasBucketInHost(target.location)) requireLevel('a bucket in the host name', 4, feature_level);
      if (usesEncoding(target)) requireLevel('an encrypted or compressed target', 4, feature_level);
      if ((kind === 'local') !== (node !== null) || (kind === 's3') !== (target.s3 !== undefined))
        refuse('invalid', 'only a local target has a node, and only an S3 target has credentials');
      if (node !== null) draft.node(node);
      putTarget(draft, { ...target, ctime: time });
    },
  }),
  /** Changes the settings of a target. */
  'backup-target-set': command({
    level: 4,
    fields: { name: is.name, changes: backupTargetChanges },
    apply(draft, { name, changes }): void {
      const target = draft.get('backup_targets', name);
      if (target === undefined) refuse('not-found', `there is no backup target ${shown(name)}`);
      if (usesEncoding(changes) || changes.format === 2) refuseReserved(draft, name);
      if (changes.s3 !== undefined && target.kind !== 's3')
        refuse('invalid', 'only an S3 target has credentials');
      if (changes.encryption_key !== undefined && target.encryption_key !== undefined)
        refuse('invalid', `backup target ${name} already has an encryption key`);
      putTarget(draft, { ...target, ...changes });
    },
  }),
  'backup-target-remove': command({
    level: 3,
    fields: { name: is.name },
    apply(draft, { name }): void {
      if (draft.get('backup_targets', name) === undefined)
        refuse('not-found', `there is no backup target ${shown(name)}`);
      if (runOfName(name) === null) refuseReserved(draft, name);
      for (const schedule of draft.values('backup_schedules'))
        if (schedule.target === name)
          refuse('in-use', `backup target ${name} is used by schedule ${schedule.name}`);
      for (const { instance, target } of [...draft.values('backup_status')])
        if (target === name) draft.delete('backup_status', backupStatusKey(instance, target));
      draft.delete('backup_targets', name);
    },
  }),
  'backup-succeeded': command({
    level: 3,
    fields: { instance: is.id, target: is.name, success: backupSuccess },
    apply(draft, command): void {
      const { instance, target, success } = command;
      const status = statusOf(draft, instance, target);
      if (status)
        draft.put('backup_status', backupStatusKey(instance, target), {
          ...status,
          success,
          last: 'success',
        });
    },
  }),
  /**
   * Records a failed backup. Only a job's first report is kept, because a later report from its rollback has
   * less information.
   */
  'backup-failed': command({
    level: 3,
    fields: { instance: is.id, target: is.name, job: is.jobId, error: is.text },
    apply(draft, command): void {
      const { instance, target, time, job, error } = command;
      const status = statusOf(draft, instance, target);
      if (status === undefined || status.failure?.job === job || status.success?.job === job) return;
      const failure = { time, job, error };
      draft.put('backup_status', backupStatusKey(instance, target), { ...status, failure, last: 'failure' });
    },
  }),
};

export function forgetBackupStatus(draft: Draft, instance_uuid: string): void {
  for (const { name } of [...draft.values('backup_targets')]) {
    const key = backupStatusKey(instance_uuid, name);
    if (draft.get('backup_status', key) !== undefined) draft.delete('backup_status', key);
  }
}

/**
 * Returns the backup status of the instance on the target. Returns undefined instead of refusing if either
 * has been removed, so that the reporting job does not fail.
 */
function statusOf(draft: Draft, instance: string, target: string): Omit<BackupStatus, 'last'> | undefined {
  if (!draft.get('instances', instance) || !draft.get('backup_targets', target)) return undefined;
  const none = { instance, target, success: null, failure: null };
  return draft.get('backup_status', backupStatusKey(instance, target)) ?? none;
}
