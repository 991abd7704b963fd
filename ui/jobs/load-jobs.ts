/** Loads jobs together with what their titles need. */
import type { Op } from '../actions/action.ts';
import { query } from '../api/client.ts';
import { isMember, may } from '../api/session.ts';
import { isUuid, jobTitle } from './job-text.ts';

/** Seconds and microseconds. */
export type Timestamp = readonly [number, number] | null;

export interface JobRow {
  readonly id: number;
  readonly title: string;
  /** The names of the instances that the job refers to by UUID. */
  readonly names: ReadonlyMap<string, string>;
  readonly status: string;
  readonly summary: readonly string[];
  readonly subjects: readonly (string | null)[];
  readonly subject_names: Readonly<Record<string, string>>;
  readonly dry_run: boolean;
  readonly submitter: string | null;
  readonly received_ts: Timestamp;
  readonly start_ts: Timestamp;
  readonly end_ts: Timestamp;
}

type Untitled = Omit<JobRow, 'title' | 'names'>;

const fields = [
  'id',
  'status',
  'summary',
  'subjects',
  'subject_names',
  'dry_run',
  'submitter',
  'received_ts',
  'start_ts',
  'end_ts',
] as const;
const max_filter_values = 50;

/** Selects the rows with one of these values, or all rows if there are too many values for a filter. */
const anyOf = (field: string, values: readonly unknown[]): readonly unknown[] | null =>
  values.length > max_filter_values ? null : ['|', ...values.map((value) => ['=', field, value])];

async function instanceNames(jobs: readonly Untitled[]): Promise<ReadonlyMap<string, string>> {
  const uuids = new Set(
    jobs.flatMap(({ subjects }) => subjects.filter((each) => each !== null && isUuid(each))),
  );
  if (uuids.size === 0 || !(may('instance', 'read') || isMember('viewer'))) return new Map();
  const rows = await query<{ uuid: string; name: string }>(
    'instance',
    ['uuid', 'name'],
    anyOf('uuid', [...uuids]),
  );
  return new Map(rows.map(({ uuid, name }) => [uuid, name]));
}

async function drainIds(jobs: readonly Untitled[]): Promise<readonly number[]> {
  const ids = jobs.flatMap(({ id, summary }) => (summary[0]?.startsWith('NODE_EVACUATE') ? id : []));
  if (ids.length === 0) return [];
  const rows = await query<{ id: number; ops: Op[] }>('job', ['id', 'ops'], anyOf('id', ids));
  return rows.flatMap(({ id, ops }) => (ops[0]?.['skein_drain'] ? id : []));
}

/** Returns the newest job first. */
export async function loadJobs(filter: readonly unknown[] | null = null): Promise<JobRow[]> {
  const jobs = await query<Untitled>('job', fields, filter);
  const [present, drains] = await Promise.all([instanceNames(jobs), drainIds(jobs)]);
  return jobs
    .map((job) => {
      const { id, summary, subjects, subject_names, dry_run } = job;
      const names = new Map(Object.entries(subject_names));
      for (const uuid of subjects) if (uuid && present.has(uuid)) names.set(uuid, present.get(uuid)!);
      return {
        ...job,
        names,
        title: jobTitle(summary, { names, subjects, is_dry_run: dry_run, is_drain: drains.includes(id) }),
      };
    })
    .sort((a, b) => b.id - a.id);
}
