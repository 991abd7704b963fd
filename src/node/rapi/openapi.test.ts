/** The description, read by another's validator, against what opcodes take. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { opcodes } from '../../ops/opcodes/registry.ts';
import { paramsOf } from '../../ops/params.ts';
import { describeApi } from './openapi.ts';
import { resources } from './resources.ts';

const { paths } = JSON.parse(JSON.stringify(describeApi(resources, '0')));
const schemaOf = (method: string, path: string) =>
  paths[path][method].requestBody?.content['application/json'].schema;

test('a body has the parameters of its opcode, but for those that the address says', () => {
  const grow = ['post', '/2/instances/{name}/disk/{disk}/grow'] as const;
  const one = {
    name: 'a',
    os: 'noop',
    mode: 'create',
    disk_template: 'drbd',
    disks: [{ size: 1 }],
    nics: [],
  };
  for (const [method, path, body, good] of [
    [...grow, { amount: 8, absolute: true }, true],
    [...grow, {}, false],
    [...grow, { amount: 8, absolute: 'yes' }, false],
    [...grow, { amount: 8, disk: 0 }, false],
    ['post', '/2/instances', { ...one, __version__: 1 }, true],
    ['post', '/2/instances', one, false],
    ['post', '/2/instances-multi-alloc', { instances: [one] }, true],
    ['post', '/2/instances-multi-alloc', { instances: [{ ...one, mode: 'x' }] }, false],
    ['put', '/2/nodes/{name}/role', 'drained', true],
  ] as const)
    assert.equal(
      z.fromJSONSchema(schemaOf(method, path)).safeParse(body).success,
      good,
      JSON.stringify(body),
    );
  assert.equal(schemaOf('put', '/2/instances/{name}/startup'), undefined);
});

test('no schema refuses a value that its parameter takes', () => {
  const values = [
    null,
    true,
    0,
    -1,
    1.5,
    64,
    '',
    'a',
    '1g',
    'live',
    [],
    ['a'],
    [0],
    [{}],
    {},
    { a: 1 },
    { a: {} },
  ];
  for (const id of new Set(resources.flatMap((resource) => resource.opcodes))) {
    for (const [name, { schema = {}, read }] of Object.entries(paramsOf(opcodes.get(id)!))) {
      const described = z.fromJSONSchema(schema as never);
      const wrong = values.filter(
        (value) => !described.safeParse(value).success && read(value) !== undefined,
      );
      assert.deepEqual(wrong, [], `${id} ${name}`);
    }
  }
});
