import assert from 'node:assert/strict';
import { test } from 'node:test';
import { timeoutFactor } from './timeout-factor.ts';

test('timeouts grow with a long lease, up to three times, and never shrink', () => {
  const factorOf = (lease_ms) => timeoutFactor({ get: () => ({ ha: { lease_ms } }) });
  assert.deepEqual([2_000, 10_000, 20_000, 60_000].map(factorOf), [1, 1, 2, 3]);
});
