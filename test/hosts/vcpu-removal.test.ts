/** Removing a vCPU needs KVM, so this runs in an emulated host (support/vcpu-removal.ts). */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';
import { runInEmulatedHost, whyNoEmulatedHost } from './support/emulated-host.ts';

const path = (relative: string) => fileURLToPath(new URL(relative, import.meta.url));

test('a Linux guest releases vCPUs before and after a migration', {
  skip: await whyNoEmulatedHost(),
}, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'vcpu-removal-'));
  t.after(() => rmSync(dir, { recursive: true }));
  execFileSync(path('../../src/drivers/os/definitions/skein-busybox/make-initrd'), [dir], {
    timeout: 60_000,
  });
  // Bundled, because stripping types takes long under emulation.
  const outfile = join(dir, 'checks.mjs');
  buildSync({
    entryPoints: [path('support/vcpu-removal.ts')],
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
  });
  copyFileSync(path('../../dist/storage-helper.mjs'), join(dir, 'storage-helper.mjs'));
  const argv = [process.execPath, outfile, join(dir, 'vmlinuz'), join(dir, 'initrd.gz')];
  const { status } = await runInEmulatedHost(argv, 330_000, console.log);
  assert.equal(status, 0);
});
