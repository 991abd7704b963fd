import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdir, mkdtemp, open, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { needsPrograms } from '../../../testing/needs.ts';
import { waitFor } from '../../../testing/wait-for.ts';
import { guestFiles } from '../guest-directory.ts';
import { hasStateDiskFailed } from './state-errors.ts';

const qemu = 'qemu-system-x86_64';

test('a failed write to the flash of a mirrored guest is found', {
  skip: await needsPrograms(qemu),
}, async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'flash-'));
  t.after(() => rm(dir, { recursive: true }));
  const files = guestFiles(dir, 'web');
  await mkdir(files.directory);
  const [flash, rules] = [join(dir, 'flash'), join(dir, 'rules')];
  await writeFile(flash, Buffer.alloc(128 << 10));
  await writeFile(rules, '[inject-error]\nevent = "write_aio"\nerrno = "5"\n');
  const log = await open(files.qemu_log, 'w');
  const drive = `if=pflash,format=raw,file=blkdebug:${rules}:${flash}`;
  const args = ['-S', '-nodefaults', '-display', 'none', '-m', '16', '-qtest', 'stdio', '-drive', drive];
  const child = spawn(qemu, args, { stdio: ['pipe', 'ignore', log.fd] });
  t.after(() => child.kill('SIGKILL'));
  await log.close();
  const hasFailed = () => hasStateDiskFailed(files, [{ role: 'uefi', mirror: {} }]);
  assert.equal(await hasFailed(), false);
  // The first byte is the flash chip's command to program the second.
  child.stdin.write('writeb 0xffff0000 0x10\nwriteb 0xffff0000 0x01\n');
  await waitFor('the error', 30_000, hasFailed);
  assert.equal(await hasStateDiskFailed(files, [{ role: 'uefi' }]), false);
});
