/**
 * Tests API tokens with a real socket, a real state and real queries. Requests for changes are only recorded.
 */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { Command } from '../../../config/commands.ts';
import { accept, init, instanceAdd, refuses, stateWith } from '../../../config/testing/fixtures.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { ApiFailure, type ApiHandler } from '../../base/api/api-server.ts';
import { bindMethods } from '../../base/api/method.ts';
import type { Member } from '../../base/member-types.ts';
import type { ApiMethods } from '../api/api-types.ts';
import { query_methods } from '../query/methods.ts';
import { createClusterApi } from '../rapi/cluster-api.ts';
import { resources } from '../rapi/resources.ts';
import { startRapiServer } from '../rapi/server.ts';
import { permitOp } from './token-ops.ts';
import { makeToken } from './tokens.ts';

async function start(t: TestContext) {
  const env = createTestEnv();
  const state = stateWith(init, instanceAdd('web.shop'), instanceAdd('db.bank'));
  const replica = { status: () => ({ leader: 1, configuration: { voters: [1] } }) };
  const member = {
    env,
    state,
    replica,
    readBarrier: async () => null,
    liveNodes: () => new Map(),
    lags: () => new Map(),
    repairHeld: () => '',
  };
  const submit: ApiHandler = async (params) => {
    const { request_id, jobs } = params as ApiMethods['submit']['params'];
    const full = jobs.map((job) => ({ priority: 0, reason: [], ...job, depends: [] }));
    accept(state, { type: 'job-submit', time: 1, request_id, jobs: full });
    return { jobs: [state.count('jobs')] };
  };
  const known = new Map<string, ApiHandler>([
    ...bindMethods(query_methods, member as unknown as Member),
    ['submit', submit],
    ['events', (_params, { signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve))],
  ]);
  const link = { cut: false };
  const server = await startRapiServer({ host: '127.0.0.1', port: 0 }, null, {
    env,
    cluster: createClusterApi({ get: (name) => known.get(name) ?? (async () => ({})) }, '0', env),
    users: async () => new Map(),
    state: async () => (link.cut ? Promise.reject(new ApiFailure('no-quorum', 'no leader')) : state),
    require_authentication: true,
  });
  t.after(() => server.close());
  const send = (text: string, line: string, body?: unknown) => {
    const [method = '', path] = line.split(' ');
    const headers = { authorization: `Bearer ${text}`, 'content-type': 'application/json' };
    return fetch(`http://127.0.0.1:${server.port}${path}`, { method, headers, body: JSON.stringify(body) });
  };
  function grant(name: string, ...rights: string[]) {
    const { text, secret_hash } = makeToken(name, env);
    const expires = name === 'lasting' ? null : env.wall_s() + 60;
    const token = { name, uuid: env.uuid(), secret_hash, rights, expires };
    accept(state, { type: 'api-token-add', time: 1, token });
    return {
      text,
      status: async (line: string, body?: unknown) => (await send(text, line, body)).status,
      json: async (line: string, body?: unknown) => (await send(text, line, body)).json(),
      revoke: () => accept(state, { type: 'api-token-remove', time: 1, name }),
    };
  }
  return { env, state, link, send, grant };
}

test('a token is refused if it is wrong, revoked or expired, or cannot be checked', async (t) => {
  const { env, link, send, grant } = await start(t);
  const [a, b] = [grant('a', '*:read'), grant('b', '*:read')];
  for (const wrong of [`${a.text}0`, a.text.replace('_a_', '_b_'), 'x'])
    assert.equal((await send(wrong, 'GET /version')).status, 401);
  link.cut = true;
  assert.equal(await a.status('GET /version'), 502);
  link.cut = false;
  const events = await send(a.text, 'GET /skein/v1/events');
  assert.equal(events.status, 200);
  a.revoke();
  assert.equal(await a.status('GET /version'), 401);
  await env.advance(15_000);
  await assert.rejects(events.text(), /terminated/);
  assert.equal(await b.status('GET /version'), 200);
  await env.advance(45_000);
  assert.equal(await b.status('GET /version'), 401);
});

test('a query that is submitted as a job needs both cluster:read and cluster:modify', () => {
  for (const OP_ID of ['OP_QUERY', 'OP_CLUSTER_QUERY', 'OP_CLUSTER_CONFIG_QUERY', 'OP_OS_DIAGNOSE']) {
    const submit = (...rights: string[]) =>
      permitOp({ token: { name: 'a', rights } as never, state: stateWith(init) }, { OP_ID });
    assert.throws(() => submit('cluster:modify'), /lacks cluster:read/);
    assert.throws(() => submit('*:read'), /lacks cluster:modify/);
    assert.deepEqual(submit('cluster:modify', 'cluster:read'), { OP_ID });
  }
});

test('a token needs cluster:modify to set the OS parameter os-image', () => {
  const state = stateWith(init, instanceAdd('web'));
  const osparams = { 'os-image': '/etc/shadow' };
  const one = (op: string) => ({ OP_ID: `OP_INSTANCE_${op}`, instance_name: 'web', osparams });
  const many = { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances: [one('CREATE')] };
  for (const op of [one('CREATE'), one('REINSTALL'), one('SET_PARAMS'), many]) {
    const submit = (...rights: string[]) => permitOp({ token: { name: 'a', rights } as never, state }, op);
    assert.throws(() => submit('instance:*'), /lacks cluster:modify for the OS parameter os-image/);
    assert.deepEqual(submit('instance:*', 'cluster:modify'), op);
  }
});

test('a path in skein_disk_images needs the same right as one in os-image', () => {
  const state = stateWith(init);
  const op = { OP_ID: 'OP_INSTANCE_CREATE', instance_name: 'web', skein_disk_images: ['/srv/disk'] };
  const submit = (...rights: string[]) => permitOp({ token: { name: 'a', rights } as never, state }, op);
  assert.throws(() => submit('instance:*', 'image:*'), /lacks cluster:modify/);
  assert.deepEqual(submit('instance:*', 'cluster:modify'), op);
});

test('a token for instances cannot adopt a volume or choose where a disk is stored', () => {
  const state = stateWith(init, instanceAdd('web'));
  const submit = (op: string, disks: unknown, ...rights: string[]) =>
    permitOp(
      { token: { name: 'a', rights } as never, state },
      { OP_ID: `OP_INSTANCE_${op}`, instance_name: 'web', disks },
    );
  for (const fields of [{ adopt: 'root' }, { size: 64, host: 'gluster.example.org' }]) {
    assert.throws(() => submit('CREATE', [fields], 'instance:*'), /lacks cluster:modify for \S+ of a disk/);
    assert.throws(() => submit('SET_PARAMS', [['add', -1, fields]], 'instance:*'), /of a disk/);
    submit('CREATE', [fields], 'instance:*', 'cluster:modify');
  }
  submit('CREATE', [{ size: 64, mode: 'rw', name: 'root', adopt: null }], 'instance:*');
});

test('a token clones only what it may export, and sees only the snapshots of its instances', async (t) => {
  const { state, grant } = await start(t);
  const clone = (right: string, new_name: string) => () =>
    permitOp(
      { token: { name: 'a', rights: [right] } as never, state },
      { OP_ID: 'OP_INSTANCE_CLONE', instance_name: 'web.shop', new_name },
    );
  assert.throws(clone('instance:modify,create:*.shop', 'b.shop'), /instance:export/);
  assert.throws(clone('instance:modify,create,export:*.shop', 'b.bank'), /instance:create/);
  assert.doesNotThrow(clone('instance:modify,create,export:*.shop', 'b.shop'));
  for (const { uuid, name } of state.list('instances')) {
    const volumes = [{ uuid, disk: uuid, origin: [], dev_type: 'file', size: 1, logical_id: [] }];
    const snapshot = { uuid, name, description: '', instance: uuid, method: 'copy', volumes } as const;
    accept(state, { type: 'snapshot-add', time: 1, snapshot, if_epoch: 1 });
  }
  const answer = await grant('shop', 'instance:read:*.shop').json('GET /2/query/snapshot?fields=name');
  assert.deepEqual((answer as { data: unknown }).data, [[[0, 'web.shop']]]);
});

test('metrics are plain text, and include only what the token may read', async (t) => {
  const { send, grant } = await start(t);
  const answer = await send(grant('shop', 'node:read', 'instance:read:*.shop').text, 'GET /skein/v1/metrics');
  assert.match(answer.headers.get('content-type') ?? '', /^text\/plain/);
  const text = await answer.text();
  assert.match(text, /^skein_node_leader\{node=".+"\} 1$/m);
  assert.match(text, /^skein_instance_status\{name="web.shop",/m);
  assert.doesNotMatch(text, /db.bank|NaN|null|undefined/);
});

test('no resource serves a token whose rights are about something else', async (t) => {
  const { grant } = await start(t);
  const [none, all] = [grant('none', 'network:use:x'), grant('lasting', '*:*', 'instance:console')];
  await all.status('PUT /2/redistribute-config');
  const bodies: Record<string, unknown> = {
    '/2/instances': { __version__: 1, name: 'a' },
    '/2/instances-multi-alloc': { instances: [] },
    '/2/nodes/{name}/role': 'drained',
    '/skein/v1/jobs': { ops: [{ OP_ID: 'OP_BALANCE_RUN' }] },
    '/skein/v1/dry-runs': { ops: [{ OP_ID: 'OP_BALANCE_RUN' }] },
  };
  const others: string[] = [];
  for (const { method, path } of resources.filter(({ own_account }) => !own_account)) {
    const filled = path
      .replace('query/{name}', 'query/node')
      .replace('{method}', 'queue.info')
      .replace(/\{#\w+\}/, '1')
      .replace(/\{\w+\}/, 'db.bank');
    const line = `${method} ${filled}?fields=name&output_fields=name&storage_type=file&name=a&node=a`;
    const body = method === 'GET' ? undefined : bodies[path];
    assert.notEqual(await all.status(line, body), 403, line);
    const status = await none.status(line, body);
    if (status !== 403) others.push(`${status} ${filled}`);
  }
  assert.deepEqual(others, [
    '200 /',
    '200 /2',
    '200 /version',
    '200 /2/features',
    '200 /2/jobs',
    '404 /2/jobs/1',
    '400 /2/jobs/1/wait',
    '200 /2/query/node/fields',
    '404 /skein/v1/jobs/1/events',
    '200 /skein/v1/openapi.json',
  ]);
});

test('a token for some instances cannot reach other instances or the host', async (t) => {
  const { state, grant } = await start(t);
  const shop = grant(
    'shop',
    'instance:*:*.shop',
    'instance:create:instance-*',
    'instance:read:db.bank',
    'network:use:lan',
  );
  const other = 'instance-db.bank';
  assert.ok(state.get('instances', other));
  const create = (more: object) =>
    ['POST /2/instances', { __version__: 1, name: 'a.shop', ...more }] as const;
  const modify = (body: object) => ['PUT /2/instances/web/modify', body] as const;
  const refused: readonly (readonly [string, unknown?])[] = [
    ...['db', 'db.bank', other, 'none.shop'].map((word) => [`DELETE /2/instances/${word}`] as const),
    ['PUT /2/instances/db/tags?tag=a'],
    ['PUT /2/instances/web/rename', { new_name: 'web.bank' }],
    ['POST /2/instances-multi-alloc', { instances: [{ name: 'a.shop' }, { name: 'a.bank' }] }],
    modify({ instance_uuid: other }),
    modify({ custom_hvparams: { kernel_path: '/etc/shadow' } }),
    modify({ nics: [['add', -1, { link: 'br0' }]] }),
    modify({ hvparams: { usb_devices: 'host:1.2' } }),
    modify({ hvparams: { use_chroot: false } }),
    create({ hvparams: { floppy_image_path: '/etc/shadow' } }),
    modify({ conflicts_check: false }),
    modify({ constructor: 1 }),
    modify({ priority: -20 }),
    modify({ depends: [[7, []]] }),
    create({ name: other }),
    create({ mode: 'import' }),
    create({ src_path: 'db.bank' }),
    create({ nics: [{ network: 'wan' }] }),
    create({ nics: [{ network: { toString: 1 } }] }),
  ];
  for (const asked of refused) assert.equal(await shop.status(...asked), 403, JSON.stringify(asked));
  assert.equal(state.count('jobs'), 0);
  assert.equal(await shop.status(...modify({ beparams: { vcpus: 2 }, hvparams: {}, force: false })), 200);
  assert.equal(state.list('jobs')[0]?.ops[0]?.input['instance_name'], 'instance-web.shop');
  assert.equal(await shop.status(...create({ nics: [{ network: 'lan' }], forthcoming: false })), 200);
});

test('opcodes that are submitted directly need the same rights, and internal ones are refused', async (t) => {
  const { state, grant } = await start(t);
  const [shop, root] = [grant('shop', 'instance:read,modify:*.shop'), grant('root', '*:*')];
  const post = (who: typeof shop, ...ops: unknown[]) => who.status('POST /skein/v1/jobs', { ops });
  const eject = { OP_ID: 'OP_INSTANCE_EJECT', instance_name: 'web' };
  for (const op of [
    { ...eject, instance_name: 'db' },
    { ...eject, instance_uuid: 'instance-db.bank' },
    { ...eject, priority: -20 },
    { ...eject, OP_ID: 'OP_INSTANCE_STARTUP' },
    { ...eject, OP_ID: 'OP_INSTANCE_REINSTALL' },
    { OP_ID: 'OP_INSTANCE_QUERY_DATA', instances: [] },
    { OP_ID: 'OP_IMAGE_ADD', image_name: 'a', source: '/srv/a.img' },
  ])
    assert.equal(await post(shop, eject, op), 403, JSON.stringify(op));
  for (const id of ['TEST_DELAY', 'HOOKS_RUN', 'RESTRICTED_COMMAND', 'CLUSTER_DESTROY', 'INSTANCE_REMAKE'])
    assert.equal(await post(root, { OP_ID: `OP_${id}` }), 403, id);
  assert.equal(await post(root, { ...eject, OP_ID: 'OP_INSTANCE_STARTUP', skein_repair: {} }), 403);
  const forged = { ...eject, reason: [['skein:token', 'other', 0]] };
  for (const op of [forged, null, {}, { OP_ID: 'OP_NONE' }, { OP_ID: 'OP_TAGS_SET', kind: 'job' }])
    assert.equal(await post(root, op), 400, JSON.stringify(op));
  assert.equal(await post(root), 400);
  assert.equal(state.count('jobs'), 0);
  assert.equal(await post(shop, eject), 200);
  assert.deepEqual(state.list('jobs')[0]?.ops[0]?.input, { ...eject, instance_name: 'instance-web.shop' });
  assert.equal(await shop.status('GET /skein/v1/instances/web/why'), 200);
  assert.equal(await shop.status('GET /skein/v1/instances/db/why'), 403);
});

test('a token sees only its own instances and jobs in lists and queries', async (t) => {
  const { grant } = await start(t);
  const [shop, bank] = [grant('shop', 'instance:*:*.shop'), grant('bank', 'instance:*:*.bank')];
  assert.deepEqual(await shop.json('GET /2/instances'), [{ id: 'web.shop', uri: '/2/instances/web.shop' }]);
  const found = (await shop.json('PUT /2/query/instance', { fields: ['uuid'] })) as { data: unknown };
  assert.deepEqual(found.data, [[[0, 'instance-web.shop']]]);
  assert.equal(await shop.status('GET /2/instances/db.bank'), 404);
  for (const kind of ['disk', 'tag', 'lock', 'export'])
    assert.equal(await shop.status(`GET /2/query/${kind}?fields=name`), 403);
  await bank.status('PUT /2/instances/db/startup');
  await shop.status('PUT /2/instances/web/startup');
  assert.deepEqual(await shop.json('GET /2/jobs'), [{ id: 2, uri: '/2/jobs/2' }]);
  assert.deepEqual(
    [await shop.status('DELETE /2/jobs/1'), await shop.status('DELETE /2/jobs/2')],
    [403, 200],
  );
  shop.revoke();
  assert.deepEqual(await grant('shop', 'node:read').json('GET /2/jobs'), []);
});

test('a token with an invalid right or an existing name is refused', () => {
  const state = stateWith(init);
  const token = { name: 'a', uuid: 'u', secret_hash: '0'.repeat(64), expires: null };
  const add = (right: string): Command => ({
    type: 'api-token-add',
    time: 1,
    token: { ...token, rights: [right] },
  });
  for (const right of [
    'node',
    'vm:read',
    'node:export',
    'node:read:',
    'node:read:*a*',
    'job:read:1',
    '*:*:a',
  ])
    refuses(state, add(right), 'invalid', /invalid right .*: expected/);
  accept(state, add('node:read'));
  refuses(state, add('*:*'), 'exists', /token a/);
});
