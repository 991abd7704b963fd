/** Submits jobs and follows them, also across a change of leader. */
import { useEffect, useState } from 'preact/hooks';
import { type ErrorInfo, infoOf, withInfo } from '../../src/errors/error-info.ts';
import { failureText } from '../../src/text/terms.ts';
import type { Op } from '../actions/action.ts';
import { call } from './calls.ts';
import { ApiError, get, query, send, sleep } from './client.ts';
import { onEvent } from './events.ts';
import { type JobWarning, type LogLine, lineText, warningsOf } from './job-warnings.ts';
import { readStream } from './stream.ts';

export interface Job {
  readonly id: number;
  readonly status: string;
  /** The UUID of the project whose member submitted the job. */
  readonly project?: string;
  /** Why a rolling reboot is paused. */
  readonly hold?: string;
  readonly reason: readonly (readonly [source: string, text: string, time_ns: number])[];
  readonly received_timestamp: number;
  readonly start_timestamp: number | null;
  readonly end_timestamp: number | null;
  readonly ops: readonly {
    readonly input: Op;
    readonly status: string;
    readonly result: unknown;
    readonly log: readonly LogLine[];
  }[];
}

export interface JobProgress {
  readonly text: string;
  readonly done: number | null;
  readonly total: number | null;
  readonly eta_s: number | null;
}

const retry_ms = 1_000;
const submit_limit_ms = 60_000;

export const isFinished = (status: string): boolean => ['success', 'error', 'canceled'].includes(status);

/** The message of the first opcode that failed. Its result has Ganeti's form, `[class, [message, code]]`. */
export function jobError({ ops }: Job): string | null {
  const failed = ops.find(({ status }) => status === 'error');
  if (!failed) return null;
  const message: unknown = (failed.result as [string, unknown[]] | null)?.[1]?.[0];
  return typeof message === 'string' ? failureText(message) : JSON.stringify(failed.result);
}

export const jobLog = ({ ops }: Job): readonly { readonly time: number; readonly text: string }[] =>
  ops.flatMap(({ log }) =>
    log.map((line) => ({
      time: line[1][0],
      text: `${line[2] === 'warning' ? 'WARNING: ' : ''}${lineText(line)}`,
    })),
  );

export const jobWarnings = ({ id, ops }: Job): readonly JobWarning[] =>
  warningsOf(
    id,
    ops.flatMap(({ log }) => log),
  );

/** `POST /skein/v1/jobs` does not accept these opcodes, so they go to the method `submit`. */
const called_opcodes = ['OP_BACKUP_CONFIG', 'OP_INSTANCE_AWAIT_SYNC'];

/** That method wants the dependencies in the job, and not in its opcodes. */
const calledJob = (ops: readonly Op[]) => ({
  ops: ops.map(({ depends: _depends, ...op }) => op),
  depends: ops.flatMap(({ depends }) =>
    Array.isArray(depends) ? depends.map(([job, states]) => ({ job, states })) : [],
  ),
});

/** Retries while there is no leader. The idempotency key makes sure that the job is created only once. */
async function submitJob(ops: readonly Op[]): Promise<number> {
  const request_id = crypto.randomUUID();
  const deadline = Date.now() + submit_limit_ms;
  for (;;) {
    try {
      if (called_opcodes.includes(ops[0]?.OP_ID ?? ''))
        return (await call('submit', { request_id, jobs: [calledJob(ops)] })).jobs[0]!;
      return await send<number>('POST', '/skein/v1/jobs', { ops }, { 'idempotency-key': request_id });
    } catch (error) {
      if (!(error instanceof ApiError) || !error.temporary) throw error;
      if (Date.now() > deadline)
        throw withInfo(
          new Error(`${error.message} (Check the list of jobs before you try again.)`),
          infoOf(error),
        );
      await sleep(retry_ms);
    }
  }
}

/** Replaces the numbers in `depends` that count back, because each job has a request of its own. */
function withJobIds({ depends, ...op }: Op, earlier: readonly number[]): Op {
  if (!Array.isArray(depends)) return op;
  return { ...op, depends: depends.map(([job, states]) => [job < 0 ? earlier.at(job) : job, states]) };
}

/** Submits the jobs in order, and stops at the first one that is refused. */
export async function submitJobs(
  jobs: readonly (readonly Op[])[],
  onAccepted?: (ids: readonly number[]) => void,
): Promise<readonly number[]> {
  const ids: number[] = [];
  for (const ops of jobs) {
    ids.push(await submitJob(ops.map((op) => withJobIds(op, ids))));
    onAccepted?.([...ids]);
  }
  return ids;
}

function statusesOf(ids: readonly number[]) {
  type Row = { id: number; status: string; oplog: LogLine[][] };
  if (ids.length === 1) return get<Row>(`/2/jobs/${ids[0]}`).then((row) => [row]);
  return query<Row>('job', ['id', 'status', 'oplog'], ['>=', 'id', Math.min(...ids)]);
}

/** Resolves when all the jobs have finished. It polls, and a job's event makes it poll at once. */
export async function waitForJobs(
  ids: readonly number[],
  onFinished: (id: number, status: string, warnings: readonly JobWarning[]) => void,
): Promise<void> {
  const open = new Set(ids);
  let changed = Promise.withResolvers<void>();
  const stop = onEvent(({ kind, name }) => kind === 'job' && open.has(Number(name)) && changed.resolve());
  try {
    while (open.size > 0) {
      changed = Promise.withResolvers();
      const rows = await statusesOf([...open]).catch((error: ApiError) => {
        if (error.temporary) return [];
        throw error;
      });
      for (const { id, status, oplog } of rows)
        if (isFinished(status) && open.delete(id)) onFinished(id, status, warningsOf(id, oplog.flat()));
      if (open.size > 0) await Promise.race([changed.promise, sleep(retry_ms)]);
    }
  } finally {
    stop();
  }
}

interface LiveJob {
  readonly job?: Job;
  readonly progress?: JobProgress | null;
  readonly error?: Error | null;
}

/** A hook that returns the job and keeps it up to date until it finishes. */
export function useJob(id: number): LiveJob {
  const [state, setState] = useState<LiveJob>({});
  useEffect(() => {
    const left = new AbortController();
    let finished = false;
    const onData = (event: { type: 'job'; job: Job } | ({ type: 'progress' } & JobProgress)) => {
      if (event.type === 'progress') return setState((old) => ({ ...old, progress: event }));
      finished = isFinished(event.job.status);
      setState((old) => ({ job: event.job, progress: finished ? null : (old.progress ?? null) }));
    };
    async function follow(): Promise<void> {
      while (!finished && !left.signal.aborted) {
        const error = await readStream(`/skein/v1/jobs/${id}/events`, left.signal, { onData }).catch(
          (e) => e,
        );
        if (error instanceof ApiError && !left.signal.aborted) setState((old) => ({ ...old, error }));
        if (error instanceof ApiError && !error.temporary) return;
        await sleep(retry_ms);
      }
    }
    setState({});
    void follow();
    return () => left.abort();
  }, [id]);
  return state;
}

/** The error of a job that failed its first checks and so changed nothing. Otherwise null. */
export async function jobRefusal(id: number): Promise<Error | null> {
  type Row = { opresult: unknown[]; operror: (ErrorInfo | null)[]; summary: string[] };
  const [job] = await query<Row>('job', ['opresult', 'operror', 'summary'], ['=', 'id', id]).catch(() => []);
  const first = job?.opresult[0];
  // These jobs count as refused after any error, because the nodes test a backup target's settings before
  // they are stored.
  const only_tried = /^BACKUP_TARGET_(ADD|SET_PARAMS)/.test(job?.summary[0] ?? '');
  return Array.isArray(first) && (first[0] === 'OpPrereqError' || only_tried)
    ? withInfo(new Error(failureText(String(first[1]?.[0]))), job?.operror[0] ?? undefined)
    : null;
}
