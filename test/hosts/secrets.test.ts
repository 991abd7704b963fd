/**
 * Plants secrets in a real cluster, and looks for them in every GET route, in the logs and in the support
 * bundle.
 */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { labWeb } from '../../cli/lab/web.ts';
import { query_kinds } from '../../src/node/services/query/fields/index.ts';
import { fieldsOf } from '../../src/node/services/query/query.ts';
import { resources } from '../../src/node/services/rapi/resources.ts';
import { Browser } from '../../src/node/services/rapi/testing/browser.ts';
import { allMembers, cli, cliOk, waitUntil, withLab } from '../cluster/support.ts';

type Headers = Readonly<Record<string, string>>;

/** Nothing listens there, so the URL also ends up in error messages. */
const signed_url = 'http://127.0.0.1:8/disk.raw?signature=MARKER';
const stream_ms = 500;
const basic = (credentials: string): Headers => ({ authorization: `Basic ${btoa(credentials)}` });

function assertClean(text: string, where: string): void {
  const at = text.search(/MARKER|sealed1:/);
  assert.equal(at, -1, `${where}: ${text.slice(Math.max(0, at - 200), at + 50)}`);
}

function pathsOf(route: string, jobs: readonly number[]): readonly string[] {
  if (route === '/2/query/{name}')
    return query_kinds.map(
      (kind) => `/2/query/${kind}?fields=${fieldsOf(kind, null).map(({ name }) => name)}`,
    );
  const name = route.includes('/nodes/') ? 'n1' : route.includes('/groups/') ? 'default' : 'db';
  const path = `${route.replace(/\{\w+\}/g, name)}?bulk=1&since=1`;
  return path.includes('{#') ? jobs.map((id) => path.replace(/\{#\w+\}/, String(id))) : [path];
}

/** The whole answer, or the beginning of an event stream. */
async function textAt(browser: Browser, path: string, headers: Headers): Promise<string> {
  const response = await browser.open(`GET ${path}`, undefined, headers);
  if (response.headers['content-type']?.includes('event-stream'))
    setTimeout(() => response.destroy(), stream_ms);
  const chunks: Buffer[] = [];
  await new Promise((resolve) =>
    response.on('data', (chunk: Buffer) => chunks.push(chunk)).on('close', resolve),
  );
  return Buffer.concat(chunks).toString();
}

test('secrets and access to the remote API', { timeout: 300_000 }, async (t) => {
  const lab = await withLab(t);
  await allMembers(lab, 'n1');
  const urls = await labWeb(lab);
  const client = new Browser(urls['n2']!);
  const other = new Browser(urls['n3']!);
  for (const each of [client, other])
    await waitUntil(() => each.status('GET /version').catch(() => null), 'the API');
  for (const node of ['n2', 'n3']) {
    mkdirSync(join(lab.dir, node, 'data/rapi'), { recursive: true });
    writeFileSync(join(lab.dir, node, 'data/rapi/users'), 'reader MARKER read\nwriter MARKER write\n');
  }
  const skein = (line: string): Promise<string> =>
    cliOk(lab, 'n2', line.split(' '), { input: 'MARKER-password\n' });
  const tokenOf = async (words: string): Promise<Headers> => ({
    authorization: `Bearer ${(await skein(`token add ${words}`)).trim()}`,
  });

  const add = 'instance add -o noop --no-install --no-start --no-nics -B memory=128m -t sharedfile -s 16';
  await skein(`${add} -O cloud-init-user-data=MARKER db`);
  await skein(`${add} --os-parameters-private cloud-init-user-data=MARKER web`);
  await skein(`instance modify -O cloud-init-user-data=MARKER2,os-image=${signed_url} db`);
  await skein('os modify -O root_password=MARKER,licence=UNRECOGNIZED other');
  await skein('snapshot create db before');
  await skein(`alert target add chat --webhook http://127.0.0.1:8/MARKER?key=MARKER`);
  await skein('user add ana read-only');
  await client.ask('PUT /2/modify', { install_image: signed_url }, basic('writer:MARKER'));
  const failed = await cli(lab, 'n2', ['image', 'add', 'base', signed_url]);
  assert.match(failed.stderr, /disk\.raw/);
  assertClean(failed.stdout + failed.stderr, 'image add');
  const operator = await tokenOf('operator *:read instance:*');
  const admin = await tokenOf('admin *:*');

  await t.test('no GET route and no log shows a secret to a client without cluster:modify', async () => {
    const session = new Browser(client.url);
    assert.equal((await session.logIn('ana', 'MARKER-password')).status, 200);
    await skein(`job watch ${(await client.ask('GET /2/instances/db/info', undefined, admin)).text.trim()}`);
    const jobs = (JSON.parse(await textAt(client, '/2/jobs', {})) as { id: number }[]).map(({ id }) => id);
    const paths = resources.flatMap(({ method, path }) => (method === 'GET' ? pathsOf(path, jobs) : []));
    for (const headers of [{}, basic('reader:MARKER'), operator, { cookie: session.cookie }]) {
      assert.match(await textAt(client, '/2/instances/db', headers), /"cloud-init-user-data":"<redacted>"/);
      for (const path of paths) assertClean(await textAt(client, path, headers), path.slice(0, 60));
    }
    for (const headers of [admin, basic('writer:MARKER')])
      assert.match(await textAt(client, '/2/instances/db', headers), /MARKER2/);
    for (const { name } of lab.nodes) assertClean(await skein(`logs -n 10000 ${name}`), name);
  });

  await t.test('a filter cannot match a secret, and a placeholder cannot replace one', async () => {
    const query = { fields: ['name'], qfilter: ['=~', 'install_image', 'signature=M'] };
    const matches = async (headers: Headers): Promise<number> =>
      ((await client.ask('PUT /2/query/cluster', query, headers)).body['data'] as unknown[]).length;
    assert.deepEqual([await matches(admin), await matches(operator)], [1, 0]);
    const change = { osparams: { 'cloud-init-user-data': '<redacted>' } };
    assert.match((await client.ask('PUT /2/instances/db/modify', change, operator)).text, /placeholder/);
  });

  await t.test('the cluster parameter takes effect on other nodes at once, and ends the notice', async () => {
    for (const required of [true, false]) {
      await skein(`cluster modify --require-authentication ${required ? 'yes' : 'no'}`);
      // This read also brings the node up to date.
      const { body } = await other.ask('GET /skein/v1/health', undefined, operator);
      assert.equal(body['require_authentication'], required);
      assert.equal(await other.status('GET /2/instances'), required ? 401 : 200);
      assert.equal(await other.status('GET /ui/'), 200);
      for (const kind of ['user', 'token']) {
        const { stderr } = await cli(lab, 'n2', [kind, 'add', String(required), '*:read'], {
          input: 'long enough\n',
        });
        assert.equal(stderr.includes('limited rights hide no'), !required);
      }
    }
  });

  async function guesses(name: string, browsers: readonly Browser[]): Promise<void> {
    for (let at = 0; at < 6; at += 1) {
      const status = await browsers[at % browsers.length]!.status(
        'GET /version',
        undefined,
        basic(`${name}:MARKER${at}`),
      );
      assert.equal(status, at < 5 ? 401 : 429);
    }
  }
  await t.test('wrong passwords count across nodes', () => guesses('reader', [client, other]));

  await t.test(
    'the support bundle is written with all nodes, with one down and without a leader',
    async () => {
      for (const down of [[], ['n3'], ['n1', 'n3']]) {
        if (down[0]) await labPowerOff(lab, down[0]);
        const path = join(lab.dir, `bundle-${down.length}.txt`);
        const { missing } = JSON.parse(await skein(`--json support-bundle ${path}`));
        assert.deepEqual(
          missing,
          down.flatMap((node) => ['status', 'host', 'verify', 'log'].map((part) => `${node}: ${part}`)),
        );
        const text = readFileSync(path, 'utf8');
        assertClean(text, path);
        assert.ok(!text.includes('UNRECOGNIZED'));
        for (const part of ['"node_version"', '"name": "db"', '"quorum"', 'IMAGE_ADD', '"agent":"n2"'])
          assert.ok(text.includes(part), part);
        assert.equal(statSync(path).mode & 0o777, 0o600);
        await assert.rejects(skein(`support-bundle ${path}`), /already exists/);
      }
    },
  );

  await t.test('wrong passwords are limited without a leader', () => guesses('writer', [client]));
});
