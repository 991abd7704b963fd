/**
 * A token's rights, held against what resources ask of the cluster rather than against addresses: whichever resource asks,
 * and however the request said it. A method that is not named here is refused. Pure.
 */
import { isAmong, namesAllowed, right_kinds } from '../../config/access/api-token.ts';
import { file_user_source, token_source, user_source } from '../../config/jobs/reason-trail.ts';
import { jobKey } from '../../config/keys.ts';
import type { Job } from '../../config/model.ts';
import type { ApiMethods } from '../api/api-types.ts';
import type { QueryAnswer } from '../query/types.ts';
import type { Guard } from '../rapi/cluster-api.ts';
import { HttpError } from '../rapi/http-error.ts';
import { guardHistory, guardNodeFacts, guardUsage } from '../rapi/routes/usage.ts';
import { type Bearer, lacks, mayAll, needAll, permitOp, pinned } from './token-ops.ts';

type Params<M extends keyof ApiMethods> = ApiMethods[M]['params'];
type Pass = Parameters<Guard>[2];

const markOf = ({ token }: Bearer) => `${token.name} ${token.uuid}`;
const sourceOf = ({ is_user }: Bearer) => (is_user ? user_source : token_source);
const isOwn = (who: Bearer, reason: Job['reason']) =>
  reason.some(([from, text]) => from === sourceOf(who) && text === markOf(who));

function needJob(who: Bearer, verb: 'read' | 'cancel', id: number): void {
  const job = id > 0 ? who.state.get('jobs', jobKey(id)) : undefined;
  if (!job || !isOwn(who, job.reason)) needAll(who, 'job', verb, `job ${id}`);
}

/** For what tells of objects of every kind. */
function needEverything(who: Bearer, what: string): void {
  for (const kind of right_kinds) needAll(who, kind, 'read', what);
}

async function query(who: Bearer, params: Params<'query2'>, pass: Pass): Promise<unknown> {
  const { what, fields = [] } = params;
  async function only(field: string, keep: (value: unknown) => boolean) {
    const found = (await pass({ ...params, fields: [field, ...fields] })) as QueryAnswer;
    const data = found.data.filter(([cell]) => keep(cell?.[1])).map((row) => row.slice(1));
    return { ...found, fields: found.fields.slice(1), data };
  }
  switch (what) {
    case 'job':
      return mayAll(who, what, 'read')
        ? pass(params)
        : only('reason', (reason) => isOwn(who, reason as Job['reason']));
    case 'instance':
    case 'node':
    case 'group':
    case 'network': {
      const allowed = namesAllowed(who.token.rights, what, 'read');
      if (allowed.length === 0) throw lacks(who, what, 'read', 'any of them');
      return only('name', (name) => isAmong(String(name), allowed));
    }
    case 'snapshot': {
      const allowed = namesAllowed(who.token.rights, 'instance', 'read');
      if (allowed.length === 0) throw lacks(who, 'instance', 'read', 'any of them');
      return only('instance', (name) => isAmong(String(name), allowed));
    }
    case 'cluster':
    case 'os':
    case 'image':
    case 'filter':
      needAll(who, 'cluster', 'read', `a query of ${what}`);
      return pass(params);
    default:
      needEverything(who, `a query of ${what}`);
      return pass(params);
  }
}

function permitJobs(who: Bearer, params: Params<'submit'>): Params<'submit'> {
  const jobs = params.jobs.map((job) => {
    const { priority = 0, depends = [], reason = [] } = job;
    if (priority < 0) needAll(who, 'cluster', 'modify', `the priority ${priority}`);
    for (const other of depends) needJob(who, 'read', other.job);
    const mark = [sourceOf(who), markOf(who), reason.at(-1)?.[2] ?? 0] as const;
    return { ...job, ops: job.ops.map((op) => permitOp(who, op)), reason: [...reason, mark] };
  });
  return { ...params, jobs };
}

/** @param bearer asked at each call: a request may take long to arrive, and its token be gone by then */
export function tokenGuard(bearer: () => Bearer): Guard {
  return async (method, params, pass) => {
    const who = bearer();
    switch (method) {
      case 'submit':
        return pass(permitJobs(who, params as Params<'submit'>));
      case 'usage':
        return guardUsage(who, () => pass(params));
      case 'metrics.node':
        return guardNodeFacts(who, () => pass(params));
      case 'usage.history':
        return guardHistory(who, params as Params<'usage.history'>, pass);
      case 'query2':
        return query(who, params as Params<'query2'>, pass);
      case 'query':
        if ((params as Params<'query'>).resource === 'cluster')
          needAll(who, 'cluster', 'read', 'the cluster');
        else needEverything(who, 'that query');
        break;
      case 'instance.consoles':
        return pass({
          instance: pinned(who, 'instance', 'read', (params as Params<typeof method>).instance),
        });
      case 'job.watch':
      case 'job.cancel':
        needJob(who, method === 'job.watch' ? 'read' : 'cancel', (params as Params<typeof method>).job);
        break;
      case 'evacuation.plan':
      case 'balance.plan':
      case 'maintenance.plan':
      case 'ha.what-if':
      case 'ha.history':
        for (const kind of ['node', 'instance'] as const) needAll(who, kind, 'read', 'plans and failovers');
        break;
      case 'storage.pools':
        for (const kind of ['node', 'cluster'] as const) needAll(who, kind, 'read', 'storage pools');
        break;
      case 'job.hold':
        needAll(who, 'cluster', 'modify', 'pausing or resuming a maintenance');
        break;
      case 'job.why':
        // The answer may name other jobs and the objects that they have locked.
        needAll(who, 'job', 'read', 'the reason why a job waits');
        break;
      case 'backup.list': {
        const { instance } = params as Params<typeof method>;
        const own_only = !mayAll(who, 'cluster', 'modify');
        if (instance !== undefined)
          return pass({ instance: pinned(who, 'instance', 'read', instance), own_only });
        needAll(who, 'instance', 'read', 'the backups of all instances');
        return pass({ ...(params as Params<typeof method>), own_only });
      }
      case 'instance.why':
        return pass({
          instance: pinned(who, 'instance', 'read', (params as Params<typeof method>).instance),
        });
      case 'filter.set':
      case 'filter.delete':
        needAll(who, 'cluster', 'modify', 'job filters');
        break;
      case 'events':
        needEverything(who, 'events');
        break;
      case 'health': {
        needAll(who, 'cluster', 'read', 'the health of the cluster');
        const names = (kind: 'node' | 'instance') => namesAllowed(who.token.rights, kind, 'read');
        return pass({ readable: { node: names('node'), instance: names('instance') } });
      }
      case 'query.fields':
        break;
      default:
        throw new HttpError(
          403,
          `Forbidden: ${method} is not available to ${who.is_user ? 'users' : 'API tokens'}`,
        );
    }
    return pass(params);
  };
}

/** For a user of the users file, whose rights the route checks: only records who submits a job. */
export function markJobs(name: string): Guard {
  return (method, params, pass) => {
    if (method !== 'submit') return pass(params);
    const jobs = (params as Params<'submit'>).jobs.map(({ reason = [], ...job }) => ({
      ...job,
      reason: [...reason, [file_user_source, name, reason.at(-1)?.[2] ?? 0]],
    }));
    return pass({ ...params, jobs });
  };
}
