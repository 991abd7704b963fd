/**
 * Tests the OpenAPI description with a third-party validator, against the parameters that the opcodes accept.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as z from 'zod';
import { opcodes } from '../../../ops/opcodes/registry.ts';
import { paramsOf } from '../../../ops/params.ts';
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
    ['post', '/2/instances', { ...one, __version__: 1, disks: [{ size: '1g', vg: null }] }, true],
    ['post', '/2/instances', { ...one, __version__: 1, disks: [{ size: 1, mode: 'x' }] }, false],
    ['post', '/2/instances', { ...one, __version__: 1, nics: [{ adress: 'pool' }] }, false],
    [
      'put',
      '/2/instances/{name}/modify',
      {
        nics: [
          ['add', -1, { ip: 'pool' }],
          [0, { link: 'br1' }],
        ],
      },
      true,
    ],
    ['put', '/2/instances/{name}/modify', { disks: [['add', -1, { size: true }]] }, false],
    ['put', '/2/modify', { ipolicy: { std: { 'cpu-count': 2 }, 'vcpu-ratio': 'default' } }, true],
    ['put', '/2/modify', { ipolicy: { minmax: [{ min: {} }] } }, false],
    ['post', '/2/instances-multi-alloc', { instances: [one] }, true],
    ['post', '/2/instances-multi-alloc', { instances: [{ ...one, mode: 'x' }] }, false],
    ['post', '/skein/v1/jobs', { ops: [{ OP_ID: 'OP_NODE_UNDRAIN', node_name: 'a' }] }, true],
    ['post', '/skein/v1/jobs', { ops: [{ OP_ID: 'OP_IMAGE_ADD', image_name: 'a' }] }, false],
    [
      'post',
      '/skein/v1/jobs',
      { ops: [{ OP_ID: 'OP_IMAGE_ADD', image_name: 'a', source: '/a', copies: 'x' }] },
      false,
    ],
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
    [{ name: 'a' }],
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

test('every field of an object in an answer has a type, and so have events', () => {
  const answerOf = (path: string, type = 'application/json') =>
    paths[path].get.responses[200].content[type].schema;
  const objects = [
    'instances/{name}',
    'nodes/{name}',
    'groups/{name}',
    'networks/{name}',
    'jobs/{id}',
    'filters/{uuid}',
  ];
  for (const path of objects) {
    const fields: [string, object][] = Object.entries(answerOf(`/2/${path}`).properties);
    assert.deepEqual(
      fields.flatMap(([name, schema]) => ('type' in schema || 'anyOf' in schema ? [] : name)),
      [],
      path,
    );
  }
  const { contentSchema } = answerOf('/skein/v1/events', 'text/event-stream').items.properties.data;
  const event = { index: 7, time: 1.5, kind: 'node', name: 'n1', text: 'joined' };
  assert.ok(z.fromJSONSchema(contentSchema).safeParse(event).success);
  assert.ok(!z.fromJSONSchema(contentSchema).safeParse({ ...event, index: 'x' }).success);
});
