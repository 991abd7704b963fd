import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CallRefused } from '../../../../drivers/site-link/types.ts';
import { createTestEnv } from '../../../../runtime/testing/env.ts';
import type { AskSite } from '../protocol.ts';
import { outlastOutages } from './outlast.ts';

async function survives(
  worked_s: number,
  outage_s: number,
  error = new Error('no answer'),
  reused_bytes = 0,
): Promise<boolean> {
  const env = createTestEnv(0);
  const link = async () => (env.now_ms() < (worked_s + outage_s) * 1000 ? Promise.reject(error) : null);
  const ask = outlastOutages(link as AskSite, env, { bytes: reused_bytes });
  await env.advance(worked_s * 1000);
  const outcomes = Promise.allSettled([ask('dr', 'sync', { instance: 'web', epoch: 1, id: '', name: '' })]);
  await env.advance(4_000_000);
  return (await outcomes)[0].status === 'fulfilled';
}

test('only a long transfer waits for the link, for a limited time, and not after a refusal', async () => {
  assert.equal(await survives(30, 120), true);
  assert.equal(await survives(1, 20), false);
  assert.equal(await survives(3_600, 400), false);
  assert.equal(await survives(3_600, 1, new CallRefused('it is full')), false);
});

test('an attempt that has compared much data waits for up to an hour', async () => {
  assert.equal(await survives(3_600, 3_000, undefined, 2 ** 40), true);
  assert.equal(await survives(3_600, 3_700, undefined, 2 ** 40), false);
});
