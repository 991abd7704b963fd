import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { password, sessionServer } from '../rapi/testing/session-server.ts';
import { LoginLimits } from './login-limits.ts';

async function start(t: TestContext) {
  const server = await sessionServer(t);
  const status = (credentials: string): Promise<number> =>
    server.browser().status('GET /version', undefined, { authorization: `Basic ${btoa(credentials)}` });
  const atOnce = async (credentials: string): Promise<string> =>
    (await Promise.all(Array.from({ length: 7 }, () => status(credentials)))).sort().join(' ');
  return { ...server, status, atOnce };
}

for (const has_leader of [true, false]) {
  test(`wrong passwords are limited and right ones are not, ${has_leader ? 'with' : 'without'} a leader`, async (t) => {
    const { world, browser, status, atOnce } = await start(t);
    world.has_leader = has_leader;
    assert.equal(await atOnce('writer:pw'), '200 200 200 200 200 200 200');
    assert.equal(await atOnce('writer:wrong'), '401 401 401 401 401 429 429');
    assert.deepEqual([await status('reader:pw'), await status('writer:pw')], [200, 429]);
    assert.equal((await browser().logIn('writer', 'pw')).status, 429);
  });
}

test('the wait applies to one address, and a client with the right password does not prolong it', () => {
  const limits = new LoginLimits();
  const note = (type: 'right' | 'wrong', address: string, now_ms: number): number =>
    limits.note({ type, name: 'jack', address }, now_ms);
  for (let count = 0; count < 30; count += 1) note('wrong', '192.0.2.1', 0);
  assert.equal(note('right', '192.0.2.2', 0), 0);
  assert.equal(note('right', '192.0.2.1', 14_000), 1_000);
  assert.equal(note('right', '192.0.2.1', 15_000), 0);
});

test('a user of the cluster hides the entry of the users file, and cannot use Basic authentication', async (t) => {
  const { world, user, status } = await start(t);
  await user('writer', 'read-only');
  assert.deepEqual([await status('writer:pw'), await status(`writer:${password}`)], [401, 401]);
  world.has_leader = false;
  assert.equal(await status('writer:pw'), 401);
});
