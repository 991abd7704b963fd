import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test } from 'node:test';
import { sleep } from './sleep.ts';

function timers() {
  const set = new Set();
  return { set, after: (_ms, fn) => set.add(fn) && (() => set.delete(fn)) };
}

test('a sleep that has ended leaves no listener', async () => {
  const [env, { signal }] = [timers(), new AbortController()];
  const asleep = sleep(env, 5, signal);
  for (const fire of env.set) fire();
  await asleep;
  assert.equal(getEventListeners(signal, 'abort').length, 0);
});

test('a signal ends a sleep and its timer, even if it was aborted before', async () => {
  const [env, controller] = [timers(), new AbortController()];
  const asleep = sleep(env, 5, controller.signal);
  controller.abort();
  await Promise.all([asleep, sleep(env, 5, controller.signal)]);
  assert.equal(env.set.size, 0);
});
