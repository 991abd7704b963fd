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
import { waitUntil } from '../cluster/support.ts';
import { LoopDisk } from './support/loop-disk.ts';

const run = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: 'utf8' }).trim();

/** A loop device hangs while the file system below it is frozen. */
function hangingReplica(t: TestContext, kind: 'volume' | 'file') {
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
