/** A guest that no job has stopped leaves nothing on its host. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labCut, labHeal } from '../../cli/lab/faults.ts';
import { runTool } from '../../cli/lab/run-tool.ts';
import { allMembers, cliOk, keeperPid, waitUntil, withLab } from './support.ts';
import { guestProcesses, runsOnce } from './support-guest.ts';

test('a host that is cut off removes the network of a killed guest, and its directory after the failover', {
  skip: process.getuid?.() !== 0 && 'needs root',
  timeout: 280_000,
}, async (t) => {
  const lab = await withLab(t, { hypervisor: 'kvm', lease: 'default' });
  const ok = (line: string) => cliOk(lab, 'n1', line.split(' '));
  const ip = (object: string) =>
    runTool(['nsenter', `--net=/proc/${keeperPid(lab, 'n3')}/ns/net`, 'ip', object]);
  const isConnected = async () =>
    /^192\.0\.2\.1[01] /m.test(await ip('route')) || /alias skein vm /.test(await ip('link'));
  const directory = join(lab.node('n3').run_dir, 'kvm', 'vm');

  await cliOk(lab, 'n1', ['firewall', 'add', 'web', '--allow', 'in tcp 80']);
  const nics =
    '--net 0:mode=routed,link=main,ip=192.0.2.10,firewall=web --net 1:mode=routed,link=main,ip=192.0.2.11';
  await ok(`instance add -t diskless -o noop --no-install --no-start -B memory=32m ${nics} -n n3 vm`);
  await ok('instance startup vm');
  const { pid } = await runsOnce(lab, 'n1', 'vm');
  assert.ok(await isConnected());

  await labCut(lab, 'n3');
  process.kill(pid, 'SIGKILL');
  await waitUntil(async () => !(await isConnected()), 'n3 to remove the taps and routes');
  assert.ok(existsSync(join(directory, 'qemu.log')), 'the log tells why the guest has ended');

  await waitUntil(() => guestProcesses(lab, 'vm').some(({ node }) => node !== 'n3'), 'the failover');
  await labHeal(lab, 'n3');
  await allMembers(lab, 'n1');
  await waitUntil(() => !existsSync(directory), 'n3 to remove the runtime directory');
});
