/** Declares the tables of the replicated state that hold backup targets, schedules and results. */

import { table } from '../store/declare-table.ts';
import type { BackupSchedule } from './backup-schedule.ts';
import type { BackupStatus, BackupTarget } from './backups.ts';

export const backup_tables = {
  backup_targets: table<BackupTarget>({ level: 3, what: 'backup targets', limit: 64, order: 16 }),
  backup_status: table<BackupStatus>({ level: 3, disposable: true }),
  /**
   * The table has no `limit`, because `backup-schedule-put` limits the schedules of the cluster and those of
   * projects separately.
   */
  backup_schedules: table<BackupSchedule>({ level: 3, what: 'backup schedules', order: 15 }),
};
