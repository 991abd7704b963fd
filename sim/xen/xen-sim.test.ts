import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Outcome, runSeed } from './run-seed.ts';

test('no Xen guest runs or writes after its failover, however it is fenced', async () => {
  const reached: Record<Outcome, number> = { refused: 0, paused: 0, destroyed: 0, swept: 0, reset: 0 };
  for (let seed = 1; seed <= 400; seed += 1) reached[await runSeed(seed, setImmediate)] += 1;
  for (const [outcome, count] of Object.entries(reached)) assert.ok(count >= 5, `${outcome}: ${count} times`);
});
