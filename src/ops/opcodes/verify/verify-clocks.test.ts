import assert from 'node:assert/strict';
import { test } from 'node:test';
import { clocksApart, referenceTime, withClockRemedy } from './verify-clocks.ts';

test('cluster verify compares with the leader, unless most nodes disagree with it', () => {
  assert.equal(referenceTime([1_000, 0, 1], 1_000), 1);
  assert.equal(referenceTime([1_000, 0, 1], 2), 2);
  assert.equal(referenceTime([1_000], 0), 0);
  assert.match(withClockRemedy(['ERROR', 'ENODETIME', 'node', 'n1', 'clock is off'])[4], /timedatectl/);
});

test('of two hosts that disagree, both are named', () => {
  assert.deepEqual(
    [
      ...clocksApart(
        new Map([
          ['a', 0],
          ['b', 151],
        ]),
      ),
    ],
    [
      ['a', -151],
      ['b', 151],
    ],
  );
});
