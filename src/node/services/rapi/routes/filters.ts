/** The routes under `/2/filters`, which manage job filters. Filters are changed directly, without a job. */

import { HttpError, shortened } from '../../../base/api/http-error.ts';
import { rowOf, shortOrBulk, text } from '../answer-schema.ts';
import { objectOf } from '../body-schema.ts';
import type { ClusterApi } from '../cluster-api.ts';
import { dictBody, type RapiRequest } from '../request.ts';
import { changes, get, type Resource } from '../resource.ts';
import { field_sets } from './field-sets.ts';

const base = '/2/filters';
const properties = {
  priority: { type: 'integer' },
  predicates: { type: 'array' },
  action: { type: ['string', 'array'] },
  reason: { type: 'array' },
};
const parameters = Object.keys(properties);
const result = () => rowOf('filter', field_sets.filter);

async function filterOf(request: RapiRequest, cluster: ClusterApi) {
  const uuid = request.path['uuid']!;
  const [row] = await cluster.rows(request, 'filter', field_sets.filter, ['==', 'uuid', uuid]);
  if (!row) throw new HttpError(404, 'Not Found');
  return row;
}

/** Creates a job filter, or replaces the one whose UUID is in the path. Omitted fields get their defaults. */
async function setFilter(request: RapiRequest, cluster: ClusterApi) {
  const given = Object.entries(dictBody(request.body)).filter(([, value]) => value !== null);
  const unknown = given.find(([name]) => !parameters.includes(name))?.[0];
  if (unknown !== undefined)
    throw new HttpError(
      400,
      `Invalid body parameters: unknown parameter ${shortened(unknown)}, expected ${parameters.join(', ')}`,
    );
  const { uuid } = await cluster.call(
    'filter.set',
    { ...Object.fromEntries(given), ...request.path },
    request.signal,
  );
  return uuid;
}

const set = (method: 'POST' | 'PUT', path: string, about: string): Resource =>
  changes(method, path, about, setFilter, { schema: () => objectOf(properties), result: () => text });

export const filter_resources: readonly Resource[] = [
  get(
    base,
    'Lists job filters: UUIDs and URIs, or all fields with bulk=1',
    async (request, cluster) => {
      const rows = await cluster.rows(request, 'filter', field_sets.filter);
      if (request.query.flag('bulk')) return rows;
      return rows.map(({ uuid }) => ({ uuid, uri: `${base}/${uuid}` }));
    },
    { query: ['bulk'], result: () => shortOrBulk({ uuid: text }, result()) },
  ),
  set('POST', base, 'Creates a job filter and returns its UUID'),
  get(`${base}/{uuid}`, 'Returns one job filter', filterOf, { result }),
  set('PUT', `${base}/{uuid}`, 'Replaces or creates a job filter and returns its UUID'),
  changes(
    'DELETE',
    `${base}/{uuid}`,
    'Removes a job filter',
    async ({ path, signal }, cluster) => cluster.call('filter.delete', { uuid: path['uuid']! }, signal),
    { result: () => ({ type: 'null' }) },
  ),
];
