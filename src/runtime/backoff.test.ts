import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Backoff, backoffDelay } from './backoff.ts';

test('a delay grows by its factor up to its limit, however many steps there are', () => {
  assert.deepEqual(
    [0, 1, 2, 3, 5_000].map((step) => backoffDelay(100, 500, step)),
    [100, 200, 400, 500, 500],
  );
  assert.equal(backoffDelay(100, Infinity, 2, 4), 1_600);
});

test('a backoff starts again after a reset, and has a jitter only if it is given randomness', () => {
  const plain = new Backoff(100, 300);
  assert.deepEqual([plain.next(), plain.next(), plain.next()], [100, 200, 300]);
  plain.reset();
  assert.equal(plain.next(), 100);
  assert.deepEqual(
    [0, 1].map((drawn) => new Backoff(100, 300, () => drawn).next()),
    [75, 125],
  );
});
