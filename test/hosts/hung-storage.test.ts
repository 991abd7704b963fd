/**
 * What the kernel shows of QEMU's requests to a hung block device, for volumes and files and each kind of
 * I/O.
 */

import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { createOrphanCheck } from '../../src/drivers/hypervisor/kvm/hung-storage/orphans.ts';
import { pendingRequests } from '../../src/drivers/hypervisor/kvm/hung-storage/pending-requests.ts';
import { awaitDirectWrites } from '../../src/drivers/mirror/direct-writes.ts';
import { isStuck, readThreads } from '../../src/drivers/process/threads.ts';
import { createLvm } from '../../src/drivers/storage/lvm/lvm-command.ts';
import { waitUntil } from '../cluster/support.ts';
import { LoopDisk } from './support/loop-disk.ts';

const run = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: 'utf8' }).trim();

/** A loop device hangs while the file system below it is frozen. */
function hangingReplica(t: TestContext, kind: 'volume' | 'file', prepare?: (device: string) => void) {
  const dir = mkdtempSync(join(tmpdir(), 'skein-hung-'));
  const undo: (() => unknown)[] = [() => rmSync(dir, { recursive: true })];
  t.after(() => {
    for (const step of undo.toReversed()) step();
  });
  const below = new LoopDisk(dir, 'below', 1);
  execFileSync('sh', ['-c', below.mount], { cwd: dir });
  undo.push(() => run('umount', '--lazy', join(dir, 'below')));
  run('mkfs.ext4', '-q', join(dir, 'below/image'), '32M');
  const device = run('losetup', '--find', '--show', join(dir, 'below/image'));
  undo.push(() => run('losetup', '--detach', device));
  const path = kind === 'file' ? join(dir, 'above/replica') : device;
  if (kind === 'file') {
    mkdirSync(join(dir, 'above'));
    run('mount', device, join(dir, 'above'));
    undo.push(() => run('umount', '--lazy', join(dir, 'above')));
    writeFileSync(path, Buffer.alloc(1 << 20), { flush: true });
  }
  prepare?.(device);
  const here = { mounted: (point: string) => point };
  below.setFrozen(here, true);
  undo.push(() => below.setFrozen(here, false));
  const hasWrites = (): boolean =>
    !/ 0\n$/.test(readFileSync(`/sys/class/block/${basename(device)}/inflight`, 'utf8'));
  return { path, log: join(dir, 'log'), hasWrites, thaw: () => undo.pop()?.() };
}

for (const kind of ['volume', 'file'] as const)
  for (const aio of ['threads', 'native', 'io_uring'])
    test(`a hung write to a ${kind} with ${aio} is seen, and is awaited after a kill`, {
      skip: process.getuid?.() !== 0 && 'needs root',
    }, async (t) => {
      const { path, log, hasWrites, thaw } = hangingReplica(t, kind);
      const output = openSync(log, 'w');
      const args = ['-f', 'raw', '-t', 'none', '-i', aio, '-c', 'write 0 4k', path];
      const child = spawn('qemu-io', args, { stdio: ['ignore', output, 'inherit'] });
      closeSync(output);
      const pid = child.pid!;
      const pending = (): readonly string[] => pendingRequests(pid, [path], aio !== 'threads');
      await waitUntil(
        async () => {
          const before = pending();
          await sleep(500);
          return hasWrites() && pending().some((request) => before.includes(request));
        },
        'a request that makes no progress',
        10_000,
      );
      assert.deepEqual(pendingRequests(pid, ['/srv/another-replica'], false), []);
      assert.equal(isStuck(readThreads(pid)), false);

      child.kill('SIGKILL');
      if (aio === 'io_uring') await assert.rejects(awaitDirectWrites(path), { code: 'timeout' });
      else {
        await waitUntil(() => isStuck(readThreads(pid)), 'the process to be stuck', 10_000);
        assert.equal(await createOrphanCheck()(log), true);
      }
      thaw();
      await waitUntil(() => readThreads(pid).length === 0, 'the exit');
      await awaitDirectWrites(path);
      assert.equal(await createOrphanCheck()(log), false);
    });

test('a hung physical volume blocks only its own volume group', {
  skip: process.getuid?.() !== 0 && 'needs root',
}, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'skein-lvm-'));
  const [sound = '', other_half = ''] = ['a', 'b'].map((name) => {
    run('truncate', '--size=32M', join(dir, name));
    return run('losetup', '--find', '--show', join(dir, name));
  });
  const { path, hasWrites, thaw } = hangingReplica(t, 'volume', (device) => {
    // LVM sees only the devices of this test.
    const filter = [sound, other_half, device].map((each) => `"a|^${each}$|"`).join();
    const settings = [
      `devices { global_filter=[${filter},"r|.*|"] hints="none" }`,
      'global { activation=0 }',
      'backup { backup=0 archive=0 }',
    ];
    writeFileSync(join(dir, 'lvm.conf'), settings.join('\n'));
    const wrapper = `#!/bin/sh\nLVM_SYSTEM_DIR=${dir} exec ${run('which', 'lvm')} "$@"\n`;
    writeFileSync(join(dir, 'lvm'), wrapper, { mode: 0o755 });
    process.env['PATH'] = `${dir}:${process.env['PATH']}`;
    run('lvm', 'vgcreate', '--yes', 'sound', sound);
    run('lvm', 'vgcreate', '--yes', 'hanging', other_half, device);
  });
  t.after(() => {
    run('losetup', '--detach', sound, other_half);
    rmSync(dir, { recursive: true });
  });
  // The reads of a loop device wait behind a write that hangs.
  spawn('qemu-io', ['-f', 'raw', '-t', 'none', '-c', 'write 16M 4k', path], { stdio: 'ignore' });
  await waitUntil(hasWrites, 'the device to hang');
  const lvm = createLvm(3_000);
  assert.deepEqual(await lvm.report('vgs', 'sound', ['vg_tags']), [{ vg_tags: '' }]);
  await lvm.change('vgchange', '--addtag', 'changed', 'sound');
  for (const group of ['hanging', 'unknown', null])
    await assert.rejects(lvm.report('vgs', group, ['vg_name']), { code: 'timeout' });
  thaw();
  assert.deepEqual(await createLvm().report('vgs', null, ['vg_tags', 'vg_missing_pv_count']), [
    { vg_tags: '', vg_missing_pv_count: '0' },
    { vg_tags: 'changed', vg_missing_pv_count: '0' },
  ]);
});
