/** A Linux guest whose primary storage is full or hangs. The cases run in order on one guest. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { labCut, labHeal, labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { hung_ms } from '../../src/drivers/hypervisor/storage-hangs.ts';
import { isStuck, readThreads } from '../../src/drivers/process/threads.ts';
import { LoopDisk } from '../hosts/support/loop-disk.ts';
import { allMembers, cliOk, keeperProcess, rowOf, suiteLab, waitUntil } from './support.ts';
import { addGuest, countOnConsole, guestProcesses, runInGuest, runsOnce } from './support-guest.ts';
import { inSync, instance } from './support-mirror.ts';

const writer = 'while :; do dd if=/dev/urandom of=/dev/vdb seek=1 count=1 conv=fsync; sleep 1; done';

describe('primary storage that takes no writes', { timeout: 900_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm' });
  const run = (line: string) => cliOk(started(), 'n1', ['instance', ...line.split(' '), instance]);
  const inGuest = async (line: string) => (await runInGuest(started(), 'n1', instance, line)).trim();
  const inBackground = (script: string) =>
    inGuest(`setsid sh -c '(sleep 2; ${script}) &' </dev/null >/dev/null 2>&1; sleep 1`);
  const row = () => rowOf(started(), 'n1', 'instance', instance);
  const runsOn = (node: string, timeout_ms?: number) =>
    waitUntil(
      () => row().then(({ pnode, status }) => pnode === node && status === 'running'),
      `the guest to run on ${node}`,
      timeout_ms,
      500,
    );
  const interfacesOfN2 = (): number =>
    readFileSync(`/proc/${keeperProcess(started(), 'n2').pid}/net/dev`, 'utf8').split('\n').length;
  let storage: LoopDisk;

  /** Freezes the storage of n2 under the writing guest. */
  async function hang(t: TestContext): Promise<{ readonly pid: number; thaw(): void }> {
    await run('migrate -f');
    await inSync(started(), 'n1');
    const { pid, node } = await runsOnce(started(), 'n1', instance);
    assert.equal(node, 'n2');
    await inGuest(`echo ${pid} | dd of=/dev/vdb conv=sync,fsync`);
    await inBackground(writer);
    const here = { mounted: (path: string) => path };
    storage.setFrozen(here, true);
    let is_frozen = true;
    function thaw(): void {
      if (is_frozen) storage.setFrozen(here, false);
      is_frozen = false;
    }
    t.after(thaw);
    return { pid, thaw };
  }

  test('a guest on full storage migrates, and keeps its pending writes', async () => {
    const lab = started();
    const { dir, disk_dir } = lab.node('n2');
    // A host sees only what was mounted before it booted.
    await labPowerOff(lab, 'n2');
    storage = new LoopDisk(dir, basename(disk_dir!), 1);
    execFileSync('sh', ['-c', storage.mount], { cwd: dir });
    await labPowerOn(lab, 'n2');
    await waitUntil(async () => (await rowOf(lab, 'n1', 'node', 'n2')).boot === 2, 'the new boot of n2');
    await allMembers(lab, 'n1');
    await addGuest(lab, 'n1', instance, 'n2:n3', { template: 'mirror', start: false });
    await run('modify --disk add:size=32m');
    await run('startup');
    await countOnConsole(lab, 'n1', instance);
    await inSync(lab, 'n1');
    await inGuest('dd if=/dev/urandom of=/dev/data bs=1M count=4');
    const filler = join(disk_dir!, 'filler');
    // This command fails after it has used up all free space.
    spawnSync('fallocate', ['--length', '1G', filler]);
    await inBackground('dd if=/dev/data of=/dev/vdb bs=1M oflag=direct conv=fsync; echo $? >/dev/status');
    await runsOn('n3');
    // These files are in the guest's memory, so a restart would have lost them.
    assert.equal(await inGuest('until [ -s /dev/status ]; do sleep 1; done; cat /dev/status'), '0');
    const written = await inGuest('dd if=/dev/vdb bs=1M count=4 iflag=direct 2>/dev/null | md5sum');
    assert.equal(written, await inGuest('md5sum </dev/data'));
    rmSync(filler);
    await inSync(lab, 'n1');
    await run('verify-disks');
    assert.equal((await row()).pnode, 'n3');
  });

  test('a guest on hung storage restarts by itself, and the replica resyncs when the storage returns', async (t) => {
    const lab = started();
    const { pid, thaw } = await hang(t);
    await waitUntil(
      async () => (await row()).status === 'ERROR_down',
      'the report of the hang',
      undefined,
      500,
    );
    const interfaces = interfacesOfN2();
    assert.equal((await row()).mirror, 'storage hangs on n2');
    assert.match(await run('why'), /hangs because the storage of node n2 does not answer/);
    await runsOn('n3', 2 * hung_ms);
    assert.ok(isStuck(readThreads(pid)));
    assert.equal(interfacesOfN2(), interfaces - 1);
    assert.match(await run('why'), /its killed process still waits for the storage/);
    await countOnConsole(lab, 'n1', instance);
    assert.equal(await inGuest('head -n 1 /dev/vdb'), String(pid));
    assert.match(String((await row()).mirror), /^behind on n2/);
    thaw();
    await inSync(lab, 'n1');
    assert.ok(!existsSync(`/proc/${pid}`));
    await run('verify-disks');
  });

  test('a failover does not wait for its shutdown timeout, and the stuck process harms no other guest', async (t) => {
    const lab = started();
    await addGuest(lab, 'n1', 'other', 'n2');
    const { pid, thaw } = await hang(t);
    const other = await runsOnce(lab, 'n1', 'other');
    // The hang has not been noticed yet, so the guest is first asked to shut down.
    const failover = `instance failover -f --shutdown-timeout 3600 ${instance}`;
    await cliOk(lab, 'n1', failover.split(' '), { timeout_ms: hung_ms - 10_000 });
    await runsOn('n3');
    // Without a majority the lease expires, but nothing fails over.
    await Promise.all(['n2', 'n3'].map((node) => labCut(lab, node)));
    await waitUntil(() => guestProcesses(lab, 'other')[0]?.held, 'the other guest to be frozen');
    await labHeal(lab, 'n2');
    await labHeal(lab, 'n3');
    assert.equal((await runsOnce(lab, 'n1', 'other')).pid, other.pid);
    assert.ok(isStuck(readThreads(pid)));
    thaw();
    await inSync(lab, 'n1');
    await run('verify-disks');
  });
});
