/** `/skein/v1/health`: the current problems of the cluster, its quorum, capacity and redundancy. */
import type { Health, Problem } from '../../health/health-types.ts';
import { having, listOf, text } from '../answer-schema.ts';
import { get, type Resource } from '../resource.ts';

type Schemas<T> = Readonly<Record<keyof T, object>>;

const whole = { type: 'integer' };
const number = { type: 'number' };
const flag = { type: 'boolean' };
const orNull = (type: string) => ({ type: [type, 'null'] });
const counts = (...names: readonly string[]) =>
  having(Object.fromEntries(names.map((name) => [name, whole])));
const withOptional = (required: Record<string, object>, optional: Record<string, object>) => ({
  ...having(required),
  properties: { ...required, ...optional },
});
const amount = having({ used: number, total: number });

const problem: Schemas<Omit<Problem, 'reason' | 'checked_s'>> = {
  id: text,
  kind: text,
  severity: { enum: ['warning', 'critical'] },
  subject: having({ type: { enum: ['cluster', 'node', 'instance'] }, name: text }),
  text,
  next: text,
  command: orNull('string'),
  since: orNull('number'),
  runbook: orNull('string'),
};

const optional = { reason: text, checked_s: whole };

const flat_problem = withOptional(problem, optional);

const health: Schemas<Health> = {
  cluster: text,
  node: text,
  time: number,
  status: { enum: ['ok', 'warning', 'critical'] },
  stale_s: orNull('number'),
  require_authentication: flag,
  quorum: having({
    ok: flag,
    leader: orNull('string'),
    needed: whole,
    voters: listOf(having({ name: text, reachable: flag })),
  }),
  problems: listOf(flat_problem),
  problems_omitted: whole,
  failures: listOf(
    withOptional(problem, { ...optional, effects: listOf(flat_problem), effects_omitted: whole }),
  ),
  failures_omitted: whole,
  nodes: counts('total', 'online', 'drained', 'offline', 'unreachable'),
  instances: counts('total', 'running', 'stopped', 'down', 'unknown'),
  capacity: { anyOf: [having({ memory_mib: amount, vcpus: amount, storage_mib: amount }), { type: 'null' }] },
  redundancy: withOptional(
    { survives: orNull('boolean'), failing: listOf(text), time: orNull('number') },
    { unprotected: having({ count: whole, first: listOf(text) }) },
  ),
};

export const health_resource: Resource = {
  ...get(
    '/skein/v1/health',
    'Returns the current problems, the quorum, the capacity and N+1 redundancy',
    (request, cluster) => cluster.call('health', {}, request.signal),
    { access: 'read', result: () => having(health) },
  ),
  stale_ok: true,
};
