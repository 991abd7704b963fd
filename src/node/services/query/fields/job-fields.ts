/** The query fields of jobs, including the locks that they hold. */

import type { StateView } from '../../../../config/api.ts';
import {
  opcodeReasons,
  recordedNames,
  submitterOf,
  withNames,
} from '../../../../config/jobs/reason-trail.ts';
import { withoutSecrets } from '../../../../config/jobs/secrets.ts';
import { jobKey } from '../../../../config/keys.ts';
import type { Job, JobOp, OpInput } from '../../../../config/model.ts';
import { opErrorInfo } from '../../../../errors/received.ts';
import { projectByUuid } from '../../../../ops/members/scope.ts';
import { redactUrls } from '../../../../text/redact.ts';
import { subjectOf } from '../../../base/api/job-subjects.ts';
import { opSummary } from '../../../base/api/job-summary.ts';
import { type Field, field } from '../field.ts';
import { createResource, type Resource } from '../resource.ts';
import { projectField } from './project-fields.ts';

/** Ganeti's summaries of these opcodes name no object, and clients compare the whole summary. */
const unnamed: ReadonlySet<string> = new Set([
  'OP_TAGS_SET',
  'OP_TAGS_DEL',
  'OP_INSTANCE_RENAME',
  'OP_GROUP_RENAME',
  'OP_CLUSTER_VERIFY',
  'OP_CLUSTER_VERIFY_DISKS',
]);

const summaryOf = (input: OpInput): string =>
  opSummary(unnamed.has(input.OP_ID) ? { OP_ID: input.OP_ID } : input);

type Moment = readonly [seconds: number, microseconds: number];

/** Converts a time to Ganeti's format for job timestamps. */
function moment(time: number | null): Moment | null {
  if (time === null) return null;
  const microseconds = Math.round(time * 1e6);
  return [Math.floor(microseconds / 1e6), microseconds % 1e6];
}

/** Builds a getter that returns a list with one value for each opcode. */
const ofOps =
  (read: (op: JobOp) => unknown) =>
  ({ ops }: Job): unknown =>
    ops.map(read);

const times = (what: string): string => `Timestamp of ${what} (tuple containing seconds and microseconds)`;
const compared = { compared: 'moment' } as const;

/** As in Ganeti, a job has the priority of its most urgent unfinished opcode. */
function priority({ ops }: Job): number {
  const open = ops.filter(({ end_timestamp }) => end_timestamp === null);
  return open.length === 0 ? 0 : Math.min(...open.map((op) => op.priority));
}

/** Returns the job's opcodes without secrets, each with its reason trail as in Ganeti. */
function inputs(job: Job): unknown {
  const queued = opcodeReasons(job);
  return job.ops.map(({ input }, at) => {
    // The first opcode's own reasons were merged into the job's trail at submission.
    const before = at > 0 && Array.isArray(input.reason) ? input.reason : job.reason;
    return { ...redactUrls(withoutSecrets(input)), reason: [...before, queued[at]] };
  });
}

/** A job from the state or from an archive. */
export type JobRow = Job & { readonly archived?: true; readonly project_name?: string | undefined };

export function withProjectName(state: StateView, job: JobRow): JobRow {
  return job.project === undefined ? job : { ...job, project_name: projectByUuid(state, job.project)?.name };
}

export const job_fields: readonly Field<JobRow>[] = [
  field('id', 'ID', 'number', 'Job ID', ({ id }) => id),
  field('status', 'Status', 'text', 'Job status', ({ status }) => status),
  field('summary', 'Summary', 'other', 'List of per-opcode summaries', (job) =>
    withNames(job).ops.map(({ input }) => summaryOf(input)),
  ),
  field('priority', 'Priority', 'number', 'Current job priority (19 to -20)', priority),
  field('archived', 'Archived', 'bool', 'Whether job is archived', ({ archived }) => archived === true),
  field('ops', 'OpCodes', 'other', 'List of all opcodes', inputs),
  field(
    'opresult',
    'OpCode_result',
    'other',
    'List of opcodes results',
    ofOps(({ result }) => redactUrls(result)),
  ),
  field(
    'operror',
    'OpCode_error',
    'other',
    'For each opcode, the reason and the fields of its error, or null',
    ofOps((op) => (op.status === 'error' ? opErrorInfo(op) : null)),
  ),
  field(
    'opstatus',
    'OpCode_status',
    'other',
    'List of opcodes status',
    ofOps(({ status }) => status),
  ),
  field(
    'oplog',
    'OpCode_log',
    'other',
    'List of opcode output logs',
    ofOps(({ log }) => redactUrls(log)),
  ),
  field(
    'opstart',
    'OpCode_start',
    'other',
    'List of opcode start timestamps (before acquiring locks)',
    ofOps(({ start_timestamp }) => moment(start_timestamp)),
  ),
  field(
    'opexec',
    'OpCode_exec',
    'other',
    'List of opcode execution start timestamps (after acquiring locks)',
    ofOps(({ exec_timestamp }) => moment(exec_timestamp)),
  ),
  field(
    'opend',
    'OpCode_end',
    'other',
    'List of opcode execution end timestamps',
    ofOps(({ end_timestamp }) => moment(end_timestamp)),
  ),
  field(
    'oppriority',
    'OpCode_prio',
    'other',
    'List of opcode priorities',
    ofOps((op) => op.priority),
  ),
  field(
    'received_ts',
    'Received',
    'other',
    times('when job was received'),
    (job) => moment(job.received_timestamp),
    compared,
  ),
  field('start_ts', 'Start', 'other', times('job start'), (job) => moment(job.start_timestamp), compared),
  field('end_ts', 'End', 'other', times('job end'), (job) => moment(job.end_timestamp), compared),
  // The remaining fields do not exist in Ganeti.
  projectField(({ project_name }) => project_name),
  field(
    'cancel_requested',
    'Canceling',
    'bool',
    'Whether cancellation was requested',
    (job) => job.cancel_requested,
  ),
  field('dry_run', 'DryRun', 'bool', 'Whether the job only checks its request', ({ ops }) =>
    ops.every(({ input }) => input['dry_run'] === true),
  ),
  field(
    'subjects',
    'Subjects',
    'other',
    'Name or UUID of the object of each opcode',
    ofOps(({ input }) => subjectOf(input)),
  ),
  field(
    'subject_names',
    'SubjectNames',
    'other',
    'Name that its object had at submission, if the job gives a UUID',
    recordedNames,
  ),
  field('hold', 'Hold', 'text', 'Reason why the job is paused', ({ hold }) => hold ?? null),
  field('locks', 'Locks', 'other', 'Locks that the job holds while it runs', ({ locks }) => locks),
  field('reason', 'Reason', 'other', 'Reason trail: who submitted the job, and why', ({ reason }) => reason),
  field(
    'submitter',
    'Submitter',
    'text',
    'Who submitted the job: user, token, file or local, and a name; empty if the cluster did',
    ({ reason }) => submitterOf(reason),
  ),
  field(
    'request_id',
    'RequestID',
    'text',
    'ID of the request that submitted the job',
    ({ request_id }) => request_id,
  ),
];

function jobOf(state: StateView, id: string): JobRow | undefined {
  const job = /^\d{1,12}$/.test(id) ? state.get('jobs', jobKey(Number(id))) : undefined;
  return job && withProjectName(state, job);
}

export const job_resource: Resource = createResource({
  what: 'job',
  access: { kind: 'job', field: 'reason' },
  fields: job_fields,
  rows: ({ state, jobs }) => (jobs ?? state.list('jobs')).values().map((job) => withProjectName(state, job)),
  names: ({ id }) => [String(id)],
  one: ({ state }, name) => jobOf(state, name),
  equal({ state, jobs }, field, value) {
    if (jobs || field !== 'id' || typeof value !== 'number') return null;
    const job = jobOf(state, String(value));
    return job ? [job] : [];
  },
  ordered: true,
});
