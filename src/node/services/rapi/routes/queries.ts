/** The routes under `/2/query`. */

import { HttpError, shortened } from '../../../base/api/http-error.ts';
import { type QueryKind, query_kinds } from '../../query/fields/index.ts';
import type { QueryFilter } from '../../query/types.ts';
import { definitions, having, listOf } from '../answer-schema.ts';
import { objectOf } from '../body-schema.ts';
import { dictBody, type RapiRequest } from '../request.ts';
import { get, type Resource } from '../resource.ts';

function kindOf({ path }: RapiRequest): QueryKind {
  const kind = query_kinds.find((each) => each === path['name']);
  if (kind) return kind;
  throw new HttpError(404, 'Not Found');
}

function fieldsOf(request: RapiRequest, given: unknown): readonly string[] {
  const fields = given ?? request.query.list('fields');
  if (fields === null) throw new HttpError(400, "Missing 'fields' query argument");
  if (Array.isArray(fields) && fields.every((field) => typeof field === 'string')) return fields;
  throw new HttpError(400, `Invalid 'fields': ${shortened(fields)}, expected a list of names`);
}

const query: Resource['answer'] = async (request, cluster) => {
  const body = request.body === undefined ? {} : dictBody(request.body);
  const { qfilter = body['filter'] ?? null } = body;
  if (qfilter !== null && !Array.isArray(qfilter))
    throw new HttpError(400, `Invalid 'qfilter': ${shortened(qfilter)}, expected a list or null`);
  const fields = fieldsOf(request, body['fields']);
  // Ganeti's clients know Skein's disk template `mirror` as `drbd`. With `native`, it keeps its own name.
  const ganeti = !request.query.flag('native');
  const params = { what: kindOf(request), fields, filter: qfilter as QueryFilter | null, ganeti };
  const { data, fields: found } = await cluster.call('query2', params, request.signal);
  return { data, fields: found };
};

const status = { enum: [0, 1, 2, 3, 4], description: 'Normal, unknown field, no data, unavailable, offline' };
const result = () =>
  having({ fields: definitions, data: listOf(listOf({ type: 'array', prefixItems: [status, {}] })) });

export const query_resources: readonly Resource[] = [
  get('/2/query/{name}', 'Queries fields of all objects of one resource type', query, {
    access: 'read',
    query: ['fields', 'native'],
    result,
  }),
  {
    ...get('/2/query/{name}', 'Queries fields of the objects that match the filter in the body', query, {
      access: 'read',
      query: ['native'],
      result,
    }),
    method: 'PUT',
    schema: () =>
      objectOf({
        fields: { type: 'array', items: { type: 'string' } },
        qfilter: { type: ['array', 'null'] },
      }),
  },
  get(
    '/2/query/{name}/fields',
    'Lists the fields of a resource type',
    async (request, cluster) => {
      const fields = request.query.list('fields');
      const params = { what: kindOf(request), ...(fields === null ? {} : { fields }) };
      return cluster.call('query.fields', params, request.signal);
    },
    { query: ['fields'], result: () => having({ fields: definitions }) },
  ),
];
