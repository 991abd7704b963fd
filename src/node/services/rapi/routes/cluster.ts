/** The remote API routes for the cluster itself, such as `/2/info` and `/2/modify`. */

import type { Cluster } from '../../../../config/model.ts';
import { HttpError } from '../../../base/api/http-error.ts';
import { installableOs } from '../../query/os-survey.ts';
import { infoSchema, listOf, rowOf, text } from '../answer-schema.ts';
import type { ClusterApi } from '../cluster-api.ts';
import { dictBody, type RapiRequest } from '../request.ts';
import { get, type Resource, submits } from '../resource.ts';
import { clusterInfo } from './cluster-info.ts';
import { tagging } from './listing.ts';

const features = [
  'node-migrate-reqv1',
  'instance-create-reqv1',
  'node-evac-res1',
  'instance-reinstall-reqv1',
];

const os_fields = [
  'name',
  'valid',
  'variants',
  'parameters',
  'api_versions',
  'blacklisted',
  'hidden',
  'trusted',
];

const constant = (path: string, about: string, value: unknown, schema: object) =>
  get(path, about, async () => value, { result: () => schema });

async function clusterOf({ signal }: RapiRequest, cluster: ClusterApi) {
  const { rows } = await cluster.call('query', { resource: 'cluster' }, signal);
  return rows[0] as unknown as Cluster & { readonly master: string | null };
}

async function operatingSystems(request: RapiRequest, cluster: ClusterApi): Promise<unknown> {
  const settings = await clusterOf(request, cluster);
  const rows = await cluster.rows(request, 'os', os_fields);
  if (request.query.flag('bulk')) return rows;
  return installableOs(settings, rows);
}

const modify = submits('PUT', '/2/modify', {
  opcode: 'OP_CLUSTER_SET_PARAMS',
  about: 'Modifies cluster parameters',
  body: true,
  fixed: ({ body }) => {
    if (Object.hasOwn(dictBody(body), 'compression_tools'))
      throw new HttpError(403, "The parameter 'compression_tools' cannot be changed over the remote API");
    return {};
  },
});

export const cluster_resources: readonly Resource[] = [
  constant('/', 'Nothing', null, { type: 'null' }),
  constant('/2', 'Nothing', null, { type: 'null' }),
  constant('/version', 'Remote API version', 2, { type: 'integer' }),
  constant('/2/features', 'Optional features that this server supports', features, listOf(text)),
  get(
    '/2/info',
    'Cluster information',
    async (request, cluster) => {
      const found = await clusterOf(request, cluster);
      return clusterInfo(found, found.master, cluster.version);
    },
    { result: infoSchema },
  ),
  get('/2/os', 'Operating systems that can be installed on every node', operatingSystems, {
    query: ['bulk'],
    result: () => ({ anyOf: [listOf(text), listOf(rowOf('os', os_fields))] }),
  }),
  submits('PUT', '/2/redistribute-config', {
    opcode: 'OP_CLUSTER_REDIST_CONF',
    about: 'Does nothing: the configuration is always replicated to every node',
    fixed: () => ({}),
  }),
  modify,
  ...tagging('/2/tags', 'cluster', async (request, cluster) => (await clusterOf(request, cluster)).tags),
];
