import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import { fenceProgram } from './fence-program.ts';

test('a program waits a limited time for a lease, and starts only if its step is still open', async () => {
  const env = createTestEnv();
  const adopted: number[] = [];
  let refusal: string | null = 'behind';
  const world = { env, mayStart: () => refusal, adopt: async (pid: number) => void adopted.push(pid) };
  const [open, ended] = [new AbortController(), new AbortController()];
  const in_vain = assert.rejects(fenceProgram(world, 10, open.signal), /without a lease: behind/);
  await env.advance(60_000);
  await in_vain;
  const both = [
    fenceProgram(world, 11, open.signal),
    assert.rejects(fenceProgram(world, 12, ended.signal), /not started/),
  ];
  ended.abort('its step is node-lost');
  refusal = null;
  await env.advance(100);
  await Promise.all(both);
  assert.deepEqual(adopted, [11]);
});
