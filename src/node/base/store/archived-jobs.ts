/**
 * Adds jobs to this host's job archive when they are removed from the replicated state, and lets queries
 * search both places.
 */
import type { StateView } from '../../../config/api.ts';
import { jobKey } from '../../../config/keys.ts';
import type { SharedArchive } from '../../services/api/shared-archive.ts';
import type { JobRow } from '../../services/query/fields/job-fields.ts';
import type { QueryFilter } from '../../services/query/types.ts';
import { type Pace, unpaced } from '../api/request-scheduler.ts';
import { isDestroyed } from './destroyed.ts';
import type { JobArchive } from './job-archive.ts';
import type { ChangesHandler } from './machine.ts';

/**
 * Returns a handler that archives removed jobs. It must be called for every change of the state from now on.
 */
export function feedArchive(state: StateView, archive: Pick<JobArchive, 'add'>): ChangesHandler {
  // A change does not include the previous value, so the jobs are remembered here. These are the state's own
  // objects, not copies.
  const known = new Map(state.list('jobs').map((job) => [jobKey(job.id), job]));
  return (_index, changes) => {
    for (const { table, key } of changes) {
      if (table !== 'jobs') continue;
      const job = state.get('jobs', key);
      if (job !== undefined) {
        known.set(key, job);
        continue;
      }
      const last = known.get(key);
      known.delete(key);
      // A Raft snapshot may remove a job whose end this host never saw. Such a job is not archived.
      if (last && last.end_timestamp !== null && !isDestroyed(state)) archive.add(last);
    }
  };
}

const asksForArchived = (part: unknown): boolean =>
  Array.isArray(part) && (part[1] === 'archived' || part.some(asksForArchived));

/**
 * Returns the current jobs and the matching archived jobs, sorted by ID, or null if the query needs only the
 * jobs in the state. As in Ganeti, archived jobs are included if they are requested by ID or if the filter
 * uses the field `archived`. They are also included with `all`.
 * @param search The filter for searching the archive.
 */
export async function withArchived(
  state: StateView,
  archive: SharedArchive,
  { names, filter, all }: { names: readonly string[]; filter: QueryFilter | null; all: boolean },
  search: QueryFilter | null = filter,
  pace: Pace = unpaced,
): Promise<readonly JobRow[] | null> {
  const gone = names
    .filter((name) => /^\d{1,12}$/.test(name))
    .map(Number)
    .filter((id) => state.get('jobs', jobKey(id)) === undefined);
  const by_name = names.length > 0;
  if (by_name ? gone.length === 0 : !all && !asksForArchived(filter)) return null;
  // Read the state before the archive, so that a job which is archived meanwhile is found in at least one of
  // them.
  const queued = state.list('jobs');
  const found = await (by_name ? archive.read(gone, null, pace) : archive.read(null, search, pace));
  const rows = new Map<number, JobRow>();
  for (const job of found) {
    await pace();
    rows.set(job.id, { ...job, archived: true });
  }
  for (const job of queued) rows.set(job.id, job);
  return [...rows.values()].sort((a, b) => a.id - b.id);
}
