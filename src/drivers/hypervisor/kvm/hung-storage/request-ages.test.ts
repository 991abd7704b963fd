/** Tests which time counts towards a request's age, by which hung storage is detected. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RequestAges } from './request-ages.ts';

test('neither slow storage nor a frozen host makes a request old', () => {
  const ages = new RequestAges();
  for (let at = 0; at < 100; at += 1) ages.sample(at * 5_000, [`request ${at}`, `request ${at + 1}`]);
  assert.equal(ages.oldest_ms, 5_000);
  ages.sample(3_600_000, ['request 100']);
  assert.equal(ages.oldest_ms, 10_000);
  ages.sample(3_605_000, []);
  assert.equal(ages.oldest_ms, 0);
});
