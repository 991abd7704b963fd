/**
 * The commands that enable backups of the cluster's configuration to a backup target (a directory or an S3
 * bucket), and record the result of the latest one.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { refuseReserved } from '../sites/site-target.ts';
import { command } from '../store/declare-command.ts';
import { refuse, shown } from '../store/refused.ts';

export const notEncrypted = (target: string): string =>
  `backup target ${target} is not encrypted, and the configuration contains secrets; run skein backup target modify ${target} --encryption-key-file FILE`;

export const config_backup_commands = {
  'config-backup-set': command({
    level: 4,
    fields: { name: is.name, enabled: z.boolean() },
    apply(draft, { name, enabled, time }): void {
      const { config_backup = { since: time, failure: null }, ...target } =
        draft.get('backup_targets', name) ?? refuse('not-found', `there is no backup target ${shown(name)}`);
      if (enabled) refuseReserved(draft, name);
      if (enabled && target.encryption_key === undefined) refuse('invalid', notEncrypted(name));
      draft.put('backup_targets', name, enabled ? { ...target, config_backup } : target);
    },
  }),
  /** An `error` of null records a success. */
  'config-backup-ended': command({
    level: 4,
    fields: { name: is.name, job: is.jobId, error: z.nullable(is.text) },
    apply(draft, { name, job, error, time }): void {
      const target = draft.get('backup_targets', name);
      if (target?.config_backup === undefined) return;
      const config_backup =
        error === null
          ? { since: time, failure: null }
          : { ...target.config_backup, failure: { time, job, error } };
      draft.put('backup_targets', name, { ...target, config_backup });
    },
  }),
};

export const config_folder_prefix = '_config-';

/**
 * Whether a folder on a target holds backups of a cluster's configuration. Its name is also a valid instance
 * name, but it must not be treated as the folder of an instance.
 */
export const isConfigFolder = (name: string): boolean =>
  name.startsWith(config_folder_prefix) && /^[\da-f-]{36}$/.test(name.slice(config_folder_prefix.length));
