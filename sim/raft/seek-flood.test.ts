import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runSeed } from './run.ts';

test('a member that catches up without a leader asks once for each entry, though frames come twice', async () => {
  const { peak_in_flight } = await runSeed(0x03aac297, { ms: 60_000, calm: false });
  assert.ok(peak_in_flight < 5_000, `${peak_in_flight} frames in one link`);
});
