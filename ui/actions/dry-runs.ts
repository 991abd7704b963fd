/** Asks the cluster what it would answer to opcodes, and keeps the answer current while a form is open. */
import { useEffect, useState } from 'preact/hooks';
import { max_dry_runs, runsWithoutJob } from '../../src/config/jobs/jobless-opcodes.ts';
import { infoOf } from '../../src/errors/error-info.ts';
import type { DryRunAnswer } from '../../src/ops/engine/dry-run-answer.ts';
import { realAfter } from '../../src/runtime/real-after.ts';
import { startTask } from '../../src/runtime/task.ts';
import { failureText } from '../../src/text/terms.ts';
import { ApiError, send } from '../api/client.ts';
import { jobHasEnded, onEvent } from '../api/events.ts';
import type { Action, Op } from './action.ts';
import { checksOf, type Forecast, forecastOf, no_answer } from './forecast.ts';

/** A user who is typing causes no requests. */
const typing_pause_ms = 300;
const event_pause_ms = 500;
const refresh_ms = 5_000;

async function load(ops: readonly Op[]): Promise<readonly DryRunAnswer[]> {
  const asked = ops.filter(runsWithoutJob).slice(0, max_dry_runs);
  const given = await send<DryRunAnswer[]>('POST', '/skein/v1/dry-runs', { ops: asked }).catch(
    (error: Error) => {
      // The job would be rejected in the same way. With several opcodes, the culprit is not known.
      const is_rejected =
        error instanceof ApiError && [400, 403].includes(error.status) && asked.length === 1;
      const refusal = { message: error.message, ...infoOf(error) };
      return is_rejected ? [{ ...no_answer, verdict: 'refused', refusal } satisfies DryRunAnswer] : [];
    },
  );
  return ops.map((op) => {
    const { refusal, ...answer } = given[asked.indexOf(op)] ?? no_answer;
    return { ...answer, refusal: refusal && { ...refusal, message: failureText(refusal.message) } };
  });
}

/** Returns one answer for each opcode, or undefined until they have been loaded. */
function useDryRuns(ops: readonly Op[]): readonly DryRunAnswer[] | undefined {
  const key = JSON.stringify(ops);
  const [loaded, setLoaded] = useState<{ key: string; answers: readonly DryRunAnswer[] }>();
  useEffect(() => {
    if (!ops.some(runsWithoutJob)) return undefined;
    async function run(signal: AbortSignal): Promise<number | null> {
      const answers = document.hidden ? null : await load(ops);
      if (answers && !signal.aborted) setLoaded({ key, answers });
      return answers?.every(({ verdict }) => verdict === 'accepted') ? null : refresh_ms;
    }
    const task = startTask({ after: realAfter }, null, { first_ms: typing_pause_ms, run });
    const stop = onEvent((event) => {
      if (jobHasEnded(event) || ['resync', 'node'].includes(event.kind)) task.wake(event_pause_ms);
    });
    return () => {
      stop();
      task.stop();
    };
  }, [key]);
  return loaded?.key === key ? loaded.answers : undefined;
}

/** Returns what the cluster expects of each action, with one request for all. A null is not asked about. */
export function useForecasts(actions: readonly (Action | null)[]): readonly Forecast[] {
  const checks = actions.map((action) => (action ? checksOf(action) : []));
  const ops = checks.flat(2);
  const answers = useDryRuns(ops);
  return checks.map((jobs, at) =>
    forecastOf(
      jobs.map((job) => job.map((op) => answers?.[ops.indexOf(op)] ?? no_answer)),
      actions[at]?.stops_guest,
    ),
  );
}

export const useForecast = (action: Action | null): Forecast => useForecasts([action])[0]!;
