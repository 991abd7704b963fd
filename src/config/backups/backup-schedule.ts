/** A schedule of backups, as it is stored. */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { checkTargetName } from './backups.ts';

export const retention_rules = ['last', 'daily', 'weekly', 'monthly'] as const;
/** How many backups each rule keeps. If all are 0, every backup is kept. */
export type Retention = Readonly<Record<(typeof retention_rules)[number], number>>;

export const backupSchedule = z.strictObject({
  name: z.string().refine((name) => checkTargetName(name) === null),
  target: is.name,
  /**
   * If this is set, the schedule covers only the instances of this project, and its jobs have only the rights
   * of a project member.
   */
  project: z.exactOptional(is.name),
  /** Five fields, as in a crontab. */
  cron: is.name,
  timezone: is.name,
  /**
   * The schedule covers the instances that have one of the tags or are in one of the node groups (by UUID).
   * If both lists are empty, it covers all instances.
   */
  tags: z.array(is.tag).max(64).readonly(),
  groups: z.array(is.id).max(64).readonly(),
  keep: z.strictObject({ last: is.count, daily: is.count, weekly: is.count, monthly: is.count }),
  /** How many backups of this schedule may run at the same time. */
  parallel: is.ordinal,
  paused: z.boolean(),
  /**
   * When the schedule runs next. The leader computes this time, so that applying a command needs no calendar
   * calculations.
   */
  due: is.time,
  /** The longest time between two runs. */
  period_s: is.ordinal,
});

export type ScheduleSettings = Readonly<z.infer<typeof backupSchedule>>;

export interface BackupSchedule extends ScheduleSettings {
  /** When the schedule was added or last changed. */
  readonly mtime: number;
  /** The last run that was started because the schedule was due, or null if there was none. */
  readonly last_run: { readonly job: number; readonly time: number } | null;
}
