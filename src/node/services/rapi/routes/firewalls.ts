/** Routes for security groups. */
import {
  firewall_check,
  firewall_counters,
  firewall_log,
  firewall_status,
  firewall_totals,
} from '../../api/firewall-types.ts';
import { firewall_fields } from '../../query/fields/firewall-fields.ts';
import { listOf, rowOf } from '../answer-schema.ts';
import type { RapiRequest } from '../request.ts';
import { get, type Resource, submits } from '../resource.ts';
import { typedRoute } from '../typed-route.ts';
import { findRow } from './listing.ts';

const base = '/skein/v1/firewalls';
const fields = firewall_fields.map(({ name }) => name);
const row = () => rowOf('firewall', fields);
const named = { query: ['dry-run'], fixed: ({ path }: RapiRequest) => ({ firewall_name: path['name'] }) };
const check_args = ['from', 'to', 'protocol', 'port', 'service'];

export const firewall_resources: readonly Resource[] = [
  get(base, 'Lists the security groups', (request, cluster) => cluster.rows(request, 'firewall', fields), {
    access: 'read',
    result: () => listOf(row()),
  }),
  submits('POST', base, {
    opcode: 'OP_FIREWALL_ADD',
    about: 'Creates a security group',
    query: ['dry-run'],
    body: true,
    renamed: { name: 'firewall_name' },
    fixed: () => ({}),
  }),
  get(
    `${base}/{name}`,
    'Returns a security group',
    (request, cluster) => findRow(request, cluster, 'firewall', fields),
    { access: 'read', result: row },
  ),
  submits('PUT', `${base}/{name}`, {
    ...named,
    opcode: 'OP_FIREWALL_SET_PARAMS',
    about: 'Adds, removes or replaces the rules of a security group',
    body: true,
  }),
  submits('DELETE', `${base}/{name}`, {
    ...named,
    opcode: 'OP_FIREWALL_REMOVE',
    about: 'Removes a security group that is not in use',
  }),
  typedRoute(
    'GET /skein/v1/firewall/counters',
    'Returns how often the rules have matched, over all running instances',
    { result: firewall_totals },
    ({ signal }, _body, cluster) => cluster.call('firewall.totals', {}, signal),
  ),
  typedRoute(
    'GET /skein/v1/instances/{name}/firewall/counters',
    'Returns how often each rule of an instance has matched',
    { result: firewall_counters },
    ({ path, signal }, _body, cluster) =>
      cluster.call('firewall.counters', { instance: path['name']! }, signal),
  ),
  typedRoute(
    'GET /skein/v1/instances/{name}/firewall/log',
    'Watches an instance, and returns the packets that were dropped since the cursor',
    { query: ['cursor'], result: firewall_log },
    ({ path, query, signal }, _body, cluster) =>
      cluster.call('firewall.log', { instance: path['name']!, cursor: query.text('cursor') ?? '' }, signal),
  ),
  typedRoute(
    'GET /skein/v1/firewall/status',
    'Returns the filters that each node enforces',
    { result: firewall_status },
    ({ signal }, _body, cluster) => cluster.call('firewall.status', {}, signal),
  ),
  typedRoute(
    'GET /skein/v1/firewall-check',
    'Explains whether a connection is allowed, and by which rule',
    { query: check_args, result: firewall_check },
    ({ query, signal }, _body, cluster) => {
      const [from = '', to = '', protocol = '', port, service] = check_args.map((name) => query.all(name)[0]);
      return cluster.call(
        'firewall.check',
        { from, to, protocol, ...(port && { port: Number(port) }), ...(service && { service }) },
        signal,
      );
    },
  ),
];
