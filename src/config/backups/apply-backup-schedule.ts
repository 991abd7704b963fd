/** Commands on the schedules of backups. */

import type { Command } from '../commands.ts';
import { applyJobSubmit } from '../jobs/apply-job.ts';
import { limits } from '../limits.ts';
import type { Draft } from '../store/draft.ts';
import { refuse, shown } from '../store/refused.ts';
import type { BackupSchedule } from './backup-schedule.ts';

type Of<T extends Command['type']> = Extract<Command, { type: T }>;

function scheduleOf(draft: Draft, name: string): BackupSchedule {
  return (
    draft.get('backup_schedules', name) ?? refuse('not-found', `there is no backup schedule ${shown(name)}`)
  );
}

/** Adds or replaces a schedule. Value: null. */
export function applyBackupSchedulePut(draft: Draft, { schedule, time }: Of<'backup-schedule-put'>): null {
  const earlier = draft.get('backup_schedules', schedule.name);
  if (earlier === undefined && draft.count('backup_schedules') >= limits.backup_schedules)
    refuse('full', `the limit of ${limits.backup_schedules} backup schedules is reached; remove some first`);
  if (draft.get('backup_targets', schedule.target) === undefined)
    refuse('not-found', `there is no backup target ${shown(schedule.target)}`);
  const last_run = earlier?.last_run ?? null;
  draft.put('backup_schedules', schedule.name, { ...schedule, mtime: time, last_run });
  return null;
}

/** Value: null. */
export function applyBackupScheduleRemove(draft: Draft, { name }: Of<'backup-schedule-remove'>): null {
  draft.delete('backup_schedules', scheduleOf(draft, name).name);
  return null;
}

/** One entry both submits the job and moves the due time on, so a run starts once, whichever host leads. Value: null. */
export function applyBackupScheduleDue(draft: Draft, command: Of<'backup-schedule-due'>): null {
  const { name, if_due, due, run, time } = command;
  const schedule = scheduleOf(draft, name);
  if (schedule.due !== if_due || schedule.paused) return null;
  let { last_run } = schedule;
  if (run) {
    const ops = [{ OP_ID: 'OP_BACKUP_SCHEDULE_RUN', schedule_name: name }];
    const [job] = applyJobSubmit(draft, {
      type: 'job-submit',
      time,
      request_id: `schedule-${draft.index}`,
      jobs: [{ ops, priority: 0, depends: [], reason: [['skein', `backup schedule ${name}`, 0]] }],
    });
    last_run = { job: job!, time };
  }
  draft.put('backup_schedules', name, { ...schedule, due, last_run });
  return null;
}
