import assert from 'node:assert/strict';
import { test } from 'node:test';
import { counted, seconds } from './quantities.ts';

test('only a count of one is singular', () => {
  assert.deepEqual(
    [0, 1, 2].map((count) => counted(count, 'disk')),
    ['0 disks', '1 disk', '2 disks'],
  );
});

test('times from one second on are in seconds', () => {
  assert.deepEqual([0, 999, 999.6, 4167, 60_000].map(seconds), ['0 ms', '999 ms', '1 s', '4.2 s', '60 s']);
});
