/** Logins and sessions over a real socket and a real state. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TOTP } from 'otpauth';
import { submitterOf } from '../../../config/jobs/reason-trail.ts';
import { accept } from '../../../config/testing/fixtures.ts';
import { session_lifetime_s } from '../access/sessions.ts';
import { makeToken } from '../access/tokens.ts';
import { resources } from './resources.ts';
import { password, sessionServer } from './testing/session-server.ts';

const session = '/skein/v1/session';
const stop = 'PUT /2/instances/web.shop/shutdown';

test('a login sets a cookie that scripts cannot read, and a logout ends the session', async (t) => {
  const { state, user, browser } = await sessionServer(t);
  await user('alice', 'admin');
  const alice = browser();
  const before = await alice.ask(`GET ${session}`);
  assert.deepEqual([before.status, before.headers['www-authenticate']], [401, undefined]);
  assert.equal((await alice.logIn('alice', 'wrong')).status, 401);
  const { headers, body } = await alice.logIn('alice', password);
  assert.match(
    headers['set-cookie']![0]!,
    /^__Host-\w+=\w{64}; Path=\/; .*HttpOnly; Secure; SameSite=Strict$/,
  );
  assert.deepEqual([body['name'], body['kind'], body['rights']], ['alice', 'user', ['*:*']]);
  assert.deepEqual((await alice.ask(`GET ${session}`)).body, body);
  assert.ok(!JSON.stringify([...state.entries()]).includes(alice.cookie.split('=')[1]!));
  assert.equal(await alice.status(`DELETE ${session}`), 200);
  const after = await alice.ask(stop);
  assert.deepEqual([after.status, after.headers['www-authenticate']], [401, undefined]);
});

test('another site can neither use a session nor log in', async (t) => {
  const { world, user } = await sessionServer(t);
  const [alice, bob] = [await user('alice', 'admin'), await user('bob', 'admin')];
  const foreign = [
    { origin: 'https://example.com' },
    { origin: 'null' },
    { origin: 'http://127.0.0.1:1' },
    { 'sec-fetch-site': 'same-site' },
  ];
  for (const headers of [...foreign, { 'x-csrf-token': '' }, { 'x-csrf-token': bob.csrf_token }])
    assert.equal(await alice.status(stop, undefined, headers), 403, JSON.stringify(headers));
  for (const headers of foreign) {
    assert.equal(await alice.status('GET /2/instances/web.shop/info', undefined, headers), 403);
    assert.equal(await alice.status(`POST ${session}`, { name: 'bob', password }, headers), 403);
  }
  assert.deepEqual(world.submitted, []);
  assert.equal(await alice.status(stop), 200);
});

test('users have the rights of tokens, and their jobs name them', async (t) => {
  const { world, user, browser, propose } = await sessionServer(t);
  const [reader, shop] = [await user('rita', 'read-only'), await user('shop', 'instance:power:*.shop')];
  assert.match((await reader.ask(stop)).text, /the user rita lacks instance:power/);
  assert.equal(await shop.status('PUT /2/instances/db.bank/shutdown'), 403);
  assert.equal(await shop.status(stop), 200);
  await propose({ type: 'user-set', time: 1, name: 'shop', changes: { rights: ['*:read'] } });
  assert.equal(await shop.status(stop), 403);
  const writer = browser();
  await writer.logIn('writer', 'pw');
  assert.equal(await writer.status(stop), 200);
  assert.deepEqual(
    world.submitted.map(({ reason = [] }) => submitterOf(reason)),
    ['user shop', 'file writer'],
  );
});

test('a session of the users file ends with a change of its password in the file', async (t) => {
  const { world, browser } = await sessionServer(t);
  const reader = browser();
  assert.deepEqual((await reader.logIn('reader', 'pw')).body['rights'], ['*:read']);
  assert.equal(await reader.status(stop), 403);
  assert.equal(await reader.status(`POST ${session}/totp`), 403);
  world.users_file = 'reader other read';
  assert.equal(await reader.status(`GET ${session}`), 401);
});

test('a session expires, and ends with its user or its password, also for an open stream', async (t) => {
  const { env, user, browser, propose } = await sessionServer(t);
  const [old, removed, changed] = [
    await user('a', 'admin'),
    await user('b', 'admin'),
    await user('c', 'admin'),
  ];
  const streams = await Promise.all([removed, changed].map((each) => each.open('GET /skein/v1/events')));
  const ended = streams.map((stream) => new Promise((resolve) => stream.resume().on('error', resolve)));
  await propose({ type: 'user-remove', time: 1, name: 'b' });
  const change = (given: string, new_password: string) =>
    changed.status(`PUT ${session}/password`, { password: given, new_password });
  assert.equal(await change('wrong', 'a new password'), 403);
  assert.equal(await change(password, 'short'), 400);
  assert.equal(await change(password, 'a new password'), 200);
  await Promise.all(ended);
  for (const each of [removed, changed]) assert.equal(await each.status(`GET ${session}`), 401);
  assert.equal((await browser().logIn('c', 'a new password')).status, 200);
  await env.advance((session_lifetime_s - 1) * 1000);
  assert.equal(await old.status(`GET ${session}`), 200);
  await env.advance(1000);
  assert.equal(await old.status(`GET ${session}`), 401);
});

test('without a leader nothing gives 401, and only marked routes use the local replica', async (t) => {
  const { env, state, world, user, browser } = await sessionServer(t);
  const alice = await user('alice', 'admin');
  const { text, secret_hash } = makeToken('ci', env);
  accept(state, {
    type: 'api-token-add',
    time: 1,
    token: { name: 'ci', uuid: 'u', secret_hash, rights: ['*:read'], expires: null },
  });
  world.has_leader = false;
  assert.equal(await alice.status(stop), 503);
  assert.equal((await alice.ask(`GET ${session}`)).body['stale_ms'], 7);
  assert.equal(await browser().status(`GET ${session}`, undefined, { authorization: `Bearer ${text}` }), 200);
  assert.equal(await alice.status(`GET ${session}`, undefined, { cookie: `${alice.cookie}0` }), 503);

  const [late, gone] = [browser(), browser()];
  for (const each of [late, gone])
    assert.equal((await each.logIn('alice', password)).body['overview_only'], true);
  assert.equal(await late.status(stop), 503);
  assert.equal(await gone.status(`DELETE ${session}`), 200);
  world.has_leader = true;
  assert.deepEqual([await late.status(stop), await gone.status(stop)], [200, 401]);
  const changing = resources.filter(({ stale_ok, method }) => stale_ok && method !== 'GET');
  assert.deepEqual(
    changing.map(({ path }) => path),
    [session],
  );
});

test('a login without a leader ends if the password has changed meanwhile', async (t) => {
  const { state, world, user, browser } = await sessionServer(t);
  await user('alice', 'admin');
  world.has_leader = false;
  const late = browser();
  assert.equal((await late.logIn('alice', password)).status, 200);
  accept(state, { type: 'user-set', time: 1, name: 'alice', changes: { password_hash: 'another' } });
  world.has_leader = true;
  assert.equal(await late.status(stop), 401);
});

test('failed logins make a client wait, and propose nothing', async (t) => {
  const { env, world, user, browser } = await sessionServer(t);
  await user('alice', 'admin');
  const { proposed } = world;
  const guesses = await Promise.all(Array.from({ length: 8 }, () => browser().logIn('alice', 'guess')));
  assert.deepEqual(guesses.map(({ status }) => status).sort(), [401, 401, 401, 401, 401, 429, 429, 429]);
  const refused = await browser().logIn('alice', password);
  assert.deepEqual([refused.status, refused.headers['retry-after'], world.proposed], [429, '15', proposed]);
  await env.advance(15_000);
  assert.equal((await browser().logIn('alice', password)).status, 200);
});

test('a TOTP code is needed once it is set up, and no code is accepted twice', async (t) => {
  const { env, world, user, browser } = await sessionServer(t);
  const alice = await user('alice', 'read-only');
  const secret = String((await alice.ask(`POST ${session}/totp`)).body['secret']);
  const code = () => new TOTP({ secret }).generate({ timestamp: env.wall_s() * 1000 });
  const logIn = async (given?: string) => {
    const { status, body } = await browser().logIn('alice', password, given);
    return body['needs_code'] ? 'needs code' : status;
  };
  assert.equal(await alice.status(`PUT ${session}/totp`, { password, secret, code: '000000' }), 400);
  assert.equal(await alice.status(`PUT ${session}/totp`, { password: 'wrong', secret, code: code() }), 403);
  assert.equal(await alice.status(`PUT ${session}/totp`, { password, secret, code: code() }), 200);
  assert.deepEqual([await logIn(), await logIn(code())], ['needs code', 'needs code']);
  await env.advance(30_000);
  assert.deepEqual((await Promise.all([logIn(code()), logIn(code())])).sort(), [200, 'needs code']);
  await env.advance(30_000);
  world.has_leader = false;
  assert.equal(await logIn(code()), 503);
  world.has_leader = true;
  assert.equal(await alice.status(`DELETE ${session}/totp`, { password }), 403);
  assert.equal(await alice.status(`DELETE ${session}/totp`, { password, code: code() }), 200);
  assert.equal(await logIn(), 200);
});

test('the right password does not buy more tries at the code', async (t) => {
  const { user, browser, propose } = await sessionServer(t);
  await user('alice', 'admin');
  const totp = { secret: `sealed ${'A'.repeat(32)}`, step: 0 };
  await propose({ type: 'user-set', time: 1, name: 'alice', changes: { totp } });
  for (let guess = 0; guess < 5; guess += 1)
    for (const code of ['', '000000'])
      assert.equal((await browser().logIn('alice', password, code)).status, 401);
  assert.equal((await browser().logIn('alice', password, '000000')).status, 429);
});
