/** A Linux guest whose primary storage fails, with and without a secondary replica to continue on. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import { faultyQemu } from '../../src/drivers/testing/faulty-qemu.ts';
import { LoopDisk } from '../hosts/support/loop-disk.ts';
import { imageNames } from './image-names.ts';
import { allMembers, cliOk, type Lab, rowOf, suiteLab, waitUntil } from './support.ts';
import { addGuest, countOnConsole, runInGuest, runsOnce } from './support-guest.ts';
import { inSync, instance } from './support-mirror.ts';

const data_bytes = 32 << 20;
/** It writes each number to the sector of that number, syncs it and reads it back. */
const recorder = `n=0; while [ ! -e /dev/stop ]; do n=$((n + 1)); echo $n | dd of=/dev/vdb seek=$n conv=sync,fsync oflag=direct && dd if=/dev/vdb skip=$n count=1 iflag=direct | grep -q ^$n || echo $n >>/dev/errors; done; echo $n >/dev/last`;
/** It never flushes, so the secondary nearly always has unsynced writes. */
const streamer = `while [ ! -e /dev/stop ]; do dd if=/dev/urandom of=/dev/vdb bs=4k seek=7000 count=500 oflag=direct || echo stream >>/dev/errors; done`;

/** Returns a function that counts the consecutive records in a node's replica. */
function recordCounter(lab: Lab, node: string): () => number {
  const dir = join(lab.node(node).disk_dir!, instance);
  const path = imageNames(dir)
    .map((name) => join(dir, name))
    .find((one) => statSync(one).size === data_bytes)!;
  const sector = Buffer.alloc(512);
  let count = 0;
  return () => {
    const fd = openSync(path, 'r');
    while (
      readSync(fd, sector, 0, 512, (count + 1) * 512) &&
      Number.parseInt(String(sector), 10) === count + 1
    )
      count += 1;
    closeSync(fd);
    return count;
  };
}

describe('a failed primary replica', { timeout: 600_000 }, () => {
  const started = suiteLab({ hypervisor: 'kvm' });
  const run = (line: string) => cliOk(started(), 'n1', ['instance', ...line.split(' '), instance]);
  const inGuest = async (line: string) => (await runInGuest(started(), 'n1', instance, line)).trim();
  const row = () => rowOf(started(), 'n1', 'instance', instance);

  test('the guest sees no error, loses nothing, and moves to its secondary without a restart', async (t) => {
    const lab = started();
    const { dir, disk_dir } = lab.node('n2');
    // A host sees only what was mounted before it booted.
    await labPowerOff(lab, 'n2');
    const storage = new LoopDisk(dir, basename(disk_dir!), 1);
    execFileSync('sh', ['-c', storage.mount], { cwd: dir });
    await labPowerOn(lab, 'n2');
    await waitUntil(async () => (await rowOf(lab, 'n1', 'node', 'n2')).boot === 2, 'the new boot of n2');
    await allMembers(lab, 'n1');
    await addGuest(lab, 'n1', instance, 'n2:n3', { template: 'mirror', start: false });
    await run('modify --disk add:size=32m');
    await run('startup');
    await countOnConsole(lab, 'n1', instance);
    await inSync(lab, 'n1');
    for (const script of [recorder, streamer])
      await inGuest(`: >/dev/errors; setsid sh -c '(${script}) &' </dev/null >/dev/null 2>&1; sleep 1`);
    const records = recordCounter(lab, 'n3');
    await waitUntil(() => records() >= 10, 'the first records');

    const stalls_ms: number[] = [];
    let seen = { count: records(), at_ms: performance.now() };
    const watch = setInterval(() => {
      const now = { count: records(), at_ms: performance.now() };
      if (now.count === seen.count) return;
      stalls_ms.push(Math.round(now.at_ms - seen.at_ms));
      seen = now;
    }, 20);
    t.after(() => clearInterval(watch));
    storage.cutPower({ mounted: (path) => path });
    await waitUntil(async () => (await row()).pnode === 'n3', 'the migration');
    const at_arrival = records();
    await waitUntil(() => records() >= at_arrival + 10, 'records on the new primary');
    clearInterval(watch);
    t.diagnostic(
      `stalls above 0.5 s, from the switch to the migration: ${stalls_ms.filter((ms) => ms > 500).join(', ')} ms`,
    );

    // These files are in the guest's memory, so a restart would have lost them.
    const last = await inGuest(': >/dev/stop; until [ -s /dev/last ]; do sleep 1; done; cat /dev/last');
    assert.equal(await inGuest('cat /dev/errors; dmesg | grep "I/O error"'), '');
    assert.equal(records(), Number(last));
    assert.equal((await runsOnce(lab, 'n1', instance)).node, 'n3');
  });

  test('without a secondary in sync, one bad sector does not keep the guest paused', async () => {
    const lab = started();
    const sector = 120_000;
    const qemu = await faultyQemu(lab.node('n3').dir, [
      { event: 'read_aio', iotype: 'read', errno: 5, sector },
    ]);
    await run('shutdown --timeout 0');
    await run(`modify -H kvm_path=${qemu},sandbox=false`);
    await run('startup');
    await countOnConsole(lab, 'n1', instance);
    const { pid } = await runsOnce(lab, 'n1', instance);
    const read = `dd if=/dev/vda of=/dev/null skip=${sector} count=1 iflag=direct`;
    await inGuest(`setsid sh -c '(sleep 3; ${read}) &' </dev/null >/dev/null 2>&1; sleep 1`);
    await waitUntil(async () => (await runsOnce(lab, 'n1', instance)).pid !== pid, 'the restart');
    await countOnConsole(lab, 'n1', instance);
    assert.match(await inGuest(read), /Input\/output error|I\/O error/);
  });
});
