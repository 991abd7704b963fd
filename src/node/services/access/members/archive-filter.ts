/** The filter with which the archive of jobs is searched for a member. Pure. */

import type { Bearer } from '../../../base/api/bearer.ts';
import type { QueryFilter } from '../../query/types.ts';

const plain_fields: readonly unknown[] = ['id', 'status', 'received_ts', 'start_ts', 'end_ts'];

function plainConditions(filter: unknown): readonly unknown[] {
  if (!Array.isArray(filter)) return [];
  if (filter[0] === '&') return filter.slice(1).flatMap(plainConditions);
  return plain_fields.includes(filter[1]) ? [filter] : [];
}

/**
 * The archive has every job with its secrets, and refuses a search that finds too many. So it gets only those
 * conditions that can reveal nothing, and the whole filter is applied later to what the member may see.
 */
export function archiveFilter({ token, is_user, roles }: Bearer, filter: QueryFilter | null): QueryFilter {
  const of_projects = [...(roles?.keys() ?? [])].map((name) => ['==', 'project', name]);
  const own = ['==', 'submitter', `${is_user ? 'user' : 'token'} ${token.name}`];
  return ['&', ['|', own, ...of_projects], ...plainConditions(filter)];
}
