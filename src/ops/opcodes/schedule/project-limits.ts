/**
 * Enforces the limits that the cluster's administrator has set for the backup schedules of a project (a
 * tenant), and for its pruning of old backups. The functions are pure.
 */

import { isDeepStrictEqual } from 'node:util';
import type { StateView } from '../../../config/api.ts';
import { clusterSchedulesOf, covers } from '../../../config/backups/backup-coverage.ts';
import type { ScheduleSettings } from '../../../config/backups/backup-schedule.ts';
import type { Instance, Project } from '../../../config/model.ts';
import { backupLimitsOf } from '../../../config/projects/backup-limits.ts';
import { because } from '../../../errors/error-info.ts';
import { counted } from '../../../text/quantities.ts';
import { shorten, wrongInput } from '../../params.ts';
import { exceedsRunsPerDay } from './calendar.ts';

export type KeepRule = Pick<ScheduleSettings, 'keep' | 'timezone'>;

/**
 * Checks a schedule against its project's limits. A paused schedule does nothing, so a lowered limit never
 * prevents pausing it.
 * @throws OpError if the schedule exceeds a limit.
 */
export function checkProjectSchedule(state: StateView, schedule: ScheduleSettings): void {
  const { project: name, target, cron, keep, paused } = schedule;
  if (name === undefined) return;
  const project = state.get('projects', name);
  if (project === undefined)
    throw wrongInput(`there is no project ${shorten(name)}`, because('project-refuses'));
  const earlier = state.get('backup_schedules', schedule.name);
  // The retention of a paused schedule still applies, so a change to its target or retention is checked.
  if (paused && earlier?.target === target && isDeepStrictEqual(earlier.keep, keep)) return;
  if (!project.backup_targets.includes(target))
    throw wrongInput(
      `project ${name} may not use the backup target ${target}; see skein project info ${name}`,
      because('project-refuses'),
    );
  const { runs_per_day, max_keep } = backupLimitsOf(project);
  if (exceedsRunsPerDay(cron, runs_per_day))
    throw wrongInput(
      `the time "${cron}" is too frequent: project ${name} allows ${counted(runs_per_day, 'run')} a day`,
      because('project-refuses'),
    );
  const kept = keep.last + keep.daily + keep.weekly + keep.monthly;
  if (kept === 0 || kept > max_keep)
    throw wrongInput(
      `the schedule would keep ${kept || 'all'} backups of each instance, but project ${name} allows at most ${max_keep}; choose a retention whose counts add up to no more than that`,
      because('project-refuses'),
    );
}

/**
 * Returns the retention rules that protect backups from a project's jobs. Such a job never prunes a backup
 * that one of these rules keeps.
 * @param instance Undefined if the instance was removed. Any schedule of the target may then have covered it.
 */
export function protectingRules(
  state: StateView,
  project: Project,
  target: string,
  instance: Instance | undefined,
): readonly KeepRule[] {
  return [
    { keep: { last: backupLimitsOf(project).min_keep, daily: 0, weekly: 0, monthly: 0 }, timezone: 'UTC' },
    ...clusterSchedulesOf(state, target).filter(
      (each) => instance === undefined || covers(state, each, instance),
    ),
  ];
}
