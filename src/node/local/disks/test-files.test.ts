import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { storage_probe } from '../../../drivers/health/storage-probe.ts';
import { sweepTestFiles } from './test-files.ts';

test('a test file is deleted once it has been listed for 45 s, and no other file is', async (t) => {
  const pool = mkdtempSync(join(tmpdir(), 'skein-test-files-'));
  t.after(() => rmSync(pool, { recursive: true }));
  const directory = join(pool, 'web');
  mkdirSync(directory);
  let now_ms = 0;
  const world = { env: { now_ms: () => now_ms }, measures: { storage: storage_probe } };
  async function leftAt(at_ms: number, ...added: string[]) {
    now_ms = at_ms;
    for (const name of added) writeFileSync(join(directory, name), '');
    await sweepTestFiles(
      world,
      pool,
      readdirSync(directory).map((name) => join(directory, name)),
    );
    return readdirSync(directory).sort();
  }
  assert.deepEqual(await leftAt(0, 'disk', '.skein-probe-old'), ['.skein-probe-old', 'disk']);
  assert.equal((await leftAt(44_000, '.skein-probe-new')).length, 3);
  assert.deepEqual(await leftAt(45_000), ['.skein-probe-new', 'disk']);
  await assert.rejects(
    storage_probe.removeTestFile(pool, join(directory, 'disk')),
    /expected the path of a test file/,
  );
});
