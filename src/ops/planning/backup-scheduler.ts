/**
 * Starts the runs of backup schedules when they are due. It runs on the leader, and sets no timer if there
 * are no active schedules.
 */

import type { BackupSchedule } from '../../config/backups/backup-schedule.ts';
import { isFinal } from '../../config/jobs/job-status.ts';
import { jobKey } from '../../config/keys.ts';
import { startTask } from '../../runtime/task.ts';
import { nextRun } from '../opcodes/schedule/calendar.ts';
import type { OpsPorts } from '../types.ts';

export type SchedulerDeps = Pick<OpsPorts, 'state' | 'propose' | 'wall_s' | 'after' | 'log' | 'tasks'>;

export interface BackupScheduler {
  /** Call this when a schedule has changed. */
  wake(): void;
  stop(): void;
}

/**
 * The scheduler checks at least this often, because the wall clock may jump, and an overdue run may be
 * waiting for the previous run to end.
 */
const max_sleep_s = 30;

/**
 * Decides whether a schedule is due. Runs that were missed, because there was no leader or an earlier run was
 * still active, are replaced by a single run.
 * @returns The next due time and whether to start a run now, or null if nothing changes.
 */
export function decideRun(
  schedule: BackupSchedule,
  now_s: number,
  is_running: boolean,
): { readonly due: number; readonly run: boolean } | null {
  if (schedule.paused) return null;
  const due = nextRun(schedule, now_s);
  if (schedule.due <= now_s) return is_running ? null : { due, run: true };
  // Reset the due time if a former leader's clock was far ahead. A small difference is ignored, because a
  // reset would repeat the run which that leader has already started.
  return schedule.due > nextRun(schedule, due) ? { due, run: false } : null;
}

export function createBackupScheduler(deps: SchedulerDeps): BackupScheduler {
  const { state } = deps;

  async function startDueRuns(signal: AbortSignal): Promise<void> {
    for (const schedule of state.list('backup_schedules')) {
      const { name, due: if_due, last_run } = schedule;
      const last = last_run && state.get('jobs', jobKey(last_run.job));
      const time = deps.wall_s();
      const decision = decideRun(schedule, time, last ? !isFinal(last.status) : false);
      if (decision === null || signal.aborted) continue;
      await deps
        .propose({ type: 'backup-schedule-due', time, name, if_due, ...decision })
        .catch((error: Error) => task.fail(error, { schedule: name }));
    }
  }

  function pauseMs(): number | null {
    const active = state.list('backup_schedules').filter(({ paused }) => !paused);
    if (active.length === 0) return null;
    const left_s = Math.min(max_sleep_s, ...active.map(({ due }) => due - deps.wall_s()));
    return left_s > 0 ? left_s * 1000 + 10 : 5_000;
  }

  const task = startTask(deps, 'backup-schedules', {
    every_ms: pauseMs,
    on_failure: ['warn', 'cannot start a scheduled backup'],
    no_problem: 'A schedule that is late is reported as work-stalled.',
    run: startDueRuns,
  });
  return { wake: task.reschedule, stop: task.stop };
}
