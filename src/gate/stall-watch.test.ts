import assert from 'node:assert/strict';
import test from 'node:test';
import { createTestEnv } from '../runtime/testing/env.ts';
import { StallWatch } from './stall-watch.ts';

function setUp() {
  const env = createTestEnv();
  const told: string[] = [];
  const watch = new StallWatch(env, 1000, {
    stalled: () => told.push('stalled'),
    goesOn: (reason) => told.push(`goes on${reason && `: ${reason}`}`),
  });
  return { env, told, watch };
}

test('no stall is reported as long as each request is answered in time', async () => {
  const { env, told, watch } = setUp();
  for (let times = 0; times < 10; times += 1) {
    watch.asked();
    await env.advance(900);
    watch.answered(true);
  }
  assert.equal(watch.waiting_ms, 0);
  watch.answered(false);
  await env.advance(5000);
  assert.deepEqual([told, watch.waiting_ms, env.timers], [[], null, 0]);
});

test('a stall is reported once after the timeout, and the first answer ends it', async () => {
  const { env, told, watch } = setUp();
  watch.asked();
  await env.advance(600);
  watch.asked();
  await env.advance(399);
  assert.deepEqual(told, []);
  await env.advance(1);
  assert.deepEqual([told, watch.stalled, watch.waiting_ms], [['stalled'], true, 1000]);
  await env.advance(5000);
  watch.answered(true);
  assert.deepEqual([told, watch.stalled], [['stalled', 'goes on'], false]);
  await env.advance(1000);
  assert.deepEqual(told, ['stalled', 'goes on', 'stalled']);
});

test('time in the handshake counts, and reconnections without an answer are a single stall', async () => {
  const { env, told, watch } = setUp();
  watch.connected();
  await env.advance(500);
  watch.negotiated();
  await env.advance(5000);
  assert.deepEqual(told, []);
  for (let times = 0; times < 5; times += 1) {
    watch.connected();
    await env.advance(200);
    watch.negotiated();
    watch.asked();
    await env.advance(200);
  }
  assert.deepEqual([told, watch.waiting_ms], [['stalled'], 1800]);
  watch.answered(false);
  assert.deepEqual(told, ['stalled', 'goes on']);
});

test('a stall ends with a reason when no request waits any more', async () => {
  const { env, told, watch } = setUp();
  watch.idle('nothing was the matter');
  watch.connected();
  await env.advance(1000);
  watch.idle('QEMU hung up');
  assert.deepEqual([told, env.timers], [['stalled', 'goes on: QEMU hung up'], 0]);
});
