import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { createDisarm } from './disarm.ts';

test('a request to disarm the keeper is repeated until it succeeds', async () => {
  const env = createTestEnv();
  const rows = { meta: { disarmed: { id: 'work' } }, nodes: { disarmed: 'work' } };
  const requests = [];
  const disarm = createDisarm({
    env,
    state: { get: (table) => rows[table] },
    keeper: {
      armed: true,
      async setArmed(armed) {
        if (requests.push(armed) === 1) throw new Error('the keeper does not answer');
      },
    },
    node_uuid: 'n1',
    isCurrent: () => true,
    propose: () => assert.fail('the host must stay disarmed'),
  });
  disarm.wake();
  await env.advance(0);
  await env.advance(10_000);
  assert.deepEqual(requests, [false, false]);
  assert.equal(disarm.isArmed(), false);
});
