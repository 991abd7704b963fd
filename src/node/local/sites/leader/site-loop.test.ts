import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTestEnv } from '../../../../runtime/testing/env.ts';
import { createSiteLoop } from './site-loop.ts';

test('an error in a pass ends neither the agent nor the loop', async () => {
  const env = createTestEnv();
  let passes = 0;
  function list() {
    passes += 1;
    throw new TypeError('a bad record');
  }
  const loop = createSiteLoop({ ...env, state: { count: () => 1, list } }, 1);
  await env.advance(2_500);
  loop.stop();
  assert.equal(passes, 3);
});
