import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';

test('the prepare step restores the link to the pinned Node, which npm 9 deletes', (t) => {
  const root = mkdtempSync(join(tmpdir(), 'skein-prepare-'));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  const script = join(root, 'scripts/package/prepare.mjs');
  cpSync(join(import.meta.dirname, 'prepare.mjs'), script);
  writeFileSync(join(root, 'scripts/build.mjs'), '');
  const pinned = join(root, `node_modules/node-linux-${process.arch}/bin`);
  mkdirSync(pinned, { recursive: true });
  writeFileSync(join(pinned, 'node'), 'pinned');
  for (const state of ['without the link', 'with the link']) {
    execFileSync(process.execPath, [script], { timeout: 60_000 });
    assert.equal(readFileSync(join(root, 'node_modules/.bin/node'), 'utf8'), 'pinned', state);
  }
});
