/** API methods that submit, watch and control single jobs. */

import * as z from 'zod';
import { max_dry_runs } from '../../../../config/jobs/jobless-opcodes.ts';
import { jobKey } from '../../../../config/keys.ts';
import type { Job } from '../../../../config/model.ts';
import { checkId } from '../../../../config/validate.ts';
import { request_timeout_ms } from '../../../../ops/engine/jobless-run.ts';
import { withLookedUpNames } from '../../../../ops/engine/looked-up-names.ts';
import { maintenance_id } from '../../../../ops/opcodes/node/maintenance-run.ts';
import { within } from '../../../../runtime/within.ts';
import { redactUrls } from '../../../../text/redact.ts';
import type { JobEvent } from '../../../base/api/api-data.ts';
import { ApiFailure } from '../../../base/api/api-server.ts';
import { modifiesCluster, needAll, needs } from '../../../base/api/bearer.ts';
import { jobOf, watchJob } from '../../../base/api/job-watch.ts';
import { propose, read_timeout_ms, submit_timeout_ms } from '../../../base/api/member-calls.ts';
import { clusterMethod } from '../../../base/api/method.ts';
import { PacedEvents } from '../../../base/api/paced-events.ts';
import { readState } from '../../../base/api/read-state.ts';
import type { Member } from '../../../base/member-types.ts';
import type { PeerParams } from '../../../base/peer-calls.ts';
import { hasJobRole, isOwn, needJob, permitJobs } from '../../access/token-jobs.ts';
import { stepsUnderWay } from '../job-why.ts';

/** The total time for resolving all names of one submission. */
const look_up_timeout_ms = 20_000;

const op_status = z.enum(['queued', 'waiting', 'canceling', 'running', 'canceled', 'success', 'error']);
const reason_schema = z.array(z.tuple([z.string().max(256), z.string().max(4096), z.number()])).max(64);
const request_id = z
  .string()
  .min(8)
  .superRefine((text, context) => {
    const wrong = checkId(text);
    if (wrong !== null) context.addIssue(wrong);
  });
const op_schema = z.looseObject({ OP_ID: z.string().regex(/^OP_[A-Z_]+$/, { abort: true }) });
const submit_schema = z.object({
  request_id,
  jobs: z
    .array(
      z.object({
        ops: z.array(op_schema).min(1).max(100),
        priority: z.number().int().min(-20).max(19).optional(),
        depends: z
          .array(z.object({ job: z.number().int(), states: z.array(op_status) }))
          .max(1000)
          .optional(),
        reason: reason_schema.optional(),
        /**
         * The UUID of the project to whose objects the job is restricted, if it is submitted with a role in
         * that project. The access rule sets it.
         */
        project: z.string().optional(),
      }),
    )
    .min(1)
    .max(1000),
});
const job_schema = z.object({ job: z.number().int().positive() });

export const job_methods = {
  submit: clusterMethod({
    params: submit_schema,
    async access(who, params, pass) {
      // A repeated request returns the jobs of its first attempt without a new check. That attempt may have
      // created or removed the object, so the check of rights could now fail.
      const jobs = who.state.get('requests', params.request_id)?.jobs;
      const first = jobs && who.state.get('jobs', jobKey(jobs[0]!));
      return first && isOwn(who, first.reason) ? { jobs } : pass(permitJobs(who, params));
    },
    async run(member, { request_id, jobs }) {
      const request = { request_id, jobs: await prepareJobs(member, jobs) };
      // The request ID makes this safe to repeat across leaders.
      return {
        jobs: await member.leader.call('lead.submit', request, {
          timeout_ms: submit_timeout_ms,
          repeat: true,
        }),
      };
    },
  }),
  /**
   * Makes a dry run of each job's only opcode, without creating the job. It needs the rights that submitting
   * the jobs would need.
   */
  'job.dry-run': clusterMethod({
    params: z.object({
      jobs: z
        .array(z.object({ ops: z.array(op_schema).length(1), project: z.string().optional() }))
        .min(1)
        .max(max_dry_runs),
    }),
    access: (who, params, pass) => pass(permitJobs(who, params)),
    async run(member, { jobs }) {
      const requests = (await prepareJobs(member, jobs)).map(({ ops, project }) => ({
        op: ops[0]!,
        project,
      }));
      const timeout_ms = request_timeout_ms + read_timeout_ms;
      return member.leader.call('lead.dry-run', { requests }, { timeout_ms, repeat: true });
    },
  }),
  /** Streams {@link JobEvent}s until the job has ended, and then returns the job. */
  'job.watch': clusterMethod({
    params: job_schema,
    access: (who, params, pass) => {
      needJob(who, 'read', params.job);
      return pass(params);
    },
    async run(member, { job: id }, ctx): Promise<Job> {
      await readState(member, false);
      if (member.archive && member.state.get('jobs', jobKey(id)) === undefined) {
        const [job] = redactUrls(await member.archive.read([id], null, ctx.pace));
        if (job) {
          ctx.event({ type: 'job', job } satisfies JobEvent);
          return job;
        }
      }
      const events = new PacedEvents<JobEvent>(ctx.pace, (event) => ctx.event(redactUrls(event)));
      // Each event has the whole job or the whole progress of a step, so a client that lags needs only the
      // latest.
      const show = (event: JobEvent) => events.add(event, (older) => isSameSubject(older, event));
      const job = await events.until(watchJob(member, id, show, ctx.signal));
      await ctx.pace();
      return redactUrls(job);
    },
  }),
  /** Cancels a job. With `unless_begun`, a job that is already running continues, as in Ganeti. */
  'job.cancel': clusterMethod({
    params: job_schema.extend({ unless_begun: z.boolean().optional() }),
    access: (who, params, pass) => {
      needJob(who, 'cancel', params.job);
      return pass(params);
    },
    async run(member, { job, unless_begun }) {
      await readState(member, false);
      const before = jobOf(member, job);
      if (before.end_timestamp !== null)
        return { canceled: false, message: `job ${job} has already finished (${before.status})` };
      // The state machine decides whether the job has begun, because it may start before this entry is
      // applied.
      const only = unless_begun ? { unless_begun } : {};
      const { value } = await propose(member, {
        type: 'job-cancel',
        time: member.env.wall_s(),
        job,
        ...only,
      });
      if (value === 'running')
        return {
          canceled: false,
          message: `job ${job} is no longer waiting in the queue; to stop it and roll it back: skein job cancel ${job}`,
        };
      return { canceled: true, message: `job ${job} is ${value === 'canceled' ? '' : 'being '}canceled` };
    },
  }),
  'job.priority': clusterMethod({
    params: job_schema.extend({ priority: z.number().int().min(-20).max(19) }),
    access: modifiesCluster,
    async run(member, { job, priority }) {
      await readState(member, false);
      jobOf(member, job);
      await propose(member, { type: 'job-priority', time: member.env.wall_s(), job, priority });
      return null;
    },
  }),
  /** Pauses a maintenance job at its next opportunity, or resumes it if `why` is null. */
  'job.hold': clusterMethod({
    params: job_schema.extend({ why: z.string().min(1).max(1_000).nullable() }),
    access: needs(['cluster'], 'modify', 'pausing or resuming a maintenance'),
    async run(member, { job, why }) {
      await readState(member, false);
      if (!jobOf(member, job).ops.some(({ input }) => input.OP_ID === maintenance_id))
        throw new ApiFailure(
          'invalid',
          `job ${job} is not a maintenance job; only maintenance jobs can be paused`,
          'skein job list',
        );
      await propose(member, { type: 'job-hold', time: member.env.wall_s(), job, why });
      return null;
    },
  }),
  'job.archive': clusterMethod({
    params: z.object({ jobs: z.array(z.number().int().positive()).min(1).max(10_000) }),
    access: modifiesCluster,
    async run(member, { jobs }) {
      await readState(member, false);
      for (const job of jobs) jobOf(member, job);
      await propose(member, { type: 'job-archive', time: member.env.wall_s(), jobs });
      return { archived: jobs.length };
    },
  }),
  /**
   * Explains what a job waits for. The answer may name other jobs and the objects that they have locked, so
   * it needs `job:read` for all jobs, unless the job belongs to a project in which the caller has a role.
   */
  'job.why': clusterMethod({
    params: job_schema,
    access: (who, params, pass) => {
      if (!hasJobRole(who, params.job, 'viewer')) needAll(who, 'job', 'read', 'the reason why a job waits');
      return pass(params);
    },
    async run(member, { job }) {
      await readState(member, false);
      jobOf(member, job);
      const question = { timeout_ms: read_timeout_ms, repeat: true };
      const { why, doing } = await member.leader.call('lead.why', { job }, question);
      return { why: why ?? stepsUnderWay(member.state, job) ?? doing ?? null };
    },
  }),
};

function isSameSubject(a: JobEvent, b: JobEvent): boolean {
  return a.type === 'progress' && b.type === 'progress'
    ? a.op === b.op && a.step === b.step
    : a.type === b.type;
}

/** Rejects unknown opcodes, fills in defaults and resolves host names. */
function prepareJobs(
  member: Member,
  jobs: z.infer<typeof submit_schema>['jobs'],
): Promise<PeerParams<'lead.submit'>['jobs']> {
  const { env } = member;
  const known = new Set(member.opcodeNames);
  for (const op of jobs.flatMap((job) => job.ops)) {
    if (!known.has(op.OP_ID))
      throw new ApiFailure(
        'invalid',
        `unknown opcode ${op.OP_ID}; expected one of: ${[...known].join(', ')}`,
      );
  }
  const full = jobs.map((job) => ({
    ops: job.ops,
    priority: job.priority ?? 0,
    depends: job.depends ?? [],
    reason: job.reason ?? [],
    ...(job.project !== undefined && { project: job.project }),
  }));
  const until_ms = env.now_ms() + look_up_timeout_ms;
  return withLookedUpNames(full, (name) =>
    within(
      env.after,
      member.measures.lookUpName(name, false),
      Math.max(0, until_ms - env.now_ms()),
      'the name lookup',
    ).catch((error: Error) => {
      throw new ApiFailure('invalid', `cannot resolve ${name}: ${error.message}`, `getent ahosts ${name}`);
    }),
  );
}
