/**
 * The limits within which a project (a tenant) may schedule and prune its backups. The functions have no side
 * effects.
 */

export const default_backup_limits = {
  /** How many backup schedules the project may have. */
  schedules: 4,
  /** How often one schedule may run in a day. */
  runs_per_day: 24,
  /**
   * The project's schedules and its pruning always keep at least this many of an instance's newest backups in
   * each backup target.
   */
  min_keep: 1,
  /** The largest sum of one schedule's retention counts. */
  max_keep: 100,
};

export type BackupLimits = Readonly<typeof default_backup_limits>;

export const backup_limit_names = Object.keys(default_backup_limits) as readonly (keyof BackupLimits)[];

export const backupLimitsOf = (project: { readonly backup_limits?: BackupLimits | null }): BackupLimits =>
  project.backup_limits ?? default_backup_limits;

export const changedBackupLimits = (before: BackupLimits, after: BackupLimits): Partial<BackupLimits> =>
  Object.fromEntries(
    backup_limit_names.filter((key) => before[key] !== after[key]).map((key) => [key, after[key]]),
  );

export const backupLimitsText = ({ schedules, runs_per_day, min_keep, max_keep }: BackupLimits): string =>
  `at most ${schedules}; each runs at most ${runs_per_day === 1 ? 'once' : `${runs_per_day} times`} a day, and keeps ${min_keep} to ${max_keep} backups`;
