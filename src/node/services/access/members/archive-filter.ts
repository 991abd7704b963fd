/**
 * Builds the filter with which the job archive is searched for a member of a project, who may see only that
 * project's jobs and their own. This file does no I/O.
 */

import type { Bearer } from '../../../base/api/bearer.ts';
import type { QueryFilter } from '../../query/types.ts';

const plain_fields: readonly unknown[] = ['id', 'status', 'received_ts', 'start_ts', 'end_ts'];

function plainConditions(filter: unknown): readonly unknown[] {
  if (!Array.isArray(filter)) return [];
  if (filter[0] === '&') return filter.slice(1).flatMap(plainConditions);
  return plain_fields.includes(filter[1]) ? [filter] : [];
}

/**
 * The archive has every job, including secrets, and refuses a search with too many results. To keep that
 * refusal from revealing anything, the archive gets only harmless conditions. The caller's whole filter is
 * applied afterwards, to the jobs that the member may see.
 */
export function archiveFilter({ token, is_user, roles }: Bearer, filter: QueryFilter | null): QueryFilter {
  const of_projects = [...(roles?.keys() ?? [])].map((name) => ['==', 'project', name]);
  const own = ['==', 'submitter', `${is_user ? 'user' : 'token'} ${token.name}`];
  return ['&', ['|', own, ...of_projects], ...plainConditions(filter)];
}
