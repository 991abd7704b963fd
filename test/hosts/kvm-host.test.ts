/**
 * The keeper on Debian's own kernel, with KVM, vhost-net and an IPMI watchdog. Booting is slow, so one
 * emulated host runs all checks (support/kvm-host-checks.ts). The last of them has the watchdog reset it.
 */
import assert from 'node:assert/strict';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { buildSync } from 'esbuild';
import { installOldKeeper, no_old_keeper } from '../cluster/support-old-keeper.ts';
import { runInEmulatedHost, whyNoEmulatedHost } from './support/emulated-host.ts';

const path = (relative: string) => fileURLToPath(new URL(relative, import.meta.url));

test('a host with KVM and an IPMI watchdog', { skip: await whyNoEmulatedHost() }, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'kvm-host-'));
  t.after(() => rmSync(dir, { recursive: true }));
  if (!no_old_keeper) installOldKeeper(dir);
  // Bundled, because stripping types takes long under emulation.
  const checks = join(dir, 'checks.mjs');
  buildSync({
    entryPoints: [path('support/kvm-host-checks.ts')],
    outfile: checks,
    bundle: true,
    platform: 'node',
    format: 'esm',
  });
  // The KVM driver looks for the storage helper beside its own bundle.
  copyFileSync(path('../../dist/storage-helper.mjs'), join(dir, 'storage-helper.mjs'));
  const keepers = [path('../../dist/keeper.cjs'), ...(no_old_keeper ? [] : [join(dir, 'dist/keeper.cjs')])];
  const { status, output } = await runInEmulatedHost(
    [process.execPath, checks, ...keepers],
    330_000,
    console.log,
  );

  const passed = (check: string) => () =>
    assert.ok(output.includes(`passed: ${check}\n`), `${check} did not pass`);
  await t.test('a KVM guest with vhost-net is proven frozen and resumes', passed('freeze'));
  await t.test(
    'so it does under the old keeper, with help from the agent',
    { skip: no_old_keeper },
    passed('old keeper'),
  );
  await t.test('programs do not inherit the protection from the OOM killer', passed('OOM score'));
  await t.test(
    'an IPMI watchdog that is busy or would not reset the host is refused',
    passed('unusable watchdog'),
  );
  await t.test('the IPMI watchdog is used, and resets the host when the keeper hangs', () => {
    passed('watchdog')();
    assert.equal(status, null, 'the host was not reset');
  });
});
