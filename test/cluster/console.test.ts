/**
 * Tests the console and the import's dry start with a real QEMU, through a node that does not run the guest.
 */
import assert from 'node:assert/strict';
import { readdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { runTool } from '../../cli/lab/run-tool.ts';
import { bootSector } from '../../src/drivers/hypervisor/kvm/host/boot-sector.ts';
import { agentPid, cli, cliOk, rowOf, waitUntil, withLab } from './support.ts';

test('the console resumes a paused guest, replays its output and names its screen', {
  timeout: 240_000,
}, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', nodes: 2 });
  const run = (line: string) => cliOk(lab, 'n1', line.split(' '));
  const added = await cli(lab, 'n1', [
    ...'instance add -t sharedfile -s 8m -o skein-busybox+default --no-install --no-start -n n2'.split(' '),
    '-B',
    'memory=32m',
    '-H',
    'kvm:vnc_bind_address=0.0.0.0,initrd_path=/no/kernel/needs/it',
    'vm',
  ]);
  assert.equal(added.code, 0, added.stderr);
  assert.match(added.stdout + added.stderr, /VNC on 0.0.0.0 has no authentication/);
  await run('instance modify -H vnc_bind_address=127.0.0.1 vm');
  const disks = join(lab.dir, 'shared', 'vm');
  writeFileSync(join(disks, readdirSync(disks)[0]!), bootSector('\x1b[2JBOOTED\r\n', 'tick'), { flag: 'r+' });

  await run('instance startup --paused vm');
  assert.equal(await run('instance console --log vm'), '');
  await run('instance console --follow --seconds 0.1 vm');
  const log = await waitUntil(
    () => run('instance console --log vm').then((text) => text.includes('BOOTED') && text),
    'the boot',
  );
  assert.match(String(log), /^BOOTED\n/);
  await waitUntil(async () => {
    const { status, network_port } = await rowOf(lab, 'n1', 'instance', 'vm');
    return status === 'running' && network_port !== null;
  }, 'the guest to be reported as running');
  assert.match(
    await run('instance console --show-cmd vm'),
    /^skein instance console vm\nremote-viewer vnc:\/\/127.0.0.1:59\d\d +# on n2 only\n$/,
  );

  const dryStart = () =>
    lab.node('n1').call('instance.dry-start', { instance: 'vm' }, { timeout_ms: 60_000 });
  assert.deepEqual(await dryStart(), { problem: null, unchecked: [] });
  await assert.rejects(run('instance modify -H kvm_extra=-nosuch vm'), /QEMU rejected the command line/);
  await run('instance modify --force -H kvm_extra=-nosuch vm');
  assert.match(
    String((await dryStart()).problem),
    /QEMU rejected the command line: .*-nosuch: invalid option/,
  );

  await run('instance shutdown --timeout 0 vm');
  const shared = join(lab.dir, 'shared');
  // Only n2 gets an empty directory in place of the share.
  const inN2 = (...argv: string[]) =>
    runTool(['nsenter', '--mount', `--target=${agentPid(lab, 'n2')}`, ...argv]);
  await inN2('mount', '-t', 'tmpfs', 'none', shared);
  assert.match(String((await dryStart()).problem), /shared is not shared with n1/);
  await inN2('umount', shared);
  renameSync(shared, `${shared}.away`);
  assert.match(String((await dryStart()).problem), /shared does not exist/);
});
