import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { countFileAges } from './file-ages.ts';

test('ages add up over restarts, leave out the time in between, and begin again when a file grows', async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'file-ages-'));
  t.after(() => rmSync(dir, { recursive: true }));
  let now_ms = 0;
  const start = () => countFileAges(join(dir, 'ages.json'), () => now_ms);
  const sizes = new Map([
    ['a', 1],
    ['b', 1],
  ]);
  const first = start();
  await first(sizes);
  now_ms = 10_000;
  assert.equal((await first(sizes))('a'), 10);
  now_ms = 500_000;
  const second = start();
  now_ms += 5_000;
  assert.deepEqual(['a', 'b', 'c'].map(await second(sizes.set('b', 2))), [15, 0, 0]);
});
