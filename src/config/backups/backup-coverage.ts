/**
 * Computes which instances the backup schedules cover, how many backups they keep, and which backups are
 * overdue. A target is the directory or S3 bucket that holds the backups.
 */

import type { Instance } from '../model.ts';
import { isRehearsalCopy, isStandby } from '../sites/standby.ts';
import type { TableReader } from '../store/table-reader.ts';
import { isDatedAhead } from './backup-dates.ts';
import {
  type BackupSchedule,
  type Retention,
  retention_rules,
  type ScheduleSettings,
} from './backup-schedule.ts';
import { backupStatusOf } from './lost-targets.ts';

type State = Pick<TableReader, 'get' | 'list'>;

/** Whether the instance has data of its own, which a schedule for all instances would back up. */
export function needsBackups(state: State, instance: Instance): boolean {
  if (instance.disks.length === 0 || instance.forthcoming || instance.burnin) return false;
  return !isStandby(state, instance.uuid) && !isRehearsalCopy(instance);
}

export function covers(
  state: State,
  { tags, groups, project }: ScheduleSettings,
  instance: Instance,
): boolean {
  if (project !== undefined && instance.project !== project) return false;
  if (!needsBackups(state, instance)) return false;
  if (tags.length + groups.length === 0) return true;
  const group = state.get('nodes', instance.owner.node)?.group ?? '';
  return groups.includes(group) || tags.some((tag) => instance.tags.includes(tag));
}

export const keepsAll = (keep: Retention): boolean => retention_rules.every((rule) => keep[rule] === 0);

/**
 * Returns the combined retention of all schedules that back up the instance to the target, or null if all
 * backups are kept. These schedules share the instance's backups, so none may delete a backup that another
 * one keeps.
 */
export function retentionOf(state: State, instance: Instance, target: string): Retention | null {
  return mostKept(schedulesOf(state, target).filter((schedule) => covers(state, schedule, instance)));
}

export const configRetention = (state: State, target: string): Retention | null =>
  mostKept(clusterSchedulesOf(state, target));

export const schedulesOf = (state: State, target: string) =>
  state.list('backup_schedules').filter((schedule) => schedule.target === target);

/**
 * Returns the target's schedules that belong to no project. Only these schedules back up the cluster's
 * configuration.
 */
export const clusterSchedulesOf = (state: State, target: string): readonly BackupSchedule[] =>
  schedulesOf(state, target).filter(({ project }) => project === undefined);

function mostKept(schedules: readonly ScheduleSettings[]): Retention | null {
  const all = schedules.map(({ keep }) => keep);
  if (all.length === 0 || all.some(keepsAll)) return null;
  const most = (rule: keyof Retention): number => Math.max(...all.map((keep) => keep[rule]));
  return { last: most('last'), daily: most('daily'), weekly: most('weekly'), monthly: most('monthly') };
}

export interface OverdueBackup {
  readonly instance: Instance;
  readonly schedule: string;
  readonly target: string;
  /**
   * The time of the last successful backup, or null if the instance has never been backed up to this target.
   */
  readonly last_success: number | null;
  /** When the backup became overdue. Null if that is unknown because all recorded times are in the future. */
  readonly since: number | null;
}

/**
 * Returns how long a run may take before its backup is overdue: half of the period, but between 15 minutes
 * and 12 hours.
 */
export const graceOf = (period_s: number): number => Math.min(Math.max(period_s / 2, 900), 43_200);

/**
 * Returns the time at which a backup becomes overdue. Times in the future are ignored, because they would
 * hide missing backups until then.
 * @param times The time of the last success, and the times of the changes that restart the schedule's period.
 */
export function overdueAt(times: readonly number[], period_s: number, now_s: number): number {
  return Math.max(0, ...times.filter((time) => !isDatedAhead(time, now_s))) + period_s + graceOf(period_s);
}

/** The instances whose last successful backup is older than their schedule allows. Times are in seconds. */
export function overdueBackups(state: State, now_s: number): readonly OverdueBackup[] {
  return state.list('backup_schedules').flatMap((schedule) => {
    const { name, target, paused, period_s, mtime } = schedule;
    if (paused) return [];
    return state.list('instances').flatMap((instance): readonly OverdueBackup[] => {
      if (!covers(state, schedule, instance)) return [];
      const status = backupStatusOf(state, instance.uuid, target);
      const last_success = status?.success?.time ?? null;
      // If no backup was attempted yet, count from the instance's last change, because that change may have
      // added the tag that makes the schedule cover it.
      const covered_since = status === undefined ? instance.mtime : instance.ctime;
      const due = overdueAt([last_success ?? 0, mtime, covered_since], period_s, now_s);
      const since = due === overdueAt([], period_s, now_s) ? null : due;
      return now_s > due ? [{ instance, schedule: name, target, last_success, since }] : [];
    });
  });
}
