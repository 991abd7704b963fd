import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { listAges } from './test-frames.ts';

test('a frame does not become too old while the addresses are being listed', async () => {
  const { isRecent } = await listAges(1_000, () => sleep(200));
  assert.deepEqual([1.1, 3_600].map(isRecent), [true, false]);
});
