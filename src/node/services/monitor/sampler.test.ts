import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { GuestCounters } from '../../../drivers/hypervisor/usage-types.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { type Sample, startSampler } from './sampler.ts';
import { guestCounters, hostCounters } from './testing/counters.ts';

test('a hypervisor that hangs is asked once, and holds up neither the others nor the history', async () => {
  const env = createTestEnv();
  const hung = Promise.withResolvers<readonly GuestCounters[]>();
  let calls = 0;
  const steps: Sample[] = [];
  const readHung = () => {
    calls += 1;
    return hung.promise;
  };
  const sampler = startSampler({
    env,
    readHost: hostCounters,
    readGuests: new Map([
      ['hung', readHung],
      ['good', async () => [guestCounters()]],
    ]),
    onStep: (_time_s, _before, now) => steps.push(now),
  });
  await env.advance(35_000);
  assert.deepEqual(
    steps.map(({ guests, answered }) => [guests.size, answered.get('hung')]),
    Array(3).fill([1, false]),
  );
  assert.deepEqual([calls, env.complaints.length], [1, 1]);
  hung.resolve([]);
  await env.advance(15_000);
  assert.equal(steps.at(-1)?.answered.get('hung'), true);
  sampler.stop();
  assert.equal(env.timers, 0);
});

test('clients that ask at about the same time share a sample', async () => {
  const env = createTestEnv();
  const sampler = startSampler({
    env,
    readHost: hostCounters,
    readGuests: new Map(),
    onStep: () => undefined,
  });
  const first = (await sampler.latest()).now;
  await env.advance(1_000);
  assert.equal((await sampler.latest()).now, first);
  await env.advance(1_000);
  assert.equal((await sampler.latest()).before, first);
});
