/**
 * Decides which jobs the holder of an API token, or a user, may submit, read or cancel, and which jobs are
 * their own. This file does no I/O.
 */

import { token_source, user_source } from '../../../config/jobs/reason-trail.ts';
import { jobKey } from '../../../config/keys.ts';
import type { Job, OpInput } from '../../../config/model.ts';
import type { Role } from '../../../config/projects/project-schemas.ts';
import { projectByUuid } from '../../../ops/members/scope.ts';
import { type Bearer, hasRole, needAll } from '../../base/api/bearer.ts';
import { HttpError } from '../../base/api/http-error.ts';
import { nameEntry } from '../../base/api/job-subjects.ts';
import { permitByRole } from './members/member-jobs.ts';
import { permitOp } from './token-ops.ts';

interface NewJob {
  readonly ops: readonly OpInput[];
  readonly project?: string | undefined;
  readonly priority?: number | undefined;
  readonly depends?: readonly { readonly job: number }[] | undefined;
  readonly reason?: Job['reason'] | undefined;
}

const markOf = ({ token }: Bearer) => `${token.name} ${token.uuid}`;
const sourceOf = ({ is_user }: Bearer) => (is_user ? user_source : token_source);
export const isOwn = (who: Bearer, reason: Job['reason']) =>
  reason.some(([from, text]) => from === sourceOf(who) && text === markOf(who));

const findJob = ({ state }: Bearer, id: number): Job | undefined =>
  id > 0 ? state.get('jobs', jobKey(id)) : undefined;

export const hasJobRole = (who: Bearer, id: number, role: Role): boolean =>
  who.roles !== undefined && hasRole(who, projectByUuid(who.state, findJob(who, id)?.project)?.name, role);

export function needJob(who: Bearer, verb: 'read' | 'cancel', id: number): void {
  if (hasJobRole(who, id, verb === 'read' ? 'viewer' : 'operator')) return;
  const job = findJob(who, id);
  // Having submitted a job gives access to it only if it belongs to no project. So a user who has lost their
  // role in a project also loses access to the jobs that they submitted with that role.
  if (!job || job.project !== undefined || !isOwn(who, job.reason)) needAll(who, 'job', verb, `job ${id}`);
}

/**
 * Checks the opcodes of one job. Either the caller's rights must allow all of them, or the caller's role in
 * one project must.
 */
function permitOps(who: Bearer, ops: readonly OpInput[]): Pick<NewJob, 'ops' | 'project'> {
  try {
    return { ops: ops.map((op) => permitOp(who, op)) };
  } catch (error) {
    if (!(error instanceof HttpError && who.roles?.size)) throw error;
    return permitByRole(who, ops);
  }
}

/**
 * Checks that the caller may submit the jobs, and records the submitter in each job's reason trail.
 * @throws HttpError 403
 */
export function permitJobs<P extends { jobs: readonly NewJob[] }>(who: Bearer, params: P): P {
  const jobs = params.jobs.map(({ project: _claimed, ...job }) => {
    const { priority = 0, depends = [], reason = [] } = job;
    if (priority < 0) needAll(who, 'cluster', 'modify', `the priority ${priority}`);
    for (const other of depends) needJob(who, 'read', other.job);
    const mark = [sourceOf(who), markOf(who), reason.at(-1)?.[2] ?? 0] as const;
    const permitted = permitOps(who, job.ops);
    return {
      ...job,
      ...permitted,
      reason: [...reason, ...nameEntry(who.state, permitted.ops[0], mark[2]), mark],
    };
  });
  return { ...params, jobs };
}
