/**
 * Between the state and this host's archive of jobs: what leaves the one goes to the other, and queries see
 * both.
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

/** What is to be told of all changes from now on. */
export function feedArchive(state: StateView, archive: Pick<JobArchive, 'add'>): ChangesHandler {
  // A change does not say what was there before. These are the state's own objects, not copies.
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
      // A snapshot may take one whose end this host never saw.
      if (last && last.end_timestamp !== null && !isDestroyed(state)) archive.add(last);
    }
  };
}

const asksForArchived = (part: unknown): boolean =>
  Array.isArray(part) && (part[1] === 'archived' || part.some(asksForArchived));

/**
 * The jobs that a query is about, by number; null: those of the state. As in Ganeti archived ones are among
 * them where they are named, or the filter has the field `archived`; and with `all`.
 * @param search what the archive is searched with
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
  // Before the archive is read: one that leaves meanwhile is in one of the two.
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
