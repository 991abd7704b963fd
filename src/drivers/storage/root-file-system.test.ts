import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { foreignMounts, isOnRootFileSystem } from './root-file-system.ts';

test('every mount of another device is foreign, and so is a root file system on the network', () => {
  const others = [
    '40 1 0:50 / /srv/my\\040disks rw shared:7 - nfs4 server:/disks rw',
    '41 1 8:1 /home /mnt/home rw - ext4 /dev/sda1 rw',
    '42 1 8:2 / /var rw - ext4 /dev/sda2 rw',
  ];
  const withRoot = (root: string) => [...foreignMounts([root, ...others].join('\n'))];
  assert.deepEqual(withRoot('1 0 8:1 / / rw - ext4 /dev/sda1 rw'), ['/srv/my disks', '/var']);
  assert.deepEqual(withRoot('1 0 0:20 / / rw - nfs server:/root rw'), ['/']);
});

test('symbolic links are followed, and a path that leaves the root file system is refused', async (t) => {
  const foreign = foreignMounts(readFileSync('/proc/self/mountinfo', 'utf8'));
  if (foreign.has('/') || foreign.has(tmpdir()))
    return t.skip('temporary files are not on a local root file system');
  const dir = mkdtempSync(join(tmpdir(), 'skein-root-'));
  t.after(() => rmSync(dir, { recursive: true }));
  symlinkSync('.', join(dir, 'here'));
  symlinkSync('/proc/self', join(dir, 'away'));
  symlinkSync('loop', join(dir, 'loop'));
  const expected = {
    here: true,
    'here/missing/file': true,
    'here/away/status': false,
    'away/..': false,
    loop: false,
  };
  for (const [name, is_local] of Object.entries(expected))
    assert.equal(await isOnRootFileSystem(`${dir}/${name}`), is_local, name);
  assert.equal(await isOnRootFileSystem('relative'), false);
});
