/** The limits that apply while a backup is being loaded. test/hosts/backup-files runs the real guestfish. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { symlinkSync } from 'node:fs';
import { test } from 'node:test';
import { inNamespaces } from '../testing/in-namespace.ts';
import { createBackupFilesDriver } from './files-driver.ts';
import type { BackupDisk } from './types.ts';

await inNamespaces(import.meta.url, ['mount'], () => {
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1g', 'none', '/mnt']);
  symlinkSync('/bin/false', '/mnt/guestfish');
  process.env.PATH = `/mnt:${process.env.PATH}`;
  const driver = createBackupFilesDriver({
    scratch_dir: '/mnt/open',
    socket_dir: '/mnt/run',
    onError: assert.fail,
  });

  function list(
    key: string,
    disk: Partial<BackupDisk>,
    signal = new AbortController().signal,
  ): Promise<unknown> {
    const disks = [{ index: 0, size_bytes: 1 << 20, data_bytes: 0, load: async () => undefined, ...disk }];
    return driver.list({ key, disks, path: '/', use_kvm: false, signal, notify: () => undefined });
  }

  async function hang(signal: AbortSignal): Promise<void> {
    const keep_alive = setInterval(() => undefined, 1_000);
    await once(signal, 'abort');
    clearInterval(keep_alive);
    signal.throwIfAborted();
  }

  test('a backup that cannot fit is not loaded', () =>
    assert.rejects(list('a', { data_bytes: 400 << 20 }), /not enough space/));

  test('a guestfish that ends is reported', () =>
    assert.rejects(list('a', {}), /guestfish ended unexpectedly/));

  test('two backups are open at most, each for one command', async () => {
    const stop = new AbortController();
    const ended: Promise<void>[] = [];
    for (const key of ['a', 'b']) {
      const loading = Promise.withResolvers<void>();
      const load: BackupDisk['load'] = (_path, signal) => {
        loading.resolve();
        return hang(signal);
      };
      ended.push(assert.rejects(list(key, { load }, stop.signal), /canceled/));
      await loading.promise;
    }
    await assert.rejects(list('a', {}), /another command is reading/);
    await assert.rejects(list('c', {}), /already reading 2 other backups/);
    stop.abort();
    await Promise.all(ended);
  });

  test('loading stops when the space runs low', async () => {
    const load: BackupDisk['load'] = (path, signal) => {
      execFileSync('mount', ['-o', 'remount,size=10m', '/mnt']);
      execFileSync('fallocate', ['-l', '9M', path]);
      return hang(signal);
    };
    await assert.rejects(list('a', { load }), /not enough space/);
  });
});
