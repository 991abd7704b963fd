/** The routes under `/2/jobs`. */

import { isDeepStrictEqual } from 'node:util';
import type { JobEvent } from '../../../base/api/api-data.ts';
import { HttpError, shortened } from '../../../base/api/http-error.ts';
import { releasable } from '../../../base/api/paced.ts';
import { having, listOf, rowOf, shortOrBulk, text } from '../answer-schema.ts';
import { objectOf } from '../body-schema.ts';
import type { ClusterApi } from '../cluster-api.ts';
import { type Dict, dictBody, type RapiRequest } from '../request.ts';
import { get, type Resource } from '../resource.ts';
import { job_fields } from './field-sets.ts';

/** The maximum duration of one wait request. A client that wants to wait longer repeats the request. */
const wait_ms = 10_000;

const all_fields = [...job_fields, 'oplog', 'opresult', 'operror'];

type LogEntry = readonly [serial: number, ...unknown[]];

const idOf = ({ path }: RapiRequest) => Number(path['id']);

/**
 * Returns the row of the job in the path. It selects the job by name, because a filter would be tested
 * against all stored jobs.
 * @throws HttpError 404
 */
export async function jobRow(
  request: RapiRequest,
  cluster: ClusterApi,
  fields: readonly string[],
): Promise<Dict> {
  const [row] = await cluster.rows(request, 'job', fields, null, [String(idOf(request))]);
  if (!row) throw new HttpError(404, 'Not Found');
  return row;
}

function readWait(request: RapiRequest) {
  const body = dictBody(request.body);
  const { fields, previous_job_info: previous = null, previous_log_serial: serial = null } = body;
  const wrong = (name: string, expected: string) =>
    new HttpError(400, `Invalid '${name}' body parameter: ${shortened(body[name])}, expected ${expected}`);
  if (!Array.isArray(fields) || !fields.every((field) => typeof field === 'string'))
    throw wrong('fields', 'a list of names');
  if (previous !== null && !Array.isArray(previous)) throw wrong('previous_job_info', 'a list or null');
  if (serial !== null && !Number.isInteger(serial)) throw wrong('previous_log_serial', 'an integer or null');
  return { fields: fields as string[], previous, serial: (serial as number | null) ?? -1 };
}

/**
 * Answers as soon as the job differs from what the client already knows. After {@link wait_ms} it answers
 * with the unchanged job. Ganeti 3.0 does the same, although its manual says that it returns null.
 */
async function waitForChange(request: RapiRequest, cluster: ClusterApi) {
  const { fields, previous, serial } = readWait(request);
  let changed = Promise.withResolvers<void>();
  const over = new AbortController();
  const end = () => {
    over.abort();
    changed.resolve();
  };
  const cancel = cluster.after(wait_ms, end);
  request.signal.addEventListener('abort', end);
  // The watch ends with the job or with this request. If it fails because the cluster is unavailable, the
  // next query reports that error.
  cluster
    .call('job.watch', { job: idOf(request) }, over.signal, (event) => {
      if ((event as JobEvent).type === 'job') changed.resolve();
    })
    .catch(() => changed.resolve());
  const { pace, release } = releasable(request.pace);
  async function readNews() {
    const row = await jobRow(request, cluster.paced({ pace }), [...fields, 'oplog']);
    const job_info = fields.map((field) => row[field]);
    const log_entries = (row['oplog'] as readonly (readonly LogEntry[])[])
      .flat()
      .filter(([at]) => at > serial);
    const is_due = over.signal.aborted || log_entries.length > 0 || !isDeepStrictEqual(job_info, previous);
    return is_due ? { job_info, log_entries } : null;
  }
  try {
    for (;;) {
      changed = Promise.withResolvers();
      const news = await readNews();
      if (news) return news;
      // A request that holds the memory of a long log would keep its slot for the whole wait.
      await release();
      await changed.promise;
    }
  } finally {
    cancel();
    request.signal.removeEventListener('abort', end);
    over.abort();
  }
}

async function cancelJob(request: RapiRequest, cluster: ClusterApi) {
  const params = { job: idOf(request), unless_begun: !request.query.flag('kill') };
  const { canceled, message } = await cluster.call('job.cancel', params, request.signal);
  return [canceled, message];
}

export const job_resources: readonly Resource[] = [
  get(
    '/2/jobs',
    'Lists jobs: IDs and URIs, or all fields except logs and results with bulk=1',
    async (request, cluster) => {
      const bulk = request.query.flag('bulk');
      const rows = await cluster.rows(request, 'job', bulk ? job_fields : ['id']);
      const sorted = rows.toSorted((a, b) => Number(a['id']) - Number(b['id']));
      return bulk ? sorted : sorted.map(({ id }) => ({ id, uri: `/2/jobs/${id}` }));
    },
    { query: ['bulk'], result: () => shortOrBulk({ id: { type: 'integer' } }, rowOf('job', job_fields)) },
  ),
  get(
    '/2/jobs/{#id}',
    'Returns one job, with logs and results',
    (request, cluster) => jobRow(request, cluster, all_fields),
    { result: () => rowOf('job', all_fields) },
  ),
  {
    ...get(
      '/2/jobs/{#id}',
      'Cancels a job that has not started; kill=1 also rolls back a running job. Returns a success flag and a message',
      cancelJob,
      {
        access: 'write',
        query: ['kill'],
        result: () => ({ type: 'array', prefixItems: [{ type: 'boolean' }, text] }),
      },
    ),
    method: 'DELETE',
  },
  {
    ...get('/2/jobs/{#id}/wait', 'Waits up to 10 s for the job to change', waitForChange, {
      access: 'write',
      result: () => having({ job_info: listOf({}), log_entries: listOf(listOf({})) }),
    }),
    waits: true,
    schema: () =>
      objectOf(
        {
          fields: { type: 'array', items: { type: 'string' } },
          previous_job_info: { type: ['array', 'null'] },
          previous_log_serial: { type: ['integer', 'null'] },
        },
        ['fields'],
      ),
  },
];
