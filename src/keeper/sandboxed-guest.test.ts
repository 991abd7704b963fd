/** A sandboxed guest changes its user on the way to QEMU, and must still die with its keeper. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createKvmDriver } from '../drivers/hypervisor/kvm/kvm-driver.ts';
import { guestSpec } from '../drivers/testing/guest-spec.ts';
import { missingForNamespaces } from '../drivers/testing/in-namespace.ts';
import { bootTimeMs } from './boot-clock.ts';
import { isDead, KeeperHarness, until } from './testing/keeper-harness.ts';

const no_qemu = await missingForNamespaces('qemu-system-x86_64');
const no_tpm = no_qemu || (await missingForNamespaces('swtpm'));

function statusOf(pid: number | string): string {
  try {
    return readFileSync(`/proc/${pid}/status`, 'utf8');
  } catch {
    // The process has ended.
    return '';
  }
}

/** A process and all that descend from it. */
function family(pid: number): readonly number[] {
  const all = readdirSync('/proc').filter((each) => /^\d+$/.test(each));
  const children = all.filter((each) => statusOf(each).includes(`\nPPid:\t${pid}\n`));
  return [pid, ...children.flatMap((each) => family(Number(each)))];
}

test('SIGKILL of the keeper ends an unprivileged QEMU, and its TPM', { skip: no_qemu }, async (t) => {
  const harness = await KeeperHarness.start();
  t.after(() => harness.close());
  const { client } = await harness.agent(60_000);
  client.setLease(bootTimeMs() + 120_000, 1000, false);
  const run_dir = join(harness.dir, 'kvm');
  const driver = createKvmDriver({ run_dir, keeper: client, network: new Map(), accel: 'tcg' });
  const path = join(harness.dir, 'tpm-state');
  writeFileSync(path, Buffer.alloc(4 << 20));
  const disks = no_tpm ? [] : ([{ path, mode: 'rw', uuid: 'tpm', role: 'tpm' }] as const);
  await driver.start(guestSpec({ hvparams: { sandbox: true, tpm: !no_tpm }, disks }), { paused: false });
  const pids = family((await client.list())[0]!.pid);
  t.after(() => {
    for (const pid of pids) if (!isDead(pid)) process.kill(pid, 'SIGKILL');
  });
  assert.match(statusOf(pids.at(-1)!), no_tpm ? /^Name:\tqemu/ : /^Name:\tswtpm/);
  for (const pid of pids) {
    assert.match(statusOf(pid), /^Uid:\t21\d{8}\t/m);
    // A stopped process cannot notice that a socket was closed, so only the parent-death signal ends it.
    process.kill(pid, 'SIGSTOP');
  }
  harness.keeper.kill('SIGKILL');
  await until('all of them die with the keeper', () => pids.every(isDead), 30_000);
});
