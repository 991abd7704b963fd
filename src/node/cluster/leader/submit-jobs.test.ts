import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createState } from '../../../config/store/state.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { RequestScheduler } from '../../base/api/request-scheduler.ts';
import { createSubmitter } from './submit-jobs.ts';

/** Submits jobs of this size all at once, and returns how many the leader has proposed. */
async function proposedOf(count: number, size_kib: number): Promise<number> {
  const env = createTestEnv();
  const submit = createSubmitter(
    {
      env,
      state: createState(),
      secrets: { sealJobs: async (jobs) => jobs },
      requests: new RequestScheduler(env),
    },
    async () => ({ index: 1, value: [1] }),
  );
  const ops = [{ OP_ID: 'OP_TEST_DELAY', duration: 0, comment: 'x'.repeat(size_kib * 1024) }];
  const jobs = [{ priority: 0, depends: [], reason: [], ops }];
  const ends = Promise.allSettled(
    Array.from({ length: count }, (_, at) =>
      submit({ request_id: `r${at}`, jobs }, 1, new AbortController().signal),
    ),
  );
  await env.advance(10_000);
  return (await ends).filter(({ status }) => status === 'fulfilled').length;
}

test('128 large submissions of one caller wait for their turn', async () => {
  assert.equal(await proposedOf(128, 200), 128);
});

test('at most 32 MiB of submissions wait', async () => {
  assert.equal(await proposedOf(40, 1024), 1 + 32);
});
