/** Routes that explain an instance's placement, the loaders that it trusts, and what a job waits for. */
import { having, listOf, text } from '../answer-schema.ts';
import { get, type Resource } from '../resource.ts';

const owner_change = having({
  time: { type: 'number' },
  epoch: { type: 'integer' },
  from: text,
  to: text,
  evidence: { type: 'object', properties: { kind: text, text }, required: ['kind', 'text'] },
});

export const explanation_resources: readonly Resource[] = [
  get(
    '/skein/v1/instances/{name}/why',
    'Explains how an instance came to its node, and what keeps it from failing over',
    ({ path, signal }, cluster) => cluster.call('instance.why', { instance: path['name']! }, signal),
    { access: 'read', result: () => having({ lines: listOf(text), log: listOf(owner_change) }) },
  ),
  get(
    '/skein/v1/instances/{name}/secure-boot',
    'Lists the Secure Boot certificates that an instance has, and those of 2023 that it lacks',
    ({ path, signal }, cluster) => cluster.call('instance.secure-boot', { instance: path['name']! }, signal),
    {
      access: 'read',
      result: () =>
        having({ certificates: { type: ['object', 'null'] }, problem: { type: ['string', 'null'] } }),
    },
  ),
  get(
    '/skein/v1/jobs/{#id}/why',
    'Explains what a job is waiting for or working on',
    ({ path, signal }, cluster) => cluster.call('job.why', { job: Number(path['id']) }, signal),
    { access: 'read', result: () => having({ why: { type: ['string', 'null'] } }) },
  ),
];
