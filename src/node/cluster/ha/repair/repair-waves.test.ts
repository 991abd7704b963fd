import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createRepairWaves } from './repair-waves.ts';

function wavesOf(nodes) {
  const admit = createRepairWaves();
  const ha = { renew_ms: 1_000, lease_ms: 10_000 };
  return (now_s, wanted, is_overloaded = false) =>
    admit(wanted, { now_ms: 1_000 * now_s, nodes, ha, is_overloaded });
}

test('a small cluster repairs all guests of a host at once', () => {
  assert.equal(wavesOf(10)(0, 300), 300);
});

test('waves double while the nodes keep up', () => {
  const at = wavesOf(200);
  assert.deepEqual([at(0, 10), at(1, 190), at(1.5, 184)], [10, 6, 0]);
  assert.deepEqual([at(2, 184), at(4, 152), at(6, 88)], [32, 64, 88]);
});

test('overload delays the next wave and halves it, but never stops repair', () => {
  const at = wavesOf(200);
  assert.deepEqual([at(0, 200), at(2, 184, true), at(3, 184)], [16, 0, 8]);
  assert.deepEqual([at(12, 176, true), at(13, 176, true), at(23, 172, true)], [0, 4, 4]);
});

test('a later failure begins with the first wave again', () => {
  const at = wavesOf(200);
  assert.deepEqual([at(0, 48), at(2, 32), at(4, 0), at(5, 200)], [16, 32, 0, 16]);
});
