/**
 * The administration API of a real cluster. Every successful answer is checked against the OpenAPI
 * description.
 */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import * as z from 'zod';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { type LabUrls, labWeb } from '../../cli/lab/web.ts';
import type { TargetRow } from '../../src/node/services/alerts/alert-types.ts';
import type { NewToken } from '../../src/node/services/api/methods/api-token-methods.ts';
import { route } from '../../src/node/services/rapi/resources.ts';
import { admin_resources } from '../../src/node/services/rapi/routes/admin/index.ts';
import { Browser } from '../../src/node/services/rapi/testing/browser.ts';
import { cliOk, leaderOf, othersThan, suiteLab, waitUntil } from '../cluster/support.ts';
import { startWebhook } from './support/alert-receivers.ts';

type Headers = Readonly<Record<string, string>>;
type Operation = { responses: { 200: { content: { 'application/json': { schema: never } } } } };

const password = 'SECRET password';
const basic = (name: string): Headers => ({ authorization: `Basic ${btoa(`${name}:SECRET`)}` });
const bearer = ({ token }: NewToken): Headers => ({ authorization: `Bearer ${token}` });

describe('the administration API', () => {
  const theLab = suiteLab({ namespaces: false });
  const used = new Set<object>();
  let urls: LabUrls;
  let paths: Record<string, Record<string, Operation>>;
  let [leader, follower, via] = ['', '', ''];
  let alice: Headers;

  const ask = (who: Headers, line: string, body?: unknown) =>
    new Browser(urls[via]!).ask(line.replace(' ', ' /skein/v1/'), body, who);

  async function ok<T>(who: Headers, line: string, body?: unknown): Promise<T> {
    const answer = await ask(who, line, body);
    assert.equal(answer.status, 200, `${line}: ${answer.text}`);
    assert.equal(answer.headers['cache-control'], 'no-store');
    assert.doesNotMatch(answer.text, /SECRET|sealed1:|scrypt/);
    const [method = '', path] = line.split(/[ ?]/);
    const { resource } = route(method, `/skein/v1/${path}`);
    used.add(resource);
    const { schema } =
      paths[resource.path]![method.toLowerCase()]!.responses[200].content['application/json'];
    return z.fromJSONSchema(schema).parse(answer.body) as T;
  }

  async function refused(expected: RegExp, ...request: Parameters<typeof ask>): Promise<void> {
    const { status, body } = await ask(...request);
    assert.match(`${status} ${body?.['message']}`, expected, `${request[1]}: ${status} ${body?.['message']}`);
  }

  async function logIn(name: string, secret = password): Promise<Headers> {
    const browser = new Browser(urls[via]!);
    assert.equal((await browser.logIn(name, secret)).status, 200);
    return { cookie: browser.cookie, 'x-csrf-token': browser.csrf_token };
  }

  const newUser = (name: string, ...rights: string[]) =>
    ok(alice, 'POST users', { name, password, rights }).then(() => logIn(name));
  const newToken = (name: string, expires_s: number | null, ...rights: string[]) =>
    ok<NewToken>(alice, 'POST tokens', { name, rights, expires_s });

  before(async () => {
    const lab = theLab();
    leader = await leaderOf(lab);
    via = follower = othersThan(lab, leader)[0]!;
    urls = await labWeb(lab);
    for (const { name } of lab.nodes) {
      mkdirSync(join(lab.dir, name, 'data/rapi'), { recursive: true });
      writeFileSync(join(lab.dir, name, 'data/rapi/users'), 'reader SECRET read\nwriter SECRET write\n');
      await waitUntil(() => new Browser(urls[name]!).status('GET /version').catch(() => null), 'the API');
    }
    await lab.node(leader).call('user.add', { name: 'alice', password, rights: ['admin'] });
    alice = await logIn('alice');
    paths = (await ask(alice, 'GET openapi.json')).body['paths'] as typeof paths;
  });

  async function manageTokens(who: Headers): Promise<void> {
    const made = await ok<NewToken>(who, 'POST tokens', { name: 'ci', rights: ['read-only'] });
    const { token: _, ...row } = made;
    assert.deepEqual((await ok<NewToken>(bearer(made), 'GET session')).rights, ['*:read']);
    assert.deepEqual(await ok(who, 'GET tokens/ci'), row);
    assert.deepEqual(await ok(who, 'GET tokens'), [row]);
    await ok(who, 'DELETE tokens/ci');
    await refused(/^401/, bearer(made), 'GET session');
    await refused(/^404/, who, 'GET tokens/ci');
    await refused(/^404/, who, 'DELETE tokens/ci');
    const { id } = await ok<{ id: string }>(who, 'POST join-tokens', {});
    assert.partialDeepStrictEqual(await ok(who, 'GET join-tokens'), [{ id, group: 'default' }]);
    await ok(who, `DELETE join-tokens/${id}`);
    assert.deepEqual(await ok(who, 'GET join-tokens'), []);
  }

  async function manageUsers(who: Headers): Promise<void> {
    const name = 'bob@example.org';
    await ok(who, 'POST users', { name, password, rights: ['read-only'] });
    const first = await logIn(name);
    await ok(who, `PUT users/${encodeURIComponent(name)}`, { rights: ['node:read'], totp: false });
    assert.partialDeepStrictEqual(await ok(who, 'GET users'), [{ name, rights: ['node:read'], sessions: 1 }]);
    await ok(who, `PUT users/${name}`, { password: 'SECRET again' });
    await refused(/^401/, first, 'GET session');
    const second = await logIn(name, 'SECRET again');
    await ok(who, `DELETE users/${name}`);
    await refused(/^401/, second, 'GET session');
  }

  async function manageRealms(who: Headers): Promise<void> {
    const settings = { url: 'ldaps://127.0.0.1:1', base_dn: 'dc=test', bind_dn: 'cn=skein' };
    const moved = { settings: { url: 'ldaps://127.0.0.1:2' } };
    await ok(who, 'POST realms', { name: 'staff', settings, secret: password });
    await ok(who, 'PUT realms/staff', { settings, valid_s: 60 });
    await refused(/^400 .*password again/, who, 'PUT realms/staff', moved);
    await ok(who, 'PUT realms/staff', { ...moved, secret: password });
    await ok(who, 'POST realms/staff/grant', { group: 'CN=Ops', rights: ['read-only', 'node:*'] });
    await ok(who, 'POST realms/staff/revoke', { group: 'cn=ops', rights: ['node:*'] });
    const [realm] = await ok<{ grants: unknown }[]>(who, 'GET realms');
    assert.partialDeepStrictEqual(realm, { ...moved, valid_s: 60 });
    assert.deepEqual(realm?.grants, [{ group: 'cn=ops', rights: ['*:read'] }]);
    await ok(who, 'DELETE realms/staff');
    await refused(/^404/, who, 'DELETE realms/staff');
  }

  async function manageAlerts(who: Headers, url: string): Promise<void> {
    await ok(who, 'POST alert-targets', { name: 'chat', settings: { kind: 'webhook', url } });
    const changes = { min_severity: 'critical', format: 'teams' };
    await ok(who, 'PUT alert-targets/chat', changes);
    assert.partialDeepStrictEqual(await ok(who, 'GET alert-targets'), [changes]);
    assert.deepEqual(await ok(who, 'POST alert-targets/chat/test'), { node: via, error: null });
    await ok(who, 'DELETE alert-targets/chat');
    await refused(/^404/, who, 'PUT alert-targets/chat', changes);
  }

  test('a user and a writer of the users file can use every route, on a follower and on the leader', async (t) => {
    const webhook = await startWebhook(t);
    for (via of [follower, leader])
      for (const [label, who] of Object.entries({ 'user alice': alice, 'file writer': basic('writer') })) {
        used.clear();
        const { cursor } = await ok<{ cursor: string }>(who, `GET nodes/${via}/log?lines=0`);
        await manageTokens(who);
        await manageUsers(who);
        await manageRealms(who);
        await ok(who, 'GET audit');
        await manageAlerts(who, `${webhook.url}/SECRET`);
        const { lines } = await ok<{ lines: string[] }>(who, `GET nodes/${via}/log?cursor=${cursor}`);
        assert.partialDeepStrictEqual(
          lines.map((line) => JSON.parse(line)),
          [{ user: label, route: 'POST /skein/v1/tokens', subject: 'ci' }],
        );
        assert.doesNotMatch(lines.join(), /skein_ci_|the remote API is up/);
        assert.deepEqual(
          admin_resources.filter((resource) => !used.has(resource)),
          [],
        );
      }
  });

  test('every route refuses anonymous clients, readers and limited users', async () => {
    const limited = [
      await newUser('operator', 'operator', 'node:*'),
      bearer(await newToken('operator', null, 'operator')),
      basic('reader'),
      await logIn('reader', 'SECRET'),
    ];
    for (via of [leader, follower])
      for (const { method, path } of admin_resources) {
        const line = `${method} ${path.replace('/skein/v1/', '').replace(/\{\w+\}/, 'operator')}`;
        await refused(/^401/, {}, line);
        for (const who of limited) await refused(/^403/, who, line);
      }
  });

  test('an administrator cannot grant or take over a right that they lack', async () => {
    const deputy = await newUser('deputy', 'cluster:modify', 'read-only');
    await ok(deputy, 'POST users', { name: 'weak', password, rights: ['node:read'] });
    for (const [line, body] of [
      ['POST users', { name: 'x', password, rights: ['operator'] }],
      ['PUT users/weak', { rights: ['admin'] }],
      ['PUT users/alice', { password }],
      ['PUT users/alice', { totp: false }],
      ['PUT users/alice', { rights: ['node:read'] }],
      ['DELETE users/alice'],
      ['POST tokens', { name: 'x', rights: ['admin'] }],
      ['DELETE tokens/operator'],
      ['POST join-tokens', {}],
      ['GET realms'],
      ['POST realms', { name: 'x', settings: {} }],
      ['PUT realms/x', {}],
      ['DELETE realms/x'],
      ['POST realms/x/grant', { group: 'a', rights: ['node:read'] }],
      ['POST realms/x/revoke', { group: 'a' }],
    ] as const)
      await refused(/^403 .*deputy lacks \S+:\*, and/, deputy, line, body);
  });

  test('users change their own password only with the old one, and cannot remove themselves', async () => {
    const carol = await newUser('carol', 'admin');
    await refused(/^403 .*own account/, carol, 'PUT users/carol', { password });
    await refused(/^403 .*own account/, carol, 'DELETE users/carol');
    await refused(/^403/, carol, 'PUT session/password', { password: 'wrong', new_password: 'SECRET new' });
    await ok(carol, 'PUT session/password', { password, new_password: 'SECRET new' });
    await logIn('carol', 'SECRET new');
  });

  test('a token grants nothing that outlives it, and no console that it cannot open', async () => {
    const brief = await newToken('brief', 3600, 'admin', 'instance:console');
    const child = { name: 'child', rights: ['read-only'] };
    for (const expires_s of [null, 3601])
      await refused(/^403 .*must expire by/, bearer(brief), 'POST tokens', { ...child, expires_s });
    assert.equal((await ok<NewToken>(bearer(brief), 'POST tokens', child)).expires, brief.expires);
    await refused(/^403 .*expires/, bearer(brief), 'POST users', { ...child, password });
    await refused(/^403 .*expires/, bearer(brief), 'PUT users/weak', { password });
    await refused(/^403 .*expires/, bearer(brief), 'POST join-tokens', {});
    await refused(/^403 .*expires/, bearer(brief), 'PUT realms/x', {});
    const lasting = bearer(await newToken('lasting', null, 'admin'));
    await ok(lasting, 'POST users', { ...child, password });
    await refused(/^403 .*instance:console/, lasting, 'PUT users/child', { rights: ['operator'] });
    await refused(/^403 .*instance:console/, lasting, 'POST join-tokens', {});
    await ok(bearer(await newToken('full', null, 'admin', 'instance:console')), 'POST join-tokens', {});
  });

  test('a new address of an alert target gets none of the stored secrets', async (t) => {
    const [first, second] = [await startWebhook(t), await startWebhook(t)];
    const settings = { kind: 'webhook', url: first.url, headers: { authorization: 'SECRET' } };
    await ok(alice, 'POST alert-targets', { name: 'chat', settings });
    for (const changes of [
      { min_severity: 'critical' },
      { settings: { kind: 'webhook', url: second.url } },
    ]) {
      await ok(alice, 'PUT alert-targets/chat', changes);
      await ok(alice, 'POST alert-targets/chat/test');
    }
    assert.deepEqual(
      [first, second].map(({ posts }) => posts[0]!.headers.authorization),
      ['SECRET', undefined],
    );
    const port = Number(new URL(first.url).port);
    const mail = {
      kind: 'mail',
      host: '127.0.0.1',
      port,
      tls: 'starttls',
      from: 'a@example.org',
      to: ['b@example.org'],
    };
    for (const [changes, user] of [
      [{ settings: { ...mail, login: { user: 'skein', password } } }, 'skein'],
      [{ to: ['c@example.org'] }, 'skein'],
      [{ settings: mail }, null],
    ] as const) {
      await ok(alice, 'PUT alert-targets/chat', changes);
      assert.equal((await ok<TargetRow[]>(alice, 'GET alert-targets'))[0]!.mail!.user, user);
    }
    await refused(/^400 .*port/, alice, 'PUT alert-targets/chat', { port });
    await refused(/^400 .*PEM/, alice, 'PUT alert-targets/chat', { settings: { ...mail, ca: 'ca.pem' } });
    await ok(alice, 'DELETE alert-targets/chat');
  });

  test('bad input is refused with its cause', async () => {
    await refused(/^400 .*name: expected/, alice, 'POST tokens', { name: 'A b', rights: ['admin'] });
    await refused(/^400 invalid right/, alice, 'POST tokens', { name: 'x', rights: ['node:fly'] });
    await refused(/^400 a password must/, alice, 'PUT users/weak', { password: 'short' });
    await refused(/^400 .*lines/, alice, 'GET nodes/n1/log?lines=many');
    await refused(/^400 Invalid cursor/, alice, 'GET nodes/n1/log?cursor=x');
    await refused(/^404/, alice, 'GET nodes/n9/log');
  });

  test('a repeated request returns the same token after the leader has died, but never a revoked one', async () => {
    const request = [
      { ...alice, 'idempotency-key': 'one' },
      'POST tokens',
      { name: 'once', rights: ['admin'] },
    ] as const;
    via = leader;
    const made = await ok<NewToken>(...request);
    await labPowerOff(theLab(), leader);
    via = follower;
    await waitUntil(async () => (await ask(alice, 'GET tokens')).status === 200, 'a new leader');
    assert.deepEqual(await ok(...request), made);
    for (const other of [alice, { ...basic('writer'), 'idempotency-key': 'one' }])
      await refused(/^400 .*already exists/, other, request[1], request[2]);
    await cliOk(theLab(), via, ['token', 'remove', 'once']);
    assert.notEqual((await ok<NewToken>(...request)).token, made.token);
  });
});
