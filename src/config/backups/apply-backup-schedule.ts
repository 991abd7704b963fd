/** Commands on the schedules of backups. */

import * as z from 'zod';
import { because } from '../../errors/error-info.ts';
import * as is from '../field-schemas.ts';
import { applyJobSubmit } from '../jobs/apply-job.ts';
import { checkLevel } from '../levels.ts';
import { backupLimitsOf } from '../projects/backup-limits.ts';
import { needProject } from '../projects/lookup.ts';
import { refuseReserved } from '../sites/site-target.ts';
import { command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import { type BackupSchedule, backupSchedule } from './backup-schedule.ts';

function scheduleOf(draft: Draft, name: string): BackupSchedule {
  return (
    draft.get('backup_schedules', name) ?? refuse('not-found', `there is no backup schedule ${shown(name)}`)
  );
}

const max_of_cluster = 64;
const max_of_all_projects = 256;

function checkScheduleLimits(draft: Draft, project: string | undefined): void {
  const all = [...draft.values('backup_schedules')];
  const own = all.filter((each) => each.project === project).length;
  if (project === undefined) {
    if (own >= max_of_cluster)
      refuse('full', `the limit of ${max_of_cluster} backup schedules is reached; remove some first`);
    return;
  }
  checkLevel('a backup schedule of a project', draft.cluster().feature_level);
  const { schedules } = backupLimitsOf(needProject(draft, project));
  if (own >= schedules)
    refuse(
      'full',
      `project ${project} has reached its limit of backup schedules (${schedules}); a cluster administrator can raise it`,
      because('project-refuses'),
    );
  if (all.filter((each) => each.project !== undefined).length >= max_of_all_projects)
    refuse('full', `all projects together can have at most ${max_of_all_projects} backup schedules`);
}

export const backup_schedule_commands = {
  /** Adds or replaces a schedule. */
  'backup-schedule-put': command({
    level: 3,
    fields: { schedule: backupSchedule },
    apply(draft, { schedule, time }): void {
      const earlier = draft.get('backup_schedules', schedule.name);
      if (earlier === undefined) checkScheduleLimits(draft, schedule.project);
      refuseReserved(draft, schedule.target);
      if (draft.get('backup_targets', schedule.target) === undefined)
        refuse('not-found', `there is no backup target ${shown(schedule.target)}`);
      const last_run = earlier?.last_run ?? null;
      draft.put('backup_schedules', schedule.name, { ...schedule, mtime: time, last_run });
    },
  }),
  'backup-schedule-remove': command({
    level: 3,
    fields: { name: is.name },
    apply(draft, { name }): void {
      draft.delete('backup_schedules', scheduleOf(draft, name).name);
    },
  }),
  /**
   * Sets the time at which a schedule is next due, unless its due time is no longer `if_due`. With `run`, it
   * also submits the job of a run. A single Raft log entry both submits the job and advances the due time, so
   * a run starts only once even if the leader changes.
   */
  'backup-schedule-due': command({
    level: 3,
    fields: { name: is.name, if_due: is.time, due: is.time, run: z.boolean() },
    apply(draft, command): void {
      const { name, if_due, due, run, time } = command;
      const schedule = scheduleOf(draft, name);
      if (schedule.due !== if_due || schedule.paused) return;
      let { last_run } = schedule;
      if (run) {
        const ops = [{ OP_ID: 'OP_BACKUP_SCHEDULE_RUN', schedule_name: name }];
        const owner = schedule.project !== undefined && {
          project: needProject(draft, schedule.project).uuid,
        };
        const [job] = applyJobSubmit(draft, {
          type: 'job-submit',
          time,
          request_id: `schedule-${draft.index}`,
          jobs: [
            { ops, priority: 0, depends: [], reason: [['skein', `backup schedule ${name}`, 0]], ...owner },
          ],
        });
        last_run = { job: job!, time };
      }
      draft.put('backup_schedules', name, { ...schedule, due, last_run });
    },
  }),
};
