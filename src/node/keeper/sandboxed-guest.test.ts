/** A sandboxed guest changes its user on the way to QEMU, and must still die with its keeper. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createKvmDriver } from '../../drivers/hypervisor/kvm/kvm-driver.ts';
import { guestSpec } from '../../drivers/testing/guest-spec.ts';
import { missingForNamespaces } from '../../drivers/testing/in-namespace.ts';
import { bootTimeMs } from './boot-clock.ts';
import { isDead, KeeperHarness, until } from './testing/keeper-harness.ts';

const skip = await missingForNamespaces('qemu-system-x86_64');

test('SIGKILL of the keeper ends an unprivileged QEMU', { skip }, async (t) => {
  const harness = await KeeperHarness.start();
  t.after(() => harness.close());
  const { client } = await harness.agent(60_000);
  client.setLease(bootTimeMs() + 120_000, 1000, false);
  const run_dir = join(harness.dir, 'kvm');
  const driver = createKvmDriver({ run_dir, keeper: client, network: new Map(), accel: 'tcg' });
  await driver.start(guestSpec({ hvparams: { sandbox: true }, protected: true }), { paused: false });
  const { pid } = (await client.list())[0]!;
  t.after(() => isDead(pid) || process.kill(pid, 'SIGKILL'));
  assert.match(readFileSync(`/proc/${pid}/status`, 'utf8'), /^Name:\tqemu.*^Uid:\t21\d{8}\t/ms);
  harness.keeper.kill('SIGKILL');
  await until('QEMU dies with its keeper', () => isDead(pid), 30_000);
});
