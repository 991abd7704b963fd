import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { HealthProblem } from '../../../drivers/health/types.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { createHealthWatch } from './health-watch.ts';

test('a fault is reported after two checks, and keeps its first text until it is gone', async () => {
  const env = createTestEnv();
  let now: readonly HealthProblem[] = [];
  let looks = 0;
  const watch = createHealthWatch({
    env,
    driver: {
      look: async () => {
        looks += 1;
        return now;
      },
    },
    name: () => 'n1',
    directories: () => [],
    leaseMs: () => 10_000,
  });
  await env.advance(130_000);
  assert.equal(looks, 3, 'once a minute');

  now = [{ source: 'program', text: '81 degrees' }];
  await env.advance(60_000);
  assert.equal(watch.ailing(), '', 'once may be chance');
  now = [{ source: 'program', text: '82 degrees' }];
  await env.advance(10_000);
  assert.equal(watch.ailing(), '82 degrees');
  now = [
    { source: 'program', text: '85 degrees' },
    { source: 'disk /dev/sda', text: 'disk /dev/sda says that it fails' },
  ];
  await env.advance(70_000);
  assert.equal(watch.ailing(), '82 degrees; disk /dev/sda says that it fails');
  now = [];
  await env.advance(60_000);
  assert.equal(watch.ailing(), '');
  watch.stop();
  assert.equal(env.timers, 0);
});

for (const [every, expected] of [
  [2, 'hot'],
  [20, ''],
] as const)
  test(`a fault that one check in ${every} finds is ${expected ? '' : 'not '}reported`, async () => {
    const env = createTestEnv();
    let looks = 0;
    const watch = createHealthWatch({
      env,
      driver: { look: async () => (looks++ % every === 0 ? [{ source: 'program', text: 'hot' }] : []) },
      name: () => 'n1',
      directories: () => [],
      leaseMs: () => 10_000,
    });
    while (looks <= 2 * every) {
      assert.equal(watch.ailing(), '');
      await env.advance(10_000);
    }
    assert.equal(watch.ailing(), expected);
    watch.stop();
  });
