/** The routes that report the resource usage of hosts and guests. */
import { HttpError, shortened } from '../../../base/api/http-error.ts';
import { instance_series, max_history_s, node_series } from '../../monitor/usage-types.ts';
import { having, listOf, text } from '../answer-schema.ts';
import type { RapiRequest } from '../request.ts';
import { get, type Resource } from '../resource.ts';

const default_history_s = 3_600;

const number = { type: 'number' };
const figure = { type: ['number', 'null'] };
const each = (names: readonly string[], schema: object) =>
  Object.fromEntries(names.map((name) => [name, schema]));

const usageSchema = () => {
  const common = { name: text, uuid: text, time: number };
  const pools = listOf(having({ type: text, name: text, total_bytes: number, free_bytes: number }));
  return having({
    time: number,
    unreachable: listOf(text),
    nodes: listOf(having({ ...common, cpus: number, pools, ...each(node_series, figure) })),
    instances: listOf(having({ ...common, node: text, vcpus: number, ...each(instance_series, figure) })),
  });
};

function secondsOf({ query }: RapiRequest): number {
  const given = query.text('seconds') ?? String(default_history_s);
  if (/^[1-9]\d{0,5}$/.test(given) && Number(given) <= max_history_s) return Number(given);
  throw new HttpError(
    400,
    `seconds is ${shortened(given)}, expected a whole number from 1 to ${max_history_s}`,
  );
}

function history(kind: 'node' | 'instance', series: readonly string[]): Resource {
  return get(
    `/skein/v1/${kind}s/{name}/history`,
    `Returns what the ${kind} has used during the last seconds, up to a day`,
    async (request, cluster) => {
      const params = { kind, name: request.path['name']!, seconds: secondsOf(request) };
      return await cluster.call('usage.history', params, request.signal);
    },
    {
      access: 'read',
      query: ['seconds'],
      result: () =>
        having({
          step_s: number,
          time: listOf(number),
          unreachable: listOf(text),
          series: having(each(series, listOf(figure))),
        }),
    },
  );
}

export const usage_resources: readonly Resource[] = [
  get(
    '/skein/v1/usage',
    'Returns what each node and running instance uses now',
    ({ signal }, cluster) => cluster.call('usage', {}, signal),
    { access: 'read', result: usageSchema },
  ),
  history('node', node_series),
  history('instance', instance_series),
].map((resource) => ({ ...resource, stale_ok: true }));
