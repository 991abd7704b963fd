import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';

const preload = join(import.meta.dirname, 'preload.ts');

test('an uncaught exception or an unhandled rejection still fails a test', (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'light-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const run = (body: string) => {
    const file = join(dir, 'one.test.mjs');
    const waits = 'await new Promise((resolve) => setTimeout(resolve, 50));';
    writeFileSync(file, `import test from 'node:test';\ntest('one', async () => { ${body} ${waits} });\n`);
    const { NODE_TEST_CONTEXT: _context, ...env } = process.env;
    const args = ['--import', preload, '--test', '--test-reporter=spec', file];
    const { status, stdout } = spawnSync(process.execPath, args, { encoding: 'utf8', env, timeout: 60_000 });
    return { status, failures: Number(/^ℹ fail (\d+)$/m.exec(stdout)?.[1]) };
  };
  assert.deepEqual(run(''), { status: 0, failures: 0 });
  for (const body of [
    "void Promise.reject(new Error('left'));",
    "void (async () => { await null; throw new Error('left'); })();",
    "setTimeout(() => { throw new Error('thrown'); }, 1);",
    "throw new Error('plain');",
  ]) {
    const { status, failures } = run(body);
    assert.deepEqual([status, failures > 0], [1, true], body);
  }
});
