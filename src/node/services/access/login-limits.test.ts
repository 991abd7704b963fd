import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clientNetwork, LoginLimits } from './login-limits.ts';

function start() {
  const limits = new LoginLimits();
  const attempt = (name: string, address: string, now_ms = 0) =>
    limits.note({ type: 'attempt', name, address }, now_ms);
  return { limits, attempt };
}

test('the wait doubles up to 15 minutes, and failures are forgotten after an hour', () => {
  const { attempt } = start();
  let now_ms = 0;
  const waits_s: number[] = [];
  while (waits_s.length < 8) {
    const wait_ms = attempt('alice', '192.0.2.1', now_ms);
    if (wait_ms > 0) waits_s.push(wait_ms / 1000);
    now_ms += wait_ms;
  }
  assert.deepEqual(waits_s, [15, 30, 60, 120, 240, 480, 900, 900]);
  for (let tries = 0; tries < 5; tries += 1)
    assert.equal(attempt('alice', '192.0.2.1', now_ms + 3_600_000), 0);
});

test('strangers cannot lock a user out, and get one try each once a name is under attack', () => {
  const { attempt } = start();
  for (let host = 1; host <= 100; host += 1) assert.equal(attempt('alice', `192.0.2.${host}`), 0);
  assert.ok(attempt('alice', '192.0.2.100') > 0);
  assert.equal(attempt('alice', '198.51.100.1'), 0);
});

test('one address cannot try many names, and its own login does not clear its failures', () => {
  const { limits, attempt } = start();
  for (let name = 0; name < 19; name += 1) attempt(`user${name}`, '192.0.2.1');
  attempt('mallory', '192.0.2.1');
  limits.note({ type: 'success', name: 'mallory', address: '192.0.2.1' }, 0);
  assert.equal(attempt('alice', '192.0.2.1'), 0);
  assert.ok(attempt('bob', '192.0.2.1') > 0);
});

test('an IPv6 network counts as one address', () => {
  assert.deepEqual(
    ['::ffff:192.0.2.1', '2001:db8::1', '2001:db8:0:0:1:2:3:4', '2001:db8::5:0:0:0:1', '::1'].map(
      clientNetwork,
    ),
    ['192.0.2.1', '2001:db8:0:0::/64', '2001:db8:0:0::/64', '2001:db8:0:5::/64', '0:0:0:0::/64'],
  );
});

test('parallel attempts that are taken back do not make earlier failures expire', () => {
  const { limits, attempt } = start();
  const event = { type: 'undecided', name: 'alice', address: '192.0.2.1' } as const;
  for (let tries = 0; tries < 5; tries += 1) attempt(event.name, event.address);
  for (let tries = 0; tries < 4; tries += 1) limits.note(event, 0);
  for (let tries = 0; tries < 4; tries += 1) assert.equal(attempt(event.name, event.address), 0);
  assert.ok(attempt(event.name, event.address) > 0);
});
