/**
 * Tests guests that end without a job having stopped them. The host cleans up after them, they are restarted,
 * and the reason for their end is reported.
 */
import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labCut, labHeal } from '../../cli/lab/faults.ts';
import { runTool } from '../../cli/lab/run-tool.ts';
import { guestFiles } from '../../src/drivers/hypervisor/kvm/guest-directory.ts';
import { bootSector } from '../../src/drivers/hypervisor/kvm/host/boot-sector.ts';
import { connectQmp } from '../../src/drivers/hypervisor/kvm/qmp.ts';
import {
  port_writes,
  startWatchdog,
  typeInMonitor,
} from '../../src/drivers/hypervisor/kvm/testing/guest-faults.ts';
import { allMembers, cli, cliOk, keeperPid, rowOf, waitUntil, withLab } from './support.ts';
import { consoleLog, guestProcesses, runsOnce } from './support-guest.ts';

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

test('guests that crash or are halted run again, and why and the alerts tell the cause', {
  skip: process.getuid?.() !== 0 && 'needs root',
  timeout: 280_000,
}, async (t) => {
  const lab = await withLab(t, { nodes: 1, hypervisor: 'kvm', lease: 'default' });
  const ok = (line: string) => cliOk(lab, 'n1', line.split(' '));
  const alerts = async () => (await cli(lab, 'n1', ['alert', 'list', '--json'])).stdout;
  const files = (name: string) => guestFiles(join(lab.node('n1').run_dir, 'kvm'), name);
  const monitor = (name: string) => files(name).reset_qmp;
  const pidOf = (name: string) => guestProcesses(lab, name)[0]?.pid;
  const is = (name: string, condition: string) =>
    waitUntil(
      async () => (await rowOf(lab, 'n1', 'instance', name)).condition === condition,
      `${name} to be ${condition}`,
      120_000,
    );
  const floppy = join(lab.dir, 'floppy');
  writeFileSync(floppy, Buffer.concat([bootSector('last \u001b[2Jwords\u0007\n', 'tick')], 1440 * 1024));
  async function boot(name: string): Promise<number> {
    const hardware = `-B memory=16m -H watchdog=true,boot_order=floppy,floppy_image_path=${floppy}`;
    await ok(`instance add -t diskless -o noop --no-install --no-start --no-nics ${hardware} -n n1 ${name}`);
    await ok(`instance startup ${name}`);
    await waitUntil(() => consoleLog(lab, 'n1', name).includes('words'), `${name} to boot`);
    return (await runsOnce(lab, 'n1', name)).pid;
  }

  // These guests are resumed only after a minute, so the other cases run meanwhile.
  const halted = [await boot('typed'), await boot('stopped'), await boot('busy')];
  const occupant = await connectQmp(files('busy').qmp, { timeout_ms: 30_000 });
  t.after(() => occupant.close());
  await typeInMonitor(monitor('typed'), 'stop');
  process.kill(halted[1]!, 'SIGSTOP');
  await is('typed', 'paused');
  await is('stopped', 'paused');
  assert.match(
    await ok('instance why typed'),
    /paused through QEMU's monitor; its node resumes it after 60 s/,
  );
  assert.match(await ok('instance why stopped'), /a signal has stopped its process/);

  const endings: readonly (readonly [string, (pid: number) => unknown, string])[] = [
    ['panics', () => typeInMonitor(monitor('panics'), port_writes.panic), 'its kernel panicked'],
    ['hangs', () => startWatchdog(monitor('hangs')), 'its watchdog fired'],
    ['killed', (pid) => process.kill(pid, 'SIGKILL'), 'the signal SIGKILL'],
    ['off', () => typeInMonitor(monitor('off'), port_writes.power_off).catch(() => null), 'shut itself down'],
  ];
  for (const [name, end, cause] of endings) {
    const pid = await boot(name);
    await end(pid);
    await waitUntil(() => ![pid, undefined].includes(pidOf(name)), `${name} to be restarted`);
    await runsOnce(lab, 'n1', name);
    const why = await ok(`instance why ${name}`);
    assert.ok(why.includes(cause) && why.includes('| last words\n'), why);
  }
  for (const [, , cause] of endings) await waitUntil(async () => (await alerts()).includes(cause), cause);
  assert.doesNotMatch(await alerts(), /words|instance-crashed\/off/);

  await is('typed', 'running');
  await is('stopped', 'running');
  await is('busy', 'unresponsive');
  occupant.close();
  await is('busy', 'running');
  assert.deepEqual(['typed', 'stopped', 'busy'].map(pidOf), halted);
});
