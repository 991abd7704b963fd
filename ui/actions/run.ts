/** Submits the jobs of an action and waits for them. The run continues when its dialog is closed. */
import { signal } from '@preact/signals';
import { resync } from '../api/events.ts';
import { submitJobs, waitForJobs } from '../api/jobs.ts';
import type { Action } from './action.ts';

export type Run = ReturnType<typeof createRun>;

export function createRun() {
  const ids = signal<readonly number[]>([]);
  const finished = signal(0);
  const failed = signal<readonly number[]>([]);
  const busy = signal(false);
  const error = signal<string | null>(null);

  function reset(): void {
    ids.value = [];
    finished.value = 0;
    failed.value = [];
    error.value = null;
  }

  async function start(jobs: Action['jobs']): Promise<'success' | 'error'> {
    reset();
    busy.value = true;
    const report = (reason: Error) => (error.value = reason.message);
    // If one job is refused, those that were accepted before it still run.
    await submitJobs(jobs, (accepted) => (ids.value = accepted)).catch(report);
    await waitForJobs(ids.value, (id, status) => {
      finished.value += 1;
      if (status !== 'success') failed.value = [...failed.value, id];
    }).catch(report);
    busy.value = false;
    resync();
    return error.value === null && failed.value.length === 0 ? 'success' : 'error';
  }

  return { ids, finished, failed, busy, error, reset, start };
}
