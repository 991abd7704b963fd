/** Submits jobs and waits for them, through whichever node answers. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { OpInput } from '../../src/config/model.ts';
import { type ErrorInfo, hasReason, withInfo } from '../../src/errors/error-info.ts';
import { opErrorInfo } from '../../src/errors/received.ts';
import type { Context, Session } from './session.ts';

/** The job has ended with a failure. After any other kind of error, the job may still be running. */
export class JobFailed extends Error {
  /** The class of the error, such as `insufficient_resources`. */
  readonly code: string;
  /** The index of the opcode that failed. Those before it have taken effect. */
  readonly op: number;
  constructor(message: string, code: string, op: number, info?: ErrorInfo) {
    super(message);
    withInfo(this, info);
    this.code = code;
    this.op = op;
  }
}

export interface Outcome {
  readonly warnings: readonly string[];
  readonly failure: JobFailed | null;
}

interface Job {
  readonly status: string;
  readonly opstatus: readonly string[];
  readonly opresult: readonly unknown[];
  /** Releases up to 0.2.0 lack it. */
  readonly operror?: readonly unknown[];
  readonly oplog: readonly (readonly [serial: number, time: unknown, type: string, message: unknown])[][];
}

/** A dry run waits for the same locks as the change, and a backup can hold them for hours. */
const dry_run_timeout_ms = 30_000;
const failover_pause_ms = 3_000;

function outcomeOf(id: number, { status, opstatus, opresult, operror, oplog }: Job): Outcome {
  const warnings = oplog.flat().flatMap(([, , type, text]) => (type === 'warning' ? [String(text)] : []));
  if (status === 'success') return { warnings, failure: null };
  const op = opstatus.findIndex((each) => each !== 'success');
  const details = status === 'error' ? [opresult[op]].flat(2).slice(1) : [];
  const [message = `the job has ended with the status ${status}`, code = status] = details;
  const info = opErrorInfo({ result: opresult[op], error: operror?.[op] });
  return { warnings, failure: new JobFailed(`${message} (job ${id})`, String(code), op, info) };
}

/** Resolves with null if the job has not ended in time. */
async function awaitJob(session: Session, id: number, timeout_ms: number): Promise<Outcome | null> {
  const deadline_ms = performance.now() + timeout_ms;
  const body = {
    fields: ['end_ts'],
    previous_job_info: [null],
    previous_log_serial: Number.MAX_SAFE_INTEGER,
  };
  do {
    const { job_info } = await session.request<{ job_info: unknown[] }>('GET', `/2/jobs/${id}/wait`, body);
    if (job_info[0] !== null) return outcomeOf(id, await session.request('GET', `/2/jobs/${id}`));
  } while (performance.now() < deadline_ms);
  return null;
}

/** @throws JobFailed, RemoteError if the job is refused, or Error if its outcome is unknown */
export async function runJob({ session, warn }: Context, ops: readonly OpInput[]): Promise<void> {
  if (ops.length === 0) return;
  const id = await session.request<number>('POST', '/skein/v1/jobs?reason=terraform+apply', { ops });
  const unfinished = (why: string): never => {
    throw new Error(`${why}; the job may still be running: see skein job info ${id}`);
  };
  const outcome = await awaitJob(session, id, session.job_timeout_ms).catch((error: Error) =>
    unfinished(error.message),
  );
  const { warnings, failure } = outcome ?? unfinished('job_timeout_s has passed');
  for (const warning of warnings) warn(warning);
  if (failure) throw failure;
}

/**
 * The cluster checks the rights and the syntax of all opcodes before it accepts the job.
 * @throws RemoteError
 */
function submitDryRun(session: Session, ops: readonly OpInput[]): Promise<number> {
  const body = { ops: ops.map((op) => ({ ...op, dry_run: true })) };
  return session.request('POST', '/skein/v1/jobs?reason=terraform+plan', body);
}

export async function awaitDryRun({ session, warn }: Context, id: number): Promise<Outcome> {
  const outcome = await awaitJob(session, id, dry_run_timeout_ms);
  if (outcome) return outcome;
  await session.request('DELETE', `/2/jobs/${id}`);
  warn(`the change was not checked, because its dry run (job ${id}) had to wait too long`);
  return { warnings: [], failure: null };
}

/** Each opcode is checked against the present cluster, without the effects of those before it. */
export async function dryRun(context: Context, ops: readonly OpInput[]): Promise<Outcome> {
  if (ops.length === 0) return { warnings: [], failure: null };
  return despiteLostNode(async () => {
    const outcome = await awaitDryRun(context, await submitDryRun(context.session, ops));
    if (hasLostNode(outcome.failure)) throw outcome.failure;
    return outcome;
  });
}

const hasLostNode = (error: unknown): boolean => hasReason(error, 'node-lost');

/**
 * Runs `action`, and retries it if its job failed because a node was lost. A job survives the loss of the
 * leader, but fails if the host on which it works dies. Another host can then do the work.
 */
export async function despiteLostNode<T>(action: () => Promise<T>, retries = 2): Promise<T> {
  try {
    return await action();
  } catch (error) {
    if (!hasLostNode(error) || retries === 0) throw error;
    await sleep(failover_pause_ms);
    return despiteLostNode(action, retries - 1);
  }
}
