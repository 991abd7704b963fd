import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { expected_skips, isExpectedSkip } from '../test/expected-skips.ts';

const root = join(import.meta.dirname, '..');

function runQuick(path: string, ci: string): { readonly status: number | null; readonly stdout: string } {
  // With NODE_TEST_CONTEXT, Node's runner refuses to run files from within a test.
  const { NODE_TEST_CONTEXT: _context, SKEIN_OVF_TESTDATA: _descriptors, ...env } = process.env;
  return spawnSync(process.execPath, ['scripts/test.ts', path], {
    cwd: root,
    env: { ...env, CI: ci },
    encoding: 'utf8',
    timeout: 120_000,
  });
}

test('a skip in the quick suite fails only with CI=true', (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'skein-skips-'));
  t.after(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'example.test.ts');
  writeFileSync(path, "import { test } from 'node:test';\ntest('one', { skip: 'needs Ceph' }, () => {});\n");
  const [in_ci, elsewhere] = [runQuick(path, 'true'), runQuick(path, '')];
  assert.match(
    in_ci.stdout,
    /it must run: one .*\nneeds Ceph\n\nTo repeat it: .* --no-skips .*\n+0 passed, 1 failed, 0 skipped\n$/,
  );
  assert.match(elsewhere.stdout, /\nSkipped:\n +1 {2}needs Ceph\n\n0 passed, 0 failed, 1 skipped\n$/);
  assert.doesNotMatch(elsewhere.stdout, /ℹ/);
  assert.deepEqual([in_ci.status, elsewhere.status], [1, 0]);
});

test('an expected skip passes CI, and is counted', () => {
  const { status, stdout } = runQuick('cli/ovf/descriptor.test.ts', 'true');
  assert.match(stdout, / passed, 0 failed, 1 skipped\n$/);
  assert.equal(status, 0);
});

test('a skip is expected only in its file and with its words, which the file still has', () => {
  for (const { path, message } of expected_skips) {
    assert.ok(readFileSync(join(root, path), 'utf8').includes(message), `${path} lacks "${message}"`);
    assert.ok(isExpectedSkip(path, message));
    assert.ok(!isExpectedSkip(path, 'needs QEMU') && !isExpectedSkip(path, true));
    assert.ok(!isExpectedSkip('src/other.test.ts', message));
  }
});
