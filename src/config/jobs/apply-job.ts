/**
 * Commands on jobs as a whole: accepted once, started once, ended once.
 */
import type { Command } from '../commands.ts';
import { jobKey, meta_key, stepPrefix } from '../keys.ts';
import { checkLevel } from '../levels.ts';
import { limits } from '../limits.ts';
import type { Job, JobOp, OpStatus } from '../model.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import { isActive, isFinal, isPending, statusOfOps } from './job-status.ts';
import { unpackLocks } from './packed-locks.ts';
import { shownJob } from './secrets.ts';

type Of<T extends Command['type']> = Extract<Command, { type: T }>;

/** Value: the new ids, in order; for a request id that was accepted before, the ids of then, and nothing changes. */
export function applyJobSubmit(draft: Draft, command: Of<'job-submit'>): readonly number[] {
  draft.cluster();
  const known = draft.get('requests', command.request_id);
  if (known !== undefined) return known.jobs;

  refuseFullQueue(draft, command.jobs.length);
  const meta = draft.meta();
  const first = meta.next_job;
  const ids = command.jobs.map((_, at) => first + at);
  command.jobs.forEach((wanted, at) => {
    const id = first + at;
    draft.put('jobs', jobKey(id), {
      id,
      request_id: command.request_id,
      ops: wanted.ops.map((input) => newOp(input, wanted.priority)),
      status: 'queued',
      depends: wanted.depends.map((one) => ({
        job: dependency(draft, one.job, at, first),
        states: one.states,
      })),
      locks: [],
      cancel_requested: false,
      received_timestamp: command.time,
      start_timestamp: null,
      end_timestamp: null,
      reason: wanted.reason,
    });
  });
  draft.put('meta', meta_key, { ...meta, next_job: first + command.jobs.length });
  forgetOldestRequests(draft);
  draft.put('requests', command.request_id, {
    request_id: command.request_id,
    jobs: ids,
    index: draft.index,
  });
  return ids;
}

function refuseFullQueue(draft: Draft, more: number): void {
  // Mostly there is room even if none of them had ended: then nobody need look at each.
  if (draft.count('jobs') + more <= limits.pending_jobs) return;
  const pending = draft.find('jobs', 'open').length;
  if (pending + more <= limits.pending_jobs) return;
  refuse(
    'full',
    `the job queue is full: it has ${pending} unfinished jobs, and the limit is ${limits.pending_jobs}`,
  );
}

function newOp(input: JobOp['input'], priority: number): JobOp {
  return {
    input,
    version: 0,
    status: 'queued',
    result: null,
    log: [],
    priority,
    start_timestamp: null,
    exec_timestamp: null,
    end_timestamp: null,
  };
}

/** -1 is the job before, in the same request; a positive number must be a job that is known. */
function dependency(draft: Draft, job: number, at: number, first: number): number {
  if (job < 0) {
    if (at + job < 0)
      refuse('invalid', `depends on job ${job}: expected one of the ${at} jobs before it in this request`);
    return first + at + job;
  }
  if (job === 0 || job >= first)
    refuse('invalid', `depends on job ${job}: expected the id of an earlier job, or a negative offset`);
  return draft.job(job).id;
}

/** Makes room for one more. */
function forgetOldestRequests(draft: Draft): void {
  const surplus = draft.count('requests') + 1 - limits.requests;
  if (surplus <= 0) return;
  for (const key of draft.oldest('requests', surplus)) draft.delete('requests', key);
}

/** For those who look on: the engine goes by its own table. A job that has begun or ended meanwhile stays as it is. Value: null. */
export function applyJobsWait(draft: Draft, { jobs, waiting }: Of<'jobs-wait'>): null {
  draft.cluster();
  const status = waiting ? 'waiting' : 'queued';
  for (const id of jobs) {
    const job = draft.get('jobs', jobKey(id));
    if (job === undefined || !isPending(job.status)) continue;
    putJob(draft, { ...job, status, ops: job.ops.map((op, at) => (at === 0 ? { ...op, status } : op)) });
  }
  return null;
}

/** Its locks are granted: it runs. Value: null. */
export function applyJobStart(draft: Draft, command: Of<'job-start'>): null {
  const job = draft.job(command.job);
  if (!isPending(job.status)) refuse('stale', `job ${job.id} is ${job.status}: expected queued or waiting`);
  if (command.shared_nodes !== undefined) checkLevel('a packed list of locks', draft.cluster().feature_level);
  putJob(draft, { ...job, status: 'running', start_timestamp: command.time, locks: unpackLocks(command) });
  return null;
}

/** One that has ended meanwhile has no locks. Value: null. */
export function applyJobUnlock(draft: Draft, command: Of<'job-unlock'>): null {
  const job = draft.job(command.job);
  const spare = new Set(command.locks);
  if (isActive(job.status))
    putJob(draft, { ...job, locks: job.locks.filter(({ name }) => !spare.has(name)) });
  return null;
}

/**
 * A job that has not begun ends at once; of one that has, the wish is recorded and its engine undoes it.
 * Value: the job's status from now on, `canceled` or `canceling`; as it was, with `or_ended` or `unless_begun`.
 */
export function applyJobCancel(draft: Draft, command: Of<'job-cancel'>): OpStatus {
  const job = draft.job(command.job);
  if (isFinal(job.status)) {
    if (command.or_ended) return job.status;
    refuse('stale', `job ${job.id} has already ended (${job.status})`);
  }
  if (isPending(job.status)) {
    endJob(draft, job, 'canceled', command.time, command.why);
    return 'canceled';
  }
  if (command.unless_begun) return job.status;
  if (!job.cancel_requested) {
    const ops = job.ops.map((op): JobOp => (op.status === 'running' ? { ...op, status: 'canceling' } : op));
    putJob(draft, { ...job, ops, status: 'canceling', cancel_requested: true });
  }
  return 'canceling';
}

/** For the ops that have not ended. Value: null. */
export function applyJobPriority(draft: Draft, command: Of<'job-priority'>): null {
  const job = draft.job(command.job);
  if (isFinal(job.status)) refuse('stale', `job ${job.id} has already ended (${job.status})`);
  const ops = job.ops.map((op) => (isFinal(op.status) ? op : { ...op, priority: command.priority }));
  putJob(draft, { ...job, ops });
  return null;
}

/** Value: null. */
export function applyJobHold(draft: Draft, command: Of<'job-hold'>): null {
  const job = draft.job(command.job);
  if (isFinal(job.status)) refuse('stale', `job ${job.id} has already ended (${job.status})`);
  putJob(draft, command.why === null ? released(job) : { ...job, hold: command.why });
  return null;
}

function released(job: Job): Job {
  const { hold: _hold, ...rest } = job;
  return rest;
}

/** Value: the status that its ops give the job. */
export function applyJobEnd(draft: Draft, command: Of<'job-end'>): OpStatus {
  const job = draft.job(command.job);
  if (isFinal(job.status)) refuse('stale', `job ${job.id} has already ended (${job.status})`);
  const open = job.ops.findIndex((op) => !isFinal(op.status));
  if (command.status === 'success' && open >= 0) {
    refuse('invalid', `job ${job.id} cannot succeed: its opcode ${open} is ${job.ops[open]!.status}`);
  }
  return endJob(draft, job, command.status, command.time);
}

/** @param why it never began */
function endJob(
  draft: Draft,
  job: Job,
  status: 'success' | 'error' | 'canceled',
  time: number,
  why: string | null = null,
): OpStatus {
  const ops = job.ops.map((op): JobOp => {
    if (isFinal(op.status)) return op;
    // This text is part of the replicated state. Every version must write exactly the same one.
    const result = status === 'error' ? ['OpExecError', ['An earlier opcode of this job failed']] : why;
    return { ...op, status, end_timestamp: time, result };
  });
  const all = { ...released(job), ops, status: statusOfOps(ops), locks: [], end_timestamp: time };
  // Nobody needs its secrets any more.
  const ended = shownJob(all);
  if (!isFinal(ended.status)) throw new Error(`job ${job.id} ended as ${ended.status}`);
  putJob(draft, ended);
  for (const key of draft.keysUnder('steps', stepPrefix(job.id))) draft.delete('steps', key);
  dropOldestFinished(draft, ended);
  return ended.status;
}

/** Keeps the last finished jobs; one that a job still waiting depends on stays, so that its state can be asked. */
function dropOldestFinished(draft: Draft, ended: Job): void {
  if (draft.count('jobs') <= limits.finished_jobs) return;
  const open = draft.find('jobs', 'open');
  const surplus = draft.count('jobs') - open.length - limits.finished_jobs;
  if (surplus <= 0) return;
  const needed = new Set([jobKey(ended.id)]);
  for (const { depends } of open) for (const { job } of depends) needed.add(jobKey(job));
  const spare = draft.oldest('jobs', surplus + needed.size).filter((key) => !needed.has(key));
  for (const key of spare.slice(0, surplus)) draft.delete('jobs', key);
}

/** Value: how many went. One that is not there (any more) is not counted; one that has not ended refuses them all. */
export function applyJobArchive(draft: Draft, command: Of<'job-archive'>): number {
  draft.cluster();
  const needed = new Map<number, number>();
  for (const job of draft.find('jobs', 'open')) {
    for (const one of job.depends) needed.set(one.job, job.id);
  }
  let archived = 0;
  for (const id of new Set(command.jobs)) {
    const job = draft.get('jobs', jobKey(id));
    if (job === undefined) continue;
    if (!isFinal(job.status))
      refuse('in-use', `job ${id} is ${job.status}: only jobs that have ended can be archived`);
    const waiting = needed.get(id);
    if (waiting !== undefined) refuse('in-use', `job ${id} cannot be archived: job ${waiting} depends on it`);
    draft.delete('jobs', jobKey(id));
    archived += 1;
  }
  return archived;
}

export function putJob(draft: Draft, job: Job): void {
  draft.put('jobs', jobKey(job.id), job);
}

/** A job that may act; anything else is a late call of an engine that has been overtaken. */
export function activeJob(draft: Draft, id: number): Job {
  const job = draft.job(id);
  if (!isActive(job.status)) refuse('stale', `job ${id} is ${job.status}: expected running`);
  return job;
}
