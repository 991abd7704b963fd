/**
 * Limits a query to the rows that the caller (a token or a user) may read, as the `access` of the queried
 * resource declares. This file does no I/O.
 */
import { isAmong, namesAllowed, right_kinds } from '../../../config/access/api-token.ts';
import type { Job } from '../../../config/model.ts';
import { type Bearer, lacks, mayAll, needs, type Pass } from '../../base/api/bearer.ts';
import type { QueryKind } from '../query/fields/index.ts';
import { resources } from '../query/fields/index.ts';
import type { Resource } from '../query/resource.ts';
import type { QueryAnswer } from '../query/types.ts';
import { query_scopes } from './members/query-scopes.ts';
import { isMember, readerOf } from './members/reader.ts';
import { isOwn } from './token-jobs.ts';

function readsAll(who: Bearer, access: Resource['access']): boolean {
  if (access === 'everything') return right_kinds.every((kind) => mayAll(who, kind, 'read'));
  return mayAll(who, access === 'cluster' ? access : access.kind, 'read');
}

export async function guardRows<P extends { what: QueryKind; fields?: readonly string[] | undefined }>(
  who: Bearer,
  params: P,
  pass: Pass<P>,
): Promise<unknown> {
  const { what } = params;
  async function only(field: string, keep: (value: unknown) => boolean) {
    const { fields = resources[what].whole } = params;
    const found = (await pass({ ...params, fields: [field, ...fields] })) as QueryAnswer;
    const data = found.data.filter(([cell]) => keep(cell?.[1])).map((row) => row.slice(1));
    return { ...found, fields: found.fields.slice(1), data };
  }
  const access = Object.hasOwn(resources, what) ? resources[what].access : 'everything';
  // Job queries are always filtered by role once there are projects, so that a former member no longer sees
  // the jobs that they submitted for a project.
  const by_roles = isMember(who) || (what === 'job' && who.state.count('projects') > 0);
  if (by_roles && query_scopes.has(what) && !readsAll(who, access))
    return pass({ ...params, reader: readerOf(who) });
  if (access === 'cluster' || access === 'everything')
    return needs(access === 'cluster' ? [access] : '*', 'read', `a query of ${what}`)(who, params, pass);
  const { kind, field } = access;
  if (kind === 'job')
    return mayAll(who, kind, 'read')
      ? pass(params)
      : only(field, (reason) => isOwn(who, reason as Job['reason']));
  const allowed = namesAllowed(who.token.rights, kind, 'read');
  if (allowed.length === 0) throw lacks(who, kind, 'read', 'any of them');
  return only(field, (name) => isAmong(String(name), allowed));
}
