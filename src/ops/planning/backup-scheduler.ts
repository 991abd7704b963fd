/** The leader's clock for the schedules of backups. Without schedules it sets no timer. */

import type { BackupSchedule } from '../../config/backups/backup-schedule.ts';
import { isFinal } from '../../config/jobs/job-status.ts';
import { jobKey } from '../../config/keys.ts';
import { startTask } from '../../runtime/task.ts';
import { nextRun } from '../opcodes/schedule/calendar.ts';
import type { OpsPorts } from '../types.ts';

export type SchedulerDeps = Pick<OpsPorts, 'state' | 'propose' | 'wall_s' | 'after' | 'log' | 'tasks'>;

export interface BackupScheduler {
  /** A schedule has changed. */
  wake(): void;
  stop(): void;
}

/** The wall clock may jump, and a run that was late waits for its predecessor. */
const longest_sleep_s = 30;

/**
 * Runs that were missed, while no host led or an earlier run lasted, are made up for by one run.
 * @returns the next due time, and whether to start a run now; null: nothing changes
 */
export function decideRun(
  schedule: BackupSchedule,
  now_s: number,
  is_running: boolean,
): { readonly due: number; readonly run: boolean } | null {
  if (schedule.paused) return null;
  const due = nextRun(schedule, now_s);
  if (schedule.due <= now_s) return is_running ? null : { due, run: true };
  // A former leader's clock was far ahead. A small difference must not repeat the run that it has started.
  return schedule.due > nextRun(schedule, due) ? { due, run: false } : null;
}

export function createBackupScheduler(deps: SchedulerDeps): BackupScheduler {
  const { state } = deps;

  async function look(signal: AbortSignal): Promise<void> {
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
    const left_s = Math.min(longest_sleep_s, ...active.map(({ due }) => due - deps.wall_s()));
    return left_s > 0 ? left_s * 1000 + 10 : 5_000;
  }

  const task = startTask(deps, 'backup-schedules', {
    every_ms: pauseMs,
    on_failure: ['warn', 'cannot start a scheduled backup'],
    no_problem: 'A schedule that is late is reported as work-stalled.',
    run: look,
  });
  return { wake: task.reschedule, stop: task.stop };
}
