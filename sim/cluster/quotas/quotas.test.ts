import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runQuotas } from './run-quotas.ts';

test('O18 holds while jobs compete for a quota and leaders lose power', async () => {
  const { refusals, rises } = await runQuotas(1, setImmediate);
  assert.ok(refusals > 5 && rises > 20, `only ${refusals} refusals and ${rises} rises were judged`);
});
