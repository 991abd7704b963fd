import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createOverloadWatch } from './overload.ts';

function withLateNodes(count) {
  const watch = createOverloadWatch();
  for (let at = 0; at < count; at++) watch.note({ node: `n${at}`, lease_ms: 10_000, timer_delay_ms: 500 }, 0);
  return watch;
}

test('a cluster is overloaded when eight nodes and a tenth of all report delays', () => {
  assert.equal(withLateNodes(7).isOverloaded(7, 1), false);
  assert.equal(withLateNodes(8).isOverloaded(60, 1), true);
  assert.equal(withLateNodes(19).isOverloaded(200, 1), false);
  assert.equal(withLateNodes(20).isOverloaded(200, 1), true);
});

test('a node no longer counts once it is on time, or has been silent for a lease', () => {
  const watch = withLateNodes(8);
  watch.note({ node: 'n0', lease_ms: 10_000 }, 1);
  assert.equal(watch.isOverloaded(60, 1), false);
  assert.equal(withLateNodes(8).isOverloaded(60, 10_000), false);
});
