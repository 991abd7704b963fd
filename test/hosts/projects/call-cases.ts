/** Generates parameters for any API method from its schema, filled with the objects of one owner. */
import type { ZodObject } from 'zod';
import { api_methods } from '../../../src/node/services/api/api-methods.ts';
import { query_kinds } from '../../../src/node/services/query/fields/index.ts';
import type { Owner } from './world.ts';

/**
 * Returns several sets of parameters. The first has only the required ones, and each further set adds one
 * optional parameter.
 */
export function paramsFor(method: string, { name, instance, job, upload }: Owner): readonly object[] {
  if (method === 'query')
    return query_kinds.flatMap((resource) => {
      const object = resource === 'instance' ? instance : resource === 'job' ? String(job) : name;
      return [{ resource }, { resource, names: [object] }, { resource, names: [`${object}*`], stale: true }];
    });
  const values: Record<string, unknown> = {
    instance,
    job,
    id: upload,
    project: name,
    target: name,
    group: name,
    object: instance,
    user: name,
    name: method === 'usage.history' ? instance : name,
    node: 'n1',
    kind: 'instance',
    what: 'job',
    seconds: 60,
    from: '192.0.2.1',
    to: instance,
    protocol: 'icmp',
    path: '/',
    request_id: `of-owner-${job}`,
    attach: true,
    check: true,
    archived: true,
    targets_only: true,
    os: true,
    brief: false,
    jobs: [{ ops: [{ OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: instance }] }],
  };
  const { shape = {} } = api_methods[method as keyof typeof api_methods].params as ZodObject;
  const known = Object.keys(shape).filter((key) => key in values);
  const required = known.filter((key) => !shape[key].safeParse(undefined).success);
  const optional = known.filter((key) => !required.includes(key));
  return [required, ...optional.map((key) => [...required, key])].map((keys) =>
    Object.fromEntries(keys.map((key) => [key, values[key]])),
  );
}
