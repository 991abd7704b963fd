import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isOrderDue } from './schedule.ts';

test('a retry that a fast clock has planned for next year is due at once', () => {
  const failure = { count: 1, since: 0, error: 'the certificate has expired' };
  const year_s = 365 * 86_400;
  assert.equal(isOrderDue({ next_order: year_s, failure }, 0), true);
  assert.equal(isOrderDue({ next_order: 6 * 3_600, failure }, 0), false);
  assert.equal(isOrderDue({ next_order: year_s, failure: null }, 0), false);
});
