import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'node:test';
import { UnsyncedRanges } from './unsynced-ranges.ts';

test('free slots are skipped, and a large range is divided', (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'ranges-'));
  t.after(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, 'file'), BigUint64Array.of(4096n, 0n, 2n ** 43n, 2n ** 20n + 512n));
  const unsynced = new UnsyncedRanges(join(dir, 'file'));
  unsynced.close();
  assert.deepEqual(unsynced.ranges, [
    { offset: 2 ** 43, length: 2 ** 20 },
    { offset: 2 ** 43 + 2 ** 20, length: 512 },
  ]);
});
