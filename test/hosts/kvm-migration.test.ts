/**
 * Live migration under KVM, in an emulated host (support/kvm-migration-checks.ts). Only KVM tracks a guest's
 * writes reliably, so only this test can check the memory of a guest that ran while it was sent.
 */
import assert from 'node:assert/strict';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';
import { runInEmulatedHost, whyNoEmulatedHost } from './support/emulated-host.ts';

const path = (relative: string) => fileURLToPath(new URL(relative, import.meta.url));

test('a sandboxed KVM guest migrates live, by pre-copy and by post-copy, and loses no write', {
  skip: await whyNoEmulatedHost(),
}, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'kvm-migration-'));
  t.after(() => rmSync(dir, { recursive: true }));
  // The checks are bundled, because stripping types takes long under emulation.
  const outfile = join(dir, 'checks.mjs');
  const entryPoints = [path('support/kvm-migration-checks.ts')];
  buildSync({ entryPoints, outfile, bundle: true, platform: 'node', format: 'esm' });
  // The KVM driver looks for the storage helper beside its own bundle.
  copyFileSync(path('../../dist/storage-helper.mjs'), join(dir, 'storage-helper.mjs'));
  const { status, output } = await runInEmulatedHost([process.execPath, outfile], 330_000, console.log);
  assert.equal(status, 0, output);
  assert.match(output, /passed: post-copy/);
});
