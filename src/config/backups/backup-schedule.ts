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
  /** It then covers only the instances of this project, and its jobs have only the rights of a member. */
  project: z.exactOptional(is.name),
  /** Five fields, as in a crontab. */
  cron: is.name,
  timezone: is.name,
  /**
   * It covers instances that have one of the tags or are in one of the groups (by uuid); all if both lists
   * are empty.
   */
  tags: z.array(is.tag).max(64).readonly(),
  groups: z.array(is.id).max(64).readonly(),
  keep: z.strictObject({ last: is.count, daily: is.count, weekly: is.count, monthly: is.count }),
  /** How many of its backups run at a time. */
  parallel: is.ordinal,
  paused: z.boolean(),
  /** When it runs next. The leader computes such times, so that replicas need no calendar. */
  due: is.time,
  /** The longest time between two runs. */
  period_s: is.ordinal,
});

export type ScheduleSettings = Readonly<z.infer<typeof backupSchedule>>;

export interface BackupSchedule extends ScheduleSettings {
  /** When it was added or last changed. */
  readonly mtime: number;
  /** The last run that its time has started. */
  readonly last_run: { readonly job: number; readonly time: number } | null;
}
