/**
 * The admin of one project calls every route, method and query field against what others own. The tests build
 * on each other.
 */
import assert from 'node:assert/strict';
import { finished } from 'node:stream/promises';
import { before, describe, test } from 'node:test';
import { hostArgv } from '../../../cli/lab/host.ts';
import { runTool } from '../../../cli/lab/run-tool.ts';
import { init, stateWith } from '../../../src/config/testing/fixtures.ts';
import { tokenGuard } from '../../../src/node/services/access/token-guard.ts';
import { api_methods } from '../../../src/node/services/api/api-methods.ts';
import {
  type QueryKind,
  resources as queries,
  query_kinds,
} from '../../../src/node/services/query/fields/index.ts';
import type { QueryAnswer } from '../../../src/node/services/query/types.ts';
import type { Resource } from '../../../src/node/services/rapi/resource.ts';
import { resources } from '../../../src/node/services/rapi/resources.ts';
import { Browser } from '../../../src/node/services/rapi/testing/browser.ts';
import { rowOf, rows, suiteLab, waitUntil } from '../../cluster/support.ts';
import { paramsFor } from './call-cases.ts';
import { keyOf, method_routes, refused_methods, requestFor, route_cases } from './route-cases.ts';
import {
  addUser,
  buildWorld,
  missing,
  type Owner,
  password,
  skein,
  succeeds,
  user_data,
  type World,
} from './world.ts';

const visible_kinds: readonly QueryKind[] = [
  'project',
  'instance',
  'schedule',
  'disk',
  'snapshot',
  'job',
  'image',
  'firewall',
  'network',
  'group',
];
const routesOf = (...expected: string[]): Resource[] =>
  resources.filter((route) => expected.includes(route_cases.get(keyOf(route))!));

test('every route has a case', () => {
  assert.deepEqual([...route_cases.keys()].sort(), resources.map(keyOf).sort());
});

test('every method is called through a route below, or is refused by the guard', async () => {
  const job = { ops: [{ OP_ID: 'OP_TEST_DELAY' }], priority: 0, depends: [], reason: [] };
  const state = stateWith(init, { type: 'job-submit', time: 1, request_id: 'of-root', jobs: [job] });
  const guard = tokenGuard(() => ({
    state,
    token: { name: 'a', uuid: 'a', rights: [] },
    roles: new Map([['alpha', 'admin']]),
  }));
  for (const [name, { access }] of Object.entries(api_methods)) {
    if (route_cases.has(method_routes[name]!)) continue;
    assert.ok(access === 'root' || refused_methods.includes(name), `the method ${name} has no case`);
    await assert.rejects(
      guard(name as never, { job: 1 }, async () => null),
      { status: 403 },
      name,
    );
  }
});

describe('the admin of a project', () => {
  const theLab = suiteLab({ nodes: 1, lease: 'default' });
  let world: World;
  let markers: readonly string[];
  let at_first: unknown;
  const run = (line: string): Promise<string> => skein(theLab(), line);

  /** The stored objects of the others, as root sees them. */
  async function foreignObjects(): Promise<readonly object[]> {
    const node = theLab().node('n1');
    const { instances, networks, groups, filters } = await node.call('config.get', {});
    const kinds = ['project', 'disk', 'snapshot', 'image', 'firewall', 'job'] as const;
    const all = [
      instances,
      networks,
      groups,
      filters,
      ...(await Promise.all(kinds.map((kind) => rows(theLab(), 'n1', kind)))),
      (await node.call('api-token.list', {})).tokens,
      (await node.call('user.list', {})).users,
      (await node.call('backup.list', {})).backups,
      await node.call('upload.list', {}),
    ].flat() as readonly object[];
    return all.filter((object) => /bravo|loose/.test(JSON.stringify(object)));
  }

  /**
   * Asserts that `text` reveals no foreign object. Names and UUIDs that the request itself contains may be
   * repeated.
   */
  function assertClean(text: string, request: string): void {
    const said = request.match(/bravo|loose|[\da-f-]{36}/g) ?? [];
    const rest = said.reduce((left, word) => left.replaceAll(word, ''), text);
    for (const marker of markers) {
      const at = rest.indexOf(marker);
      assert.equal(at, -1, `${request} reveals ${marker}: ${rest.slice(Math.max(0, at - 200), at + 100)}`);
    }
  }

  /**
   * Returns the status and the body of a request. The event stream is read up to the last event that the
   * test's `before` hook causes.
   */
  async function ask(line: string, body?: unknown, browser = world.member): Promise<string> {
    const response = await browser.open(line, body);
    let text = '';
    for await (const chunk of response) {
      text += chunk;
      if (line.includes('v1/events') && text.includes('success INSTANCE_REBOOT')) break;
    }
    assertClean(text, response.statusCode === 200 ? line.split('?')[0]! : `${line} ${JSON.stringify(body)}`);
    return `${response.statusCode} ${text}`;
  }

  async function withoutNames(route: Resource, owner: Owner): Promise<string> {
    const { instance, name, upload, job } = owner;
    return (await ask(...requestFor(route, owner))).replace(
      new RegExp(`\\b(${instance}|${name}|${upload}|${job})\\b`, 'g'),
      'X',
    );
  }

  const query = async (
    kind: QueryKind,
    field: string,
    qfilter: unknown = null,
    browser = world.member,
  ): Promise<unknown[]> =>
    (await succeeds<QueryAnswer>(browser, `PUT /2/query/${kind}`, { fields: [field], qfilter })).data.map(
      ([cell]) => cell![1],
    );

  before(async () => {
    world = await buildWorld(theLab());
    await succeeds(world.member, 'POST /2/instances/web/reboot');
    const objects = await foreignObjects();
    at_first = objects;
    const hidden = objects.filter(
      (object) => !('name' in object && ['shared', 'common'].includes(String(object.name))),
    );
    const ids = JSON.stringify(hidden).match(/(?<="(uuid|mac|ip)":")[\da-f.:-]{8,}(?=")/g)!;
    markers = ['bravo', 'loose', user_data, ...new Set(ids)];
    await ask('GET /skein/v1/events?since=1');
    await waitUntil(
      async () => (await theLab().node('n1').call('usage', {})).instances.length === 3,
      'usage',
    );
  });

  test('lists show only the own objects, whatever they are asked for', async (t) => {
    for (const route of routesOf('general', 'list'))
      await t.test(keyOf(route), async () => {
        const expected = route_cases.get(keyOf(route)) === 'list' ? /^200 .*alpha/s : /^200 /;
        assert.match(await ask(...requestFor(route, world.own)), expected);
        if (!route.events) await ask(`${route.method} ${route.path}`);
        for (const other of world.others) await ask(...requestFor(route, other));
      });
    assert.partialDeepStrictEqual(await succeeds(world.member, 'GET /skein/v1/health'), {
      instances: { total: 1 },
      nodes: { total: 0 },
      capacity: null,
    });
  });

  test("another's object is refused as a missing one is, by name and by UUID", async (t) => {
    const others = [...world.others];
    for (const other of world.others) {
      const { uuid } = await rowOf(theLab(), 'n1', 'instance', other.instance);
      others.push({ ...other, instance: String(uuid), job: other.archived_job });
    }
    for (const route of routesOf('own', 'refused'))
      await t.test(keyOf(route), async () => {
        const refusal = await withoutNames(route, missing);
        assert.match(refusal, /^(403|404|410) /);
        for (const other of others) assert.equal(await withoutNames(route, other), refusal);
      });
    for (const kind of ['serial', 'vnc'] as const) {
      for (const { instance } of [missing, ...others])
        assert.equal((await world.member.console(instance, kind).closed).code, 4403);
      assert.equal((await world.member.console('web', kind).closed).code, 4409);
    }
    assert.match(await ask('DELETE /skein/v1/firewalls/shared'), /^403 /);
    assert.deepEqual(await foreignObjects(), at_first);
  });

  test('no method of the remote command line shows or changes what others own', async () => {
    async function call(
      method: string,
      params: object,
      { instance, name, upload, job }: Owner,
    ): Promise<string> {
      const response = await world.member.open(`POST /skein/v1/calls/${method}`, params);
      const text = (await response.toArray()).join('').trim();
      assertClean(text, text.includes('{"result"') ? method : `${method} ${JSON.stringify(params)}`);
      const said = text.replace(new RegExp(`\\b(${instance}|${name}|${upload}|${job})\\b`, 'g'), 'X');
      return text.includes('{"result"') ? 'success' : said;
    }
    for (const method of Object.keys(api_methods).filter((name) => name !== 'events'))
      for (const [at, params] of paramsFor(method, missing).entries()) {
        const expected = await call(method, params, missing);
        for (const other of world.others)
          assert.equal(
            await call(method, paramsFor(method, other)[at]!, other),
            expected,
            `${method} ${JSON.stringify(params)}`,
          );
      }
    assert.match(await ask('POST /skein/v1/calls/query', { resource: 'instance' }), /^200 .*web.alpha/s);
    assert.deepEqual(await foreignObjects(), at_first);
  });

  test('no field of any query shows what others own', async () => {
    for (const kind of query_kinds) {
      const answer = await ask(`PUT /2/query/${kind}`, { fields: [...queries[kind].fields.keys()] });
      assert.match(
        answer,
        visible_kinds.includes(kind) ? /^200 .*alpha/s : /^403 |^200 {"data": ?\[\]/,
        kind,
      );
    }
  });

  test('filters, totals, short names and addresses reveal nothing', async () => {
    assert.deepEqual(await query('network', 'name', ['=[]', 'inst_list', 'db.bravo']), []);
    assert.deepEqual(await query('group', 'name', ['==', 'pinst_cnt', 3]), []);
    assert.deepEqual(await query('image', 'name', ['=~', 'source', '.']), []);
    assert.deepEqual(await query('firewall', 'inst_cnt'), [1, 1, 0]);
    assert.deepEqual(await query('instance', 'name', ['==', 'name', 'web']), ['web.alpha']);
    assert.deepEqual(await query('job', 'id', ['?', 'archived']), [world.own.archived_job]);
    assert.deepEqual(await query('job', 'project', ['==', 'id', world.own.job]), ['alpha']);
    const { addresses } = await rowOf(theLab(), 'n1', 'instance', 'db.bravo');
    const check = await succeeds(
      world.member,
      `GET /skein/v1/firewall-check?from=${addresses}&to=web&protocol=tcp&port=80`,
    );
    assert.doesNotMatch(JSON.stringify(check), /bravo/);
  });

  test('nothing answers without credentials', async () => {
    for (const route of resources.filter(({ login, before_login }) => !login && !before_login))
      assert.match(await ask(...requestFor(route, world.own), new Browser(world.url)), /^401 /, keyOf(route));
    const report = `http://${theLab().node('n1').address}:1815/1/report/all`;
    const curl = ['curl', '-sS', '--noproxy', '*', report];
    const { client } = theLab();
    assert.match(
      await runTool((client ? hostArgv(client, curl) : curl) as [string, ...string[]]),
      /closed while the cluster has projects/,
    );
  });

  test('roles add to rights, and administration yields no role', async () => {
    const carol = await addUser(theLab(), world.url, 'carol', [
      'cluster:modify',
      'instance:read:*.loose',
      'network:read:lan',
    ]);
    await run('project grant alpha user:carol viewer');
    assert.deepEqual(await query('instance', 'name', null, carol), ['web.alpha', 'web.loose']);
    assert.deepEqual(await query('network', 'inst_cnt', null, carol), [null, 3]);
    assert.equal((await carol.console('web.alpha', 'serial').closed).code, 4403);
    assert.match((await carol.ask('PUT /skein/v1/users/alpha', { password })).text, /lacks the role admin/);
    const token = { name: 'more', project: 'alpha', role: 'operator' };
    assert.match((await carol.ask('POST /skein/v1/tokens', token)).text, /lacks the role operator/);
    assert.match(await ask('POST /skein/v1/tokens', { ...token, rights: ['read-only'] }), /^403 /);
    await run('user remove carol');
    assert.deepEqual((await rowOf(theLab(), 'n1', 'project', 'alpha'))['grants'], [
      { member: 'user:alpha', role: 'admin' },
    ]);
  });

  test('an operator makes tokens up to that role, and manages only those', async () => {
    const erin = await addUser(theLab(), world.url, 'erin');
    await run('project grant alpha user:erin operator');
    const wanted = { name: 'erins', project: 'alpha', role: 'operator' };
    const add = 'POST /skein/v1/tokens';
    for (const more of [{ role: 'admin' }, { project: 'bravo' }, { rights: ['read-only'] }])
      assert.equal(await erin.status(add, { ...wanted, ...more }), 403);
    const { token } = await succeeds<{ token: string }>(erin, add, wanted);
    const bearer = { authorization: `Bearer ${token}` };
    assert.equal(await erin.status('GET /2/instances/web', undefined, bearer), 200);
    assert.equal(await erin.status(add, { ...wanted, name: 'offspring' }, bearer), 403);
    await succeeds(erin, add, { ...wanted, name: 'spare', role: 'viewer' });
    await succeeds(erin, 'DELETE /skein/v1/tokens/spare');
    assert.equal(await erin.status('DELETE /skein/v1/tokens/alpha'), 403);
    const listed = await succeeds<{ name: string }[]>(erin, 'GET /skein/v1/tokens');
    assert.deepEqual(
      listed.map(({ name }) => name),
      ['erins'],
    );
    await run('project grant alpha user:erin viewer');
    assert.equal(await erin.status('GET /2/instances/web', undefined, bearer), 401);
    assert.equal(await erin.status(add, { ...wanted, role: 'viewer' }), 403);
  });

  test('tokens, streams and jobs do not outlast the role', async () => {
    const dave = await addUser(theLab(), world.url, 'dave');
    await run('project grant alpha user:dave admin');
    async function addToken(name: string, role: string, headers = {}): Promise<Record<string, string>> {
      const { token } = await succeeds<{ token: string }>(
        dave,
        'POST /skein/v1/tokens',
        { name, project: 'alpha', role },
        headers,
      );
      return { authorization: `Bearer ${token}` };
    }
    const parent = await addToken('parent', 'admin');
    const tokens = [parent, await addToken('child', 'viewer', parent)];
    const statuses = (): Promise<number[]> =>
      Promise.all(tokens.map((each) => dave.status('GET /2/instances/web', undefined, each)));
    const job = await succeeds(dave, 'PUT /2/instances/web/tags?tag=dave');
    await run('project grant alpha user:dave viewer');
    assert.deepEqual(await statuses(), [401, 200]);
    assert.equal(await dave.status(`DELETE /2/jobs/${job}`), 403);
    const streams = await Promise.all(
      [{}, tokens[1]].map((each) => dave.open('GET /skein/v1/events', undefined, each)),
    );
    await Promise.all([
      ...streams.map((stream) => assert.rejects(finished(stream.resume()))),
      run('project revoke alpha user:dave'),
    ]);
    assert.deepEqual(await statuses(), [401, 401]);
    assert.equal(await dave.status(`GET /2/jobs/${job}`), 404);
  });

  test('the same requests succeed for the own objects, as far as the role goes', async (t) => {
    // The jobs wait, so that none of them removes the object of a later request.
    await theLab().node('n1').call('filter.set', { action: 'PAUSE' });
    const newUpload = async (): Promise<string> =>
      (await theLab().node('n1').call('upload.list', {})).find(({ name }) => name === 'new')!.id;
    for (const route of routesOf('own', 'refused'))
      await t.test(keyOf(route), async () => {
        const own =
          keyOf(route) === 'DELETE ~/uploads/{id}' ? { ...world.own, upload: await newUpload() } : world.own;
        assert.match(
          await ask(...requestFor(route, own)),
          route_cases.get(keyOf(route)) === 'own' ? /^200 / : /^40[34] /,
        );
      });
    for (const route of routesOf('account')) {
      await world.member.logIn('alpha', password);
      assert.match(await ask(...requestFor(route, world.own)), /^[24]0/, keyOf(route));
    }
    assert.deepEqual(await foreignObjects(), at_first);
  });
});
