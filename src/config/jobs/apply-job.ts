/**
 * The commands that submit, start, cancel, end and archive jobs. They ensure that a job is accepted, started
 * and ended only once.
 */

import * as z from 'zod';
import * as is from '../field-schemas.ts';
import { jobKey, meta_key, stepPrefix } from '../keys.ts';
import { checkLevel, levelHas } from '../levels.ts';
import { limits } from '../limits.ts';
import type { Job, JobOp, OpStatus } from '../model.ts';
import { type CommandWith, command } from '../store/declare-command.ts';
import type { Draft } from '../store/draft.ts';
import { refuse } from '../store/refused.ts';
import * as schemas from './job-schemas.ts';
import { isActive, isFinal, isPending, statusOfOps } from './job-status.ts';
import { unpackLocks } from './packed-locks.ts';
import { shownJob } from './secrets.ts';

const open_jobs_per_project = 100;

const job_submit_fields = {
  request_id: is.id,
  jobs: z
    .array(
      z.strictObject({
        ops: z.array(schemas.opInput).min(1).max(limits.ops_per_job),
        priority: is.priority,
        depends: z.array(schemas.dependency).max(limits.depends_per_job),
        reason: schemas.reasonTrail,
        project: z.exactOptional(is.id),
      }),
    )
    .min(1)
    .max(limits.jobs_per_submit),
};

export const job_commands = {
  /**
   * Submits jobs, and returns their IDs in order. For a request ID that is already known, it returns the same
   * IDs as before. A negative `depends[].job` is relative within this request, so -1 is the previous job.
   */
  'job-submit': command({ level: 1, fields: job_submit_fields, apply: applyJobSubmit }),
  /**
   * Marks jobs that have not started as `waiting` for locks, or as `queued` again. The job engine does not
   * depend on this distinction.
   */
  'jobs-wait': command({
    level: 2,
    fields: { jobs: z.array(is.jobId).max(limits.pending_jobs), waiting: z.boolean() },
    apply(draft, { jobs, waiting }): void {
      draft.cluster();
      const status = waiting ? 'waiting' : 'queued';
      for (const id of jobs) {
        const job = draft.get('jobs', jobKey(id));
        if (job === undefined || !isPending(job.status)) continue;
        putJob(draft, { ...job, status, ops: job.ops.map((op, at) => (at === 0 ? { ...op, status } : op)) });
      }
    },
  }),
  /** Starts a queued or waiting job, and records its locks. */
  'job-start': command({
    level: 1,
    fields: {
      job: is.jobId,
      locks: z.array(schemas.lockRequest).max(limits.locks_per_job),
      /**
       * The UUIDs of further nodes on which the job holds shared locks, separated by spaces (see
       * packed-locks.ts).
       */
      shared_nodes: z.exactOptional(
        z
          .string()
          .min(1)
          .max(40 * limits.locks_per_job),
      ),
    },
    apply(draft, command): void {
      const job = draft.job(command.job);
      if (!isPending(job.status))
        refuse('stale', `job ${job.id} is ${job.status}: expected queued or waiting`);
      if (command.shared_nodes !== undefined)
        checkLevel('a packed list of locks', draft.cluster().feature_level);
      putJob(draft, {
        ...job,
        status: 'running',
        start_timestamp: command.time,
        locks: unpackLocks(command),
      });
    },
  }),
  /**
   * Releases these locks of a running job. Does nothing if the job has ended meanwhile, because it then has
   * no locks.
   */
  'job-unlock': command({
    level: 2,
    fields: { job: is.jobId, locks: z.array(is.text) },
    apply(draft, command): void {
      const job = draft.job(command.job);
      const spare = new Set(command.locks);
      if (isActive(job.status))
        putJob(draft, { ...job, locks: job.locks.filter(({ name }) => !spare.has(name)) });
    },
  }),
  /**
   * Cancels a job. A job that has not started ends at once. For a running job, the request is recorded, and
   * the job engine rolls the job back. Returns the job's new status.
   */
  'job-cancel': command({
    level: 1,
    fields: {
      job: is.jobId,
      /** If set, a job that has already ended is left unchanged instead of causing an error. */
      or_ended: z.exactOptional(z.literal(true)),
      /** If set, a job that has started is left unchanged, as in Ganeti. */
      unless_begun: z.exactOptional(z.literal(true)),
      /** The reason, which becomes the result of the opcodes that never started. */
      why: z.exactOptional(is.text),
    },
    apply(draft, command): OpStatus {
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
        const ops = job.ops.map(
          (op): JobOp => (op.status === 'running' ? { ...op, status: 'canceling' } : op),
        );
        putJob(draft, { ...job, ops, status: 'canceling', cancel_requested: true });
      }
      return 'canceling';
    },
  }),
  /** Changes the priority of the job's opcodes that have not ended. */
  'job-priority': command({
    level: 1,
    fields: { job: is.jobId, priority: is.priority },
    apply(draft, command): void {
      const job = draft.job(command.job);
      if (isFinal(job.status)) refuse('stale', `job ${job.id} has already ended (${job.status})`);
      const ops = job.ops.map((op) => (isFinal(op.status) ? op : { ...op, priority: command.priority }));
      putJob(draft, { ...job, ops });
    },
  }),
  /**
   * Makes a job pause at the next point at which its opcode allows that, and records `why` as the reason. If
   * `why` is null, the job continues.
   */
  'job-hold': command({
    level: 1,
    fields: { job: is.jobId, why: z.nullable(is.text) },
    apply(draft, command): void {
      const job = draft.job(command.job);
      if (isFinal(job.status)) refuse('stale', `job ${job.id} has already ended (${job.status})`);
      putJob(draft, command.why === null ? released(job) : { ...job, hold: command.why });
    },
  }),
  /**
   * Ends the job and removes its steps. Opcodes that have not ended become `canceled` or `error`. Returns the
   * job's final status, which is derived from its opcodes.
   */
  'job-end': command({
    level: 1,
    fields: { job: is.jobId, status: z.enum(['success', 'error', 'canceled']) },
    apply(draft, command): OpStatus {
      const job = draft.job(command.job);
      if (isFinal(job.status)) refuse('stale', `job ${job.id} has already ended (${job.status})`);
      const open = job.ops.findIndex((op) => !isFinal(op.status));
      if (command.status === 'success' && open >= 0) {
        refuse('invalid', `job ${job.id} cannot succeed: its opcode ${open} is ${job.ops[open]!.status}`);
      }
      return endJob(draft, job, command.status, command.time);
    },
  }),
  /**
   * Removes jobs from the state. It is refused if one of them has not ended. Returns the number of jobs that
   * were removed.
   */
  'job-archive': command({
    level: 1,
    fields: { jobs: z.array(is.jobId).max(limits.finished_jobs + limits.pending_jobs) },
    apply(draft, command): number {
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
        if (waiting !== undefined)
          refuse('in-use', `job ${id} cannot be archived: job ${waiting} depends on it`);
        draft.delete('jobs', jobKey(id));
        archived += 1;
      }
      return archived;
    },
  }),
};

/**
 * Creates the jobs and returns their IDs, in order. If the request ID was accepted before, it returns the
 * earlier IDs and changes nothing.
 */
export function applyJobSubmit(
  draft: Draft,
  command: CommandWith<typeof job_submit_fields>,
): readonly number[] {
  draft.cluster();
  const known = draft.get('requests', command.request_id);
  if (known !== undefined) return known.jobs;

  refuseFullQueue(draft, command.jobs);
  checkMemberJobs(draft, command.jobs);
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
      ...(wanted.project !== undefined && { project: wanted.project }),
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

function refuseFullQueue(draft: Draft, jobs: CommandWith<typeof job_submit_fields>['jobs']): void {
  const more = jobs.length;
  // Usually the total number of jobs is below the limit, so the unfinished ones need not be counted.
  if (draft.count('jobs') + more <= limits.pending_jobs) return;
  const pending = draft.find('jobs', 'open').length;
  const has_reserve =
    levelHas(draft.cluster().feature_level, 'reserved places for repair jobs') &&
    jobs.every(({ ops }) => ops[0]!['skein_repair'] === true);
  // An instance has one repair job, and at times an earlier one that is being canceled.
  const reserve = has_reserve ? 2 * draft.count('instances') : 0;
  if (pending + more <= limits.pending_jobs + reserve) return;
  refuse(
    'full',
    `the job queue is full: it has ${pending} unfinished jobs, and the limit is ${limits.pending_jobs}`,
  );
}

/**
 * Limits the unfinished jobs of projects (tenants), so that their users cannot fill the queue, which repairs
 * need too. No project exists below feature level 4.
 */
function checkMemberJobs(draft: Draft, jobs: readonly Pick<Job, 'project'>[]): void {
  for (const uuid of new Set(jobs.flatMap(({ project }) => project ?? []))) {
    const project = [...draft.values('projects')].find((each) => each.uuid === uuid);
    if (project === undefined) refuse('not-found', `there is no project ${uuid}`);
    const open = [...draft.find('jobs', 'open'), ...jobs].filter((job) => job.project !== undefined);
    if (open.filter((job) => job.project === uuid).length > open_jobs_per_project)
      refuse(
        'full',
        `project ${project.name} can have at most ${open_jobs_per_project} unfinished jobs; try again later`,
      );
    if (open.length > limits.pending_jobs / 2)
      refuse('full', 'the job queue is full for projects; try again later');
  }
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

/**
 * Resolves a dependency to a job ID. A negative number is relative, so -1 is the previous job of the same
 * request. A positive number must be the ID of a known job.
 */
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

/** Deletes the oldest accepted requests, so that one more fits into the limit. */
function forgetOldestRequests(draft: Draft): void {
  const surplus = draft.count('requests') + 1 - limits.requests;
  if (surplus <= 0) return;
  for (const key of draft.oldest('requests', surplus)) draft.delete('requests', key);
}

function released(job: Job): Job {
  const { hold: _hold, ...rest } = job;
  return rest;
}

/**
 * Ends the job and its unfinished opcodes, and returns the job's final status.
 * @param why The reason why the job never started. It becomes the result of its opcodes.
 */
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
  // The job's secret parameters are no longer needed, so they are redacted.
  const ended = shownJob(all);
  if (!isFinal(ended.status)) throw new Error(`job ${job.id} ended as ${ended.status}`);
  putJob(draft, ended);
  for (const key of draft.keysUnder('steps', stepPrefix(job.id))) draft.delete('steps', key);
  dropOldestFinished(draft, ended);
  return ended.status;
}

/**
 * Deletes the oldest finished jobs that exceed the limit. A job on which an unfinished job depends is kept,
 * so that its status can still be checked.
 */
function dropOldestFinished(draft: Draft, ended: Job): void {
  if (draft.count('jobs') <= limits.finished_jobs) return;
  const open = draft.find('jobs', 'open');
  const surplus = draft.count('jobs') - open.length - limits.finished_jobs;
  if (surplus <= 0) return;
  const dependent = open.filter(({ depends }) => depends.length > 0);
  const isSpare = (key: string): boolean =>
    key !== jobKey(ended.id) && !dependent.some(({ depends }) => keysOf(depends).has(key));
  let spare: readonly string[] = [];
  for (let count = surplus + 1; spare.length < surplus; count *= 4) {
    const oldest = draft.oldest('jobs', count);
    spare = oldest.filter(isSpare);
    if (oldest.length < count) break;
  }
  for (const key of spare.slice(0, surplus)) draft.delete('jobs', key);
}

const dependency_keys = new WeakMap<Job['depends'], ReadonlySet<string>>();

/**
 * Returns the table keys of the jobs in `depends`. The result is cached, because it is needed whenever any
 * job ends, and one job may depend on a thousand others.
 */
function keysOf(depends: Job['depends']): ReadonlySet<string> {
  const keys = dependency_keys.get(depends) ?? new Set(depends.map(({ job }) => jobKey(job)));
  dependency_keys.set(depends, keys);
  return keys;
}

export function putJob(draft: Draft, job: Job): void {
  draft.put('jobs', jobKey(job.id), job);
}

/**
 * Returns the job if it is running or being canceled. Otherwise refuses the command, which must be a late one
 * from a job engine that has been superseded.
 */
export function activeJob(draft: Draft, id: number): Job {
  const job = draft.job(id);
  if (!isActive(job.status)) refuse('stale', `job ${id} is ${job.status}: expected running`);
  return job;
}
