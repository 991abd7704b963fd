import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { EndedJobs } from './ended-jobs.ts';

function withJobs(count) {
  const env = createTestEnv();
  const [queue, described] = [new EndedJobs(env), []];
  for (let at = 0; at < count; at++) queue.add(100, () => described.push(at));
  return { env, queue, described };
}

test('many jobs that end at once are described over several turns, in their order', async () => {
  const { env, queue, described } = withJobs(7);
  assert.deepEqual(described, [0, 1]);
  const when_settled = queue.settled.then(() => [...described]);
  await env.advance(10);
  assert.deepEqual(await when_settled, [0, 1, 2, 3, 4, 5, 6]);
  assert.equal(env.timers, 0);
});

test('no job is lost when the agent stops, or when too many are waiting', () => {
  const { env, queue, described } = withJobs(1_500);
  assert.equal(described.length, 500);
  queue.finish();
  assert.deepEqual([described.length, env.timers], [1_500, 0]);
});
