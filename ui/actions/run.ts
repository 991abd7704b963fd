/**
 * Sends the requests of an action, submits its jobs and waits for them. The run continues when its dialog is
 * closed.
 */
import { signal } from '@preact/signals';
import { infoOf, withInfo } from '../../src/errors/error-info.ts';
import { call } from '../api/calls.ts';
import { ApiError, send } from '../api/client.ts';
import { resync } from '../api/events.ts';
import type { JobWarning } from '../api/job-warnings.ts';
import { submitJobs, waitForJobs } from '../api/jobs.ts';
import type { Action } from './action.ts';
import type { Refusal } from './refusal.ts';
import { refusalOf } from './refusal-text.ts';

export type Run = ReturnType<typeof createRun>;

/**
 * Rethrows the error. If the request got no answer, it adds a warning that the change may still have been
 * made.
 */
function warnIfUnanswered(error: Error): never {
  if (!(error instanceof ApiError) || ![0, 504].includes(error.status)) throw error;
  const text = `${error.message} (Check whether the change was made before you try again.)`;
  throw withInfo(new Error(text), infoOf(error));
}

export function createRun() {
  const ids = signal<readonly number[]>([]);
  const finished = signal(0);
  const failed = signal<readonly number[]>([]);
  const warnings = signal<readonly JobWarning[]>([]);
  /** The answer to the last request. */
  const answer = signal<unknown>(undefined);
  const busy = signal(false);
  const error = signal<Refusal | null>(null);

  function reset(): void {
    ids.value = [];
    finished.value = 0;
    failed.value = [];
    warnings.value = [];
    error.value = null;
  }

  async function submit({ requests = [], call: wanted, jobs }: Action): Promise<void> {
    if (wanted) answer.value = await call(wanted.method, wanted.params).catch(warnIfUnanswered);
    for (const request of requests) {
      answer.value = await send(request.method, request.url, request.body).catch(warnIfUnanswered);
      if (request.starts_job) ids.value = [answer.value as number];
    }
    await submitJobs(jobs, (accepted) => (ids.value = accepted));
  }

  async function start(action: Action): Promise<'success' | 'error'> {
    reset();
    busy.value = true;
    const report = (reason: Error) => (error.value = refusalOf(reason));
    // If one job is refused, those that were accepted before it still run.
    await submit(action).catch(report);
    await waitForJobs(ids.value, (id, status, found) => {
      warnings.value = [...warnings.value, ...found];
      finished.value += 1;
      if (status !== 'success') failed.value = [...failed.value, id];
    }).catch(report);
    busy.value = false;
    resync();
    return error.value === null && failed.value.length === 0 ? 'success' : 'error';
  }

  return { ids, finished, failed, warnings, answer, busy, error, reset, start };
}
