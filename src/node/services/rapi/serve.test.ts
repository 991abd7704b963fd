/** Tests the remote API over a real socket, with a fake cluster that only records the requests. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createState } from '../../../config/store/state.ts';
import { because } from '../../../errors/error-info.ts';
import { opcodes } from '../../../ops/opcodes/registry.ts';
import { createTestEnv, settled } from '../../../runtime/testing/env.ts';
import { savedForms } from '../../../text/testing/variants.ts';
import { ApiFailure, type ApiHandler } from '../../base/api/api-server.ts';
import { parseUsers } from '../access/users.ts';
import { createClusterApi } from './cluster-api.ts';
import { resources } from './resources.ts';
import { startRapiServer } from './server.ts';

interface Asked {
  readonly method?: string;
  readonly body?: unknown;
  readonly user?: string | null;
  readonly headers?: Readonly<Record<string, string>>;
  /** The source address of the request. */
  readonly local?: string;
}
interface Answer {
  readonly status: number;
  readonly body: unknown;
  readonly headers: Readonly<Record<string, unknown>>;
}
type Jobs = readonly { readonly ops: readonly Record<string, unknown>[]; readonly [key: string]: unknown }[];

async function start(t: TestContext, more: Readonly<Record<string, ApiHandler>> = {}, strict = false) {
  const submitted: { readonly request_id: string; readonly jobs: Jobs }[] = [];
  const methods = new Map<string, ApiHandler>([
    [
      'submit',
      async (params) => {
        submitted.push(params as (typeof submitted)[number]);
        return { jobs: [submitted.length] };
      },
    ],
    ['query2', async () => ({ fields: [], data: [] })],
    ['query', async () => ({ rows: [{ drbd_enabled: false }] })],
    ...Object.entries(more),
  ]);
  const env = createTestEnv();
  const { users } = parseUsers('w pw write\nr pw read\nn pw');
  const server = await startRapiServer({ host: '127.0.0.1', port: 0 }, null, {
    env,
    cluster: createClusterApi(methods, '0', env),
    users: async () => users,
    state: async () => createState(),
    require_authentication: strict,
  });
  t.after(() => server.close());
  const ask = (path: string, { method = 'GET', body, user = 'w', headers = {}, local }: Asked = {}) =>
    new Promise<Answer>((resolve, reject) => {
      const text =
        body === undefined
          ? ''
          : typeof body === 'string' || Buffer.isBuffer(body)
            ? body
            : JSON.stringify(body);
      const own: Record<string, string> = { 'content-length': String(Buffer.byteLength(text)) };
      if (text !== '') own['content-type'] = 'application/json';
      if (user !== null) own['authorization'] = `Basic ${Buffer.from(`${user}:pw`).toString('base64')}`;
      const where = { host: '127.0.0.1', port: server.port, localAddress: local, agent: false };
      const options = { ...where, path, method, headers: { ...own, ...headers } };
      httpRequest(options, (response) => {
        const chunks: Buffer[] = [];
        response.on('data', (chunk: Buffer) => chunks.push(chunk));
        response.on('end', () => {
          const text = Buffer.concat(chunks).toString();
          try {
            const body: unknown = JSON.parse(text);
            resolve({ status: response.statusCode ?? 0, body, headers: response.headers });
          } catch {
            reject(new Error(`${method} ${path}: ${response.statusCode} ${text}`));
          }
        });
      })
        .on('error', reject)
        .end(text);
    });
  return { env, submitted, ask, port: server.port };
}

test('anonymous clients, readers and writers each get only the access that they are allowed', async (t) => {
  const { ask } = await start(t);
  const status = async (path: string, asked: Asked) => (await ask(path, asked)).status;
  assert.equal(await status('/version', { user: null }), 200);
  assert.equal(await status('/version', { user: 'stranger' }), 401);
  assert.equal(await status('/2/tags?tag=a', { method: 'PUT', user: null }), 401);
  assert.equal(await status('/2/tags?tag=a', { method: 'PUT', user: 'r' }), 403);
  assert.equal(await status('/2/tags?tag=a', { method: 'PUT' }), 200);
  assert.equal(await status('/2/query/node', { user: 'n' }), 403);
  assert.equal(await status('/2/query/node', { user: 'r' }), 400);
  const refused = await ask('/2/jobs/1/wait', { user: null });
  assert.equal(refused.headers['www-authenticate'], 'Basic realm="Ganeti Remote API"');
  assert.deepEqual(refused.body, {
    code: 401,
    message: 'Unauthorized',
    explain: 'No permission -- see authorization schemes',
  });
});

test('every route that changes something needs write access, and none submits a job anonymously', () => {
  for (const { method, path, access, opcodes } of resources) {
    const only_asks = method === 'GET' || path === '/2/query/{name}';
    assert.ok(
      access === 'write' || (only_asks && (access === 'read' || opcodes.length === 0)),
      `${method} ${path}`,
    );
  }
});

test('anonymous requests are refused if authentication is required', async (t) => {
  const { ask } = await start(t, {}, true);
  assert.equal((await ask('/version', { user: null })).status, 401);
  assert.equal((await ask('/version', { user: 'n' })).status, 200);
});

test('a body is read however it was saved, or refused with the cause', async (t) => {
  const { ask, submitted } = await start(t);
  const text = '{"group_name": "büro"}\n';
  const post = (body: Buffer) =>
    ask('/2/groups', { method: 'POST', body, headers: { connection: 'keep-alive' } });
  for (const [form, body] of Object.entries(savedForms(text))) {
    assert.equal((await post(body)).status, 200, form);
    assert.equal(submitted.pop()?.jobs[0]?.ops[0]?.['group_name'], 'büro', form);
  }
  const latin1 = await post(Buffer.from(text, 'latin1'));
  assert.equal(latin1.status, 400);
  assert.match(JSON.stringify(latin1.body), /not UTF-8/);
  const large = await post(Buffer.alloc(8 << 20, ' '));
  assert.equal(large.status, 413);
  assert.match(JSON.stringify(large.body), /1 MiB at most/);
  assert.notEqual(large.headers['connection'], 'close');
  assert.deepEqual(submitted, []);
});

test('an invalid request gets a matching error status, and submits no job', async (t) => {
  const { ask, submitted } = await start(t);
  const create = { method: 'POST' } as const;
  const cases: readonly (readonly [number, string, Asked, RegExp])[] = [
    [404, '/2/nothing', {}, /^Not Found$/],
    [404, '/2/jobs/one', {}, /^Not Found$/],
    [501, '/version', { method: 'POST' }, /^Method POST is unsupported for path \/version$/],
    [
      415,
      '/2/instances',
      { ...create, body: 'x=1', headers: { 'content-type': 'text/plain' } },
      /^Unsupported/,
    ],
    [
      ...([415, '/2/instances'] as const),
      { ...create, body: {}, headers: { 'content-type': 'application/json; charset=utf-8' } },
      /^Unsupported/,
    ],
    [400, '/2/instances', { ...create, body: '{not json' }, /^Unable to parse JSON data$/],
    [400, '/2/instances', { ...create, body: [] }, /^Body contents/],
    [400, '/2/instances', { ...create, body: { mode: 'create' } }, /version 0 is no longer supported/],
    [400, '/2/instances', { ...create, body: { __version__: 7 } }, /^Unsupported request data version 7$/],
    [400, '/2/instances/a/startup?force=true', { method: 'PUT' }, /^Invalid value for the &#x27;force&#x27;/],
    [400, '/2/instances/a/rename', { method: 'PUT', body: { instance_name: 'b' } }, /static parameters/],
    [400, '/2/instances/a/migrate', { method: 'PUT', body: { reason: [] } }, /static parameters/],
    [400, '/2/nodes/a/role', { method: 'PUT', body: '"master"' }, /^Can&#x27;t set &#x27;master&#x27; role$/],
    [400, '/2/nodes/a/migrate?live=1&mode=live', { method: 'POST' }, /^Only one of/],
    [413, '/2/instances', { ...create, body: `"${'x'.repeat(1024 * 1024)}"` }, /too large/],
    [400, '/2/instances', { ...create, body: `${'['.repeat(9_999)}"]"${']'.repeat(9_999)}` }, /too deep/],
    [403, '/2/tags?tag=a', { method: 'PUT', headers: { 'sec-fetch-site': 'cross-site' } }, /another site/],
  ];
  for (const [status, path, asked, message] of cases) {
    const answer = await ask(path, asked);
    const { code, message: said } = answer.body as { code: number; message: string };
    assert.deepEqual([answer.status, code], [status, status], `${path} ${said}`);
    assert.match(said, message);
  }
  assert.deepEqual(submitted, []);
});

test('a request with more headers than any client has is refused', async (t) => {
  const { ask } = await start(t);
  const headers = (count: number) =>
    Object.fromEntries(Array.from({ length: count }, (_, at) => [`x-${at}`, '']));
  assert.equal((await ask('/version', { headers: headers(90) })).status, 200);
  await assert.rejects(ask('/version', { headers: headers(101) }), /: 431 /);
});

test('an unexpected error is logged, and its text is not sent to the client', async (t) => {
  const { ask, env } = await start(t, { submit: () => Promise.reject(new Error('no /var/lib/skein/x')) });
  const { status, body } = await ask('/2/tags?tag=a', { method: 'PUT' });
  assert.deepEqual([status, /var/.test(JSON.stringify(body))], [500, false]);
  assert.match(env.complaints.join(), /no \/var\/lib\/skein\/x/);
});

test('one client cannot take all connections', async (t) => {
  const { port, ask } = await start(t);
  const connections = Array.from({ length: 100 }, () => connect({ host: '127.0.0.1', port }));
  t.after(() => {
    for (const connection of connections) connection.destroy();
  });
  let closed = 0;
  for (const connection of connections) connection.on('error', () => undefined).on('close', () => closed++);
  while (closed < 36) await new Promise((resolve) => setImmediate(resolve));
  assert.equal(closed, 36);
  const other = { headers: { host: 'a' }, local: '127.0.0.2' };
  assert.equal((await ask('/version', other)).status, 200);
  await assert.rejects(ask('/version'));
});

test('clients that wait for a job do not block other requests', async (t) => {
  const waiting = 200;
  let watched = 0;
  const { ask, env } = await start(t, {
    query2: async () => ({
      fields: [],
      data: [
        [
          [0, 'queued'],
          [0, []],
        ],
      ],
    }),
    'job.watch': () => {
      watched += 1;
      return new Promise(() => undefined);
    },
  });
  const body = { fields: ['status'], previous_job_info: ['queued'] };
  let answered = 0;
  const answers = Array.from({ length: waiting }, async (_, at) => {
    const { status } = await ask('/2/jobs/7/wait', { body, local: `127.0.1.${at + 1}` });
    answered += 1;
    return status;
  });
  while (watched + answered < waiting) await new Promise((resolve) => setImmediate(resolve));
  assert.equal(answered, 0);
  assert.equal((await ask('/version')).status, 200);
  await env.advance(10_000);
  assert.deepEqual(new Set(await Promise.all(answers)), new Set([200]));
});

test('opcodes are built from the path, query and body, with old parameter names translated', async (t) => {
  const { ask, submitted } = await start(t);
  const cases: readonly (readonly [string, string, unknown, readonly Record<string, unknown>[]])[] = [
    [
      'POST',
      '/2/instances?dry-run=1',
      { __version__: 1, name: 'a', os: 'noop', hvparams: { usb_devices: 'a b' }, pnode: null },
      [
        {
          OP_ID: 'OP_INSTANCE_CREATE',
          instance_name: 'a',
          os_type: 'noop',
          hvparams: { usb_devices: 'a,b' },
          dry_run: true,
        },
      ],
    ],
    [
      'POST',
      '/2/instances',
      { __version__: 1, name: 'a', no_install: true },
      [{ OP_ID: 'OP_INSTANCE_CREATE', instance_name: 'a', no_install: true, start: false, dry_run: false }],
    ],
    [
      'PUT',
      '/2/instances/a/modify',
      { custom_beparams: { vcpus: 2 } },
      [{ OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'a', beparams: { vcpus: 2 } }],
    ],
    [
      'POST',
      '/2/instances/a/replace-disks?mode=replace_auto&disks=0,1&remote_node=',
      undefined,
      [{ OP_ID: 'OP_INSTANCE_REPLACE_DISKS', instance_name: 'a', mode: 'replace_auto', disks: [0, 1] }],
    ],
    [
      'POST',
      '/2/instances/a/disk/1/grow',
      { amount: 5 },
      [{ OP_ID: 'OP_INSTANCE_GROW_DISK', instance_name: 'a', disk: 1, amount: 5 }],
    ],
    [
      'PUT',
      '/2/nodes/n/role?force=1',
      '"regular"',
      [
        {
          OP_ID: 'OP_NODE_SET_PARAMS',
          node_name: 'n',
          master_candidate: false,
          offline: false,
          drained: false,
          force: true,
          auto_promote: false,
        },
      ],
    ],
    [
      'PUT',
      '/2/groups/g/modify',
      { custom_ipolicy: { 'disk-templates': ['drbd', 'file'] }, alloc_policy: null },
      [{ OP_ID: 'OP_GROUP_SET_PARAMS', group_name: 'g', ipolicy: { 'disk-templates': ['mirror', 'file'] } }],
    ],
    [
      'DELETE',
      '/2/instances/a/tags?tag=x&tag=y',
      undefined,
      [{ OP_ID: 'OP_TAGS_DEL', kind: 'instance', name: 'a', tags: ['x', 'y'], dry_run: false }],
    ],
  ];
  for (const [method, path, body, ops] of cases) {
    const answer = await ask(path, { method, body });
    assert.deepEqual([answer.status, answer.body], [200, submitted.length], path);
    assert.deepEqual(submitted.at(-1)?.jobs[0]?.ops, ops, path);
  }
});

test('the dependencies, priority and reason of a request are set on the job, not the opcode', async (t) => {
  const { ask, submitted } = await start(t);
  const body = { depends: [[-1, ['success']]], priority: -10, target_node: 'n' };
  await ask('/2/instances/a/migrate?reason=why', { method: 'PUT', body });
  const [job] = submitted[0]!.jobs;
  assert.deepEqual(job!.ops, [{ OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: 'a', target_node: 'n' }]);
  assert.deepEqual([job!['depends'], job!['priority']], [[{ job: -1, states: ['success'] }], -10]);
  const reason = job!['reason'] as readonly (readonly unknown[])[];
  assert.deepEqual(
    reason.map(([source, text]) => [source, text]),
    [
      ['gnt:user', 'why'],
      ['gnt:library:rlib2:instances_name_migrate', ''],
      ['skein:file', 'w'],
    ],
  );
});

test('a request repeated under its key is the same submission, any other is not', async (t) => {
  const { ask, submitted } = await start(t);
  const send = (key: string | null, path = '/2/tags?tag=a', user = 'w') =>
    ask(path, { method: 'PUT', user, headers: key === null ? {} : { 'idempotency-key': key } });
  for (const key of ['k1', 'k1', 'k2', null, null]) await send(key);
  await send('k1', '/2/tags?tag=b');
  const ids = submitted.map(({ request_id }) => request_id);
  assert.equal(ids[0], ids[1]);
  assert.equal(new Set(ids).size, 5);
});

test('every opcode that a resource submits exists', () => {
  for (const opcode of resources.flatMap((resource) => resource.opcodes))
    assert.ok(opcodes.has(opcode), opcode);
});

test('a short name is accepted only if it is unambiguous', async (t) => {
  let names: readonly string[] = [];
  const { ask } = await start(t, {
    query2: async () => {
      const cell = (value: string) => [0, value];
      return { fields: [], data: names.map((name) => [cell(name), cell(`uuid of ${name}`), cell('tags')]) };
    },
  });
  for (const [found, status] of [
    [[], 404],
    [['a.x.org'], 200],
    [['a.x.org', 'a.y.org'], 404],
    [['a.x.org', 'a'], 200],
  ] as const) {
    names = found;
    assert.equal((await ask('/2/instances/a/tags')).status, status, found.join());
  }
});

test('job filters are changed directly, without a job', async (t) => {
  const asked: unknown[] = [];
  const { ask } = await start(t, {
    'filter.set': async (params) => {
      asked.push(params);
      return { uuid: 'u' };
    },
    'filter.delete': async (params) => {
      asked.push(params);
      return null;
    },
  });
  const body = { priority: 1, action: 'REJECT', reason: null };
  assert.equal((await ask('/2/filters', { method: 'POST', body })).body, 'u');
  assert.equal((await ask('/2/filters/u', { method: 'PUT', body: {} })).body, 'u');
  assert.equal((await ask('/2/filters/u', { method: 'DELETE' })).body, null);
  assert.deepEqual(asked, [{ priority: 1, action: 'REJECT' }, { uuid: 'u' }, { uuid: 'u' }]);
  assert.equal((await ask('/2/filters', { method: 'POST', body: { uuid: 'v' } })).status, 400);
  assert.equal((await ask('/2/filters', { method: 'POST', body, user: 'r' })).status, 403);
  assert.equal(asked.length, 3);
});

test('each error code of the cluster maps to its HTTP status', async (t) => {
  for (const [code, status] of [
    ['invalid', 400],
    ['no-quorum', 502],
    ['refused', 503],
    ['timeout', 504],
    ['internal', 500],
  ] as const) {
    const { ask } = await start(t, { submit: () => Promise.reject(new ApiFailure(code, `it is ${code}`)) });
    const answer = await ask('/2/tags?tag=a', { method: 'PUT' });
    assert.equal(answer.status, status);
    assert.equal((answer.body as { message: string }).message, `it is ${code}`);
  }
});

test("an error has its reason on Skein's routes, and Ganeti's body on Ganeti's", async (t) => {
  const info = because('quota-exceeded', { project: 'shop' });
  const { ask } = await start(t, { submit: () => Promise.reject(new ApiFailure('refused', 'no', '', info)) });
  const ganeti = (await ask('/2/tags?tag=a', { method: 'PUT' })).body as object;
  assert.deepEqual(Object.keys(ganeti), ['code', 'message', 'explain']);
  const body = { ops: [{ OP_ID: 'OP_TAGS_SET', kind: 'cluster', tags: ['a'] }] };
  assert.deepEqual((await ask('/skein/v1/jobs', { method: 'POST', body })).body, { ...ganeti, ...info });
});

test('a long list arrives whole', async (t) => {
  const count = 1_234;
  const data = Array.from({ length: count }, (_, at) => [[0, `i${String(at).padStart(4, '0')}`]]);
  const { ask } = await start(t, { query2: async () => ({ fields: [], data }) });
  const { body } = await ask('/2/instances');
  assert.equal((body as unknown[]).length, count);
  assert.deepEqual((body as unknown[]).at(-1), { id: 'i1233', uri: '/2/instances/i1233' });
});

/** Sends requests of one user, which stay in progress until `end` is called. */
async function flood(t: TestContext, count: number) {
  const gate = Promise.withResolvers<void>();
  const seen = { running: 0 };
  const server = await start(t, {
    async query2() {
      seen.running += 1;
      await gate.promise;
      return { fields: [], data: [] };
    },
  });
  const answers: Promise<Answer>[] = [];
  const { env, ask } = server;
  for (let sent = 1; sent <= count; sent += 1) {
    let is_answered = false;
    const answer = ask('/2/instances', { user: 'r', local: `127.0.1.${sent}` });
    answers.push(answer.finally(() => (is_answered = true)));
    // Each waiting request has a timer.
    while (seen.running + env.timers < sent && !is_answered) await nextTurn();
  }
  return { ...server, seen, answers, end: gate.resolve };
}

test("a caller's further requests wait for their turn, and others are served meanwhile", async (t) => {
  const { ask, seen, answers, end } = await flood(t, 200);
  assert.equal((await ask('/version')).status, 200);
  assert.equal(seen.running, 64);
  end();
  assert.deepEqual(new Set((await Promise.all(answers)).map(({ status }) => status)), new Set([200]));
});

test('a request that has waited 30 s for its turn is told to retry', async (t) => {
  const { env, ask, answers, end } = await flood(t, 65);
  await env.advance(30_000);
  const { status, headers, body } = await answers[64]!;
  assert.deepEqual([status, headers['retry-after']], [429, '2']);
  assert.match((body as { message: string }).message, /has waited 30 s for its turn/);
  end();
  await Promise.all(answers);
  assert.equal((await ask('/version', { user: 'r' })).status, 200);
});

test('the body of a waiting request is not read', async (t) => {
  const { env, port, answers, end } = await flood(t, 64);
  const socket = connect(port, '127.0.0.1');
  t.after(() => socket.destroy());
  let text = '';
  socket.on('data', (bytes) => (text += bytes));
  // Reading would refuse this body at once, because of its announced size.
  const head = `Host: 127.0.0.1\r\nAuthorization: Basic ${btoa('r:pw')}\r\nContent-Length: 9999999`;
  socket.write(`PUT /2/query/node HTTP/1.1\r\n${head}\r\n\r\n`);
  while (env.timers === 0 && text === '') await nextTurn();
  await settled();
  assert.equal(text, '');
  end();
  await Promise.all(answers);
  while (text === '') await nextTurn();
  assert.match(text, /^HTTP\/1.1 413/);
});

test("waits for a job with a long log do not hold up their user's other requests", async (t) => {
  let read = 0;
  const { env, ask } = await start(t, {
    'job.watch': (_params, { signal }) => once(signal, 'abort'),
    async query2(_params, { pace }) {
      await pace(300_000);
      read += 1;
      return { fields: [], data: [['running', [[]]].map((value) => [0, value])] };
    },
  });
  const body = { fields: ['status'], previous_job_info: ['running'] };
  const answers: Promise<Answer>[] = [];
  for (let sent = 1; sent <= 128; sent += 1) {
    answers.push(ask('/2/jobs/7/wait', { body, local: `127.0.1.${sent}` }));
    while (env.timers < sent) await nextTurn();
    await settled();
    assert.equal(read, sent);
  }
  assert.equal((await ask('/version')).status, 200);
  await env.advance(10_000);
  // The answers are large together, so some of them wait for memory, which needs the clock.
  while (read < 2 * 128) await env.advance(20);
  assert.deepEqual(new Set((await Promise.all(answers)).map(({ status }) => status)), new Set([200]));
});

test('a body with very many objects or keys is refused before it is parsed', async (t) => {
  const { ask } = await start(t);
  const body = { fields: ['name'], more: Array.from({ length: 50_000 }, () => ({})) };
  assert.equal((await ask('/2/query/node', { method: 'PUT', body })).status, 413);
  const wide = Object.fromEntries(Array.from({ length: 10_001 }, (_, at) => [`key${at}`, 0]));
  assert.equal((await ask('/2/query/node', { method: 'PUT', body: wide })).status, 413);
});

test('events are streamed as they happen, and resume from Last-Event-ID', async (t) => {
  const asked: unknown[] = [];
  const { ask, port } = await start(t, {
    events: async (params, { event, signal }) => {
      asked.push(params);
      event({ index: 7, kind: 'node', text: 'a\nb' });
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
      asked.push('gone');
      return null;
    },
  });
  for (const [path, status] of [
    ['/skein/v1/events?since=x', 400],
    ['/skein/v1/jobs/1/events', 404],
  ] as const)
    assert.equal((await ask(path)).status, status);
  const authorization = `Basic ${Buffer.from('r:pw').toString('base64')}`;
  const headers = { authorization, 'last-event-id': '7' };
  const response = await new Promise<IncomingMessage>((resolve) => {
    httpRequest({ host: '127.0.0.1', port, path: '/skein/v1/events', headers, agent: false }, resolve).end();
  });
  let text = '';
  for await (const chunk of response) {
    text += chunk;
    if (text.includes('data:')) break;
  }
  assert.match(text, /^: still here\n\nid: 7\nevent: node\ndata: \{.*"a\\nb"\}\n\n$/);
  while (asked.length < 2) await new Promise((resolve) => setImmediate(resolve));
  assert.deepEqual(asked, [{ since: 6 }, 'gone']);
});

test('a wait for a job returns a change at once, or the unchanged state after ten seconds', async (t) => {
  let show: (event: unknown) => void = () => undefined;
  let status = 'queued';
  const { ask, env } = await start(t, {
    query2: async () => ({
      fields: [],
      data: [
        [
          [0, status],
          [0, [[[1, [0, 0], 'message', 'a']]]],
        ],
      ],
    }),
    'job.watch': (_params, ctx) => {
      show = ctx.event;
      return new Promise((_resolve, reject) => {
        ctx.signal.addEventListener('abort', () => reject(new Error('gone')));
      });
    },
  });
  const wait = (previous: unknown, serial: number | null) => {
    const body = { fields: ['status'], previous_job_info: previous, previous_log_serial: serial };
    return ask('/2/jobs/7/wait', { body });
  };
  const entry = [1, [0, 0], 'message', 'a'];
  assert.deepEqual((await wait(null, null)).body, { job_info: ['queued'], log_entries: [entry] });

  const later = wait(['queued'], 1);
  while (env.timers === 0) await new Promise((resolve) => setImmediate(resolve));
  status = 'running';
  show({ type: 'job' });
  assert.deepEqual((await later).body, { job_info: ['running'], log_entries: [] });

  const unchanged = wait(['running'], 1);
  while (env.timers === 0) await new Promise((resolve) => setImmediate(resolve));
  await env.advance(10_000);
  assert.deepEqual((await unchanged).body, { job_info: ['running'], log_entries: [] });
  assert.equal(env.timers, 0);
});
