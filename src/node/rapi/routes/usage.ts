/** The resources for what hosts and guests use, and how much of that a token may see. */
import { isAmong, namesAllowed } from '../../../config/access/api-token.ts';
import { type Bearer, lacks, pinned } from '../../access/token-ops.ts';
import type { ApiMethods } from '../../api/api-types.ts';
import type { NodeFacts } from '../../monitor/prometheus/fact-types.ts';
import {
  type History,
  instance_series,
  max_history_s,
  node_series,
  type Usage,
} from '../../monitor/usage-types.ts';
import { having, listOf, text } from '../answer-schema.ts';
import { HttpError } from '../http-error.ts';
import { type RapiRequest, shortened } from '../request.ts';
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
          ...{ step_s: number, time: listOf(number), unreachable: listOf(text) },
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

function mayRead({ token }: Bearer, kind: 'node' | 'instance'): (name: string) => boolean {
  const allowed = namesAllowed(token.rights, kind, 'read');
  return (name) => isAmong(name, allowed);
}

/** @throws HttpError 403 if the token may read neither a node nor an instance */
function needSomething(who: Bearer): void {
  const kinds = ['node', 'instance'] as const;
  if (kinds.every((kind) => namesAllowed(who.token.rights, kind, 'read').length === 0))
    throw lacks(who, 'instance', 'read', 'any of them');
}

export async function guardNodeFacts(who: Bearer, pass: () => Promise<unknown>): Promise<NodeFacts> {
  needSomething(who);
  const facts = (await pass()) as NodeFacts;
  const isInstance = mayRead(who, 'instance');
  return {
    ...facts,
    host: mayRead(who, 'node')(facts.node) ? facts.host : null,
    instances: facts.instances.filter(({ name }) => isInstance(name)),
  };
}

export async function guardUsage(who: Bearer, pass: () => Promise<unknown>): Promise<Usage> {
  needSomething(who);
  const { time, unreachable, nodes, instances } = (await pass()) as Usage;
  const [isNode, isInstance] = [mayRead(who, 'node'), mayRead(who, 'instance')];
  return {
    time,
    unreachable: unreachable.filter(isNode),
    nodes: nodes.filter(({ name }) => isNode(name)),
    instances: instances.filter(({ name }) => isInstance(name)),
  };
}

/** @throws HttpError 403 unless the token may read the node or instance */
export async function guardHistory(
  who: Bearer,
  params: ApiMethods['usage.history']['params'],
  pass: (params: object) => Promise<unknown>,
): Promise<History> {
  const found = (await pass({ ...params, name: pinned(who, params.kind, 'read', params.name) })) as History;
  return { ...found, unreachable: found.unreachable.filter(mayRead(who, 'node')) };
}
