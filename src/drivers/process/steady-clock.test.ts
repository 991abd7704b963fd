import assert from 'node:assert/strict';
import { test } from 'node:test';
import { steadyMs } from './steady-clock.ts';

test('the steady clock does not follow a step of the wall clock', (t) => {
  const before_ms = steadyMs();
  t.mock.method(Date, 'now', () => before_ms + 365 * 86_400_000);
  assert.ok(steadyMs() - before_ms < 3_600_000);
});
