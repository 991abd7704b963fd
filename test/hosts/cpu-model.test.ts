/**
 * `cpu_type=common` between hosts whose emulated CPUs differ. n1 and n3 have QEMU 10, which emulates more
 * flags than this machine's QEMU on n2. Both can run the same named models, so n2 is also made a host without
 * AES: none of its virtual CPUs has that flag, and its QEMU finds that it cannot run Westmere, the first
 * model with it.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { labPowerOff } from '../../cli/lab/faults.ts';
import { findProgram } from '../../src/drivers/process/program-path.ts';
import { withHookedLab } from '../cluster/jobs-support.ts';
import { cli, cliOk, commandLine, patience_ms, rowOf, rows, waitUntil } from '../cluster/support.ts';
import { addGuest, countedOn, countOnConsole, runsOnce } from '../cluster/support-guest.ts';
import { programDirectory, qemu10Programs } from './qemu10.ts';
import { debianMirror } from './support/debian-suite.ts';

const own_qemu = await findProgram('qemu-system-x86_64');
const mirror = own_qemu !== null && (await findProgram('apt-get')) !== null ? debianMirror() : undefined;
const skip =
  (process.getuid?.() !== 0 && 'needs root for the lab') ||
  (mirror === undefined && 'needs qemu-system-x86 and a Debian mirror in the configuration of apt');

/** The second option makes Westmere depend on a flag that the emulator lacks. */
const without_aes = '-global x86_64-cpu.aes=off -global Westmere-v1-x86_64-cpu.misalignsse=on';
const common = 'Nehalem-v1,+pdpe1gb';

test('guests migrate between different CPUs with the common CPU model', { skip }, async (t) => {
  const dir = programDirectory(t);
  const script = `#!/bin/sh
case "$*" in
  *[/-]n2/*) exec '${own_qemu}' "$@" ${without_aes} ;;
  *) exec '${qemu10Programs(mirror!)}/qemu-system-x86_64' "$@" ;;
esac
`;
  writeFileSync(join(dir, 'qemu-system-x86_64'), script, { mode: 0o755 });
  const env = { PATH: `${dir}:${process.env['PATH']}` };
  const lab = await withHookedLab(t, { hypervisor: 'kvm', lease: 'default' }, env);
  const run = (...argv: string[]) => cliOk(lab, 'n1', argv, { timeout_ms: 2 * patience_ms });
  const web = () => rowOf(lab, 'n1', 'instance', 'web');
  await run('cluster', 'modify', '-H', 'kvm:machine_version=pc-i440fx-7.2,migration_bandwidth=0');

  await t.test('the group shows its model and the node that limits it', async () => {
    const best = async () => (await rows(lab, 'n1', 'node')).map((row) => row['best_cpu']);
    await waitUntil(async () => !(await best()).includes(null), 'all nodes to record their CPUs');
    assert.deepEqual(await best(), ['Westmere-v1,+pdpe1gb', common, 'Westmere-v1,+pdpe1gb']);
    const listed = await run('group', 'list', '--no-headers', '-o', 'common_cpu,common_cpu_limited_by');
    assert.deepEqual(listed.trim().split(/\s+/), [common, 'n2']);
  });

  await t.test("a guest with its host's CPU cannot migrate, and the common model is suggested", async () => {
    await addGuest(lab, 'n1', 'web', 'n1', { start: false });
    await run('instance', 'modify', '-H', 'cpu_type=max', 'web');
    await run('instance', 'start', '--paused', 'web');
    const refused = await cli(lab, 'n1', ['instance', 'migrate', '-f', '-n', 'n2', 'web']);
    assert.match(refused.stderr, /would lose the CPU flags .*aes.*cpu_type=common/);
    const { stdout, stderr } = await cli(lab, 'n1', ['cluster', 'verify']);
    assert.match(stdout + stderr, /unable to migrate to n2; set cpu_type=common/);
    await run('instance', 'stop', '--timeout', '0', 'web');
  });

  await t.test('a Linux guest with the common model migrates to the older host', async () => {
    await run('instance', 'modify', '-H', 'cpu_type=common', 'web');
    await run('instance', 'start', 'web');
    await countOnConsole(lab, 'n1', 'web');
    await run('instance', 'migrate', '-f', '-n', 'n2', 'web');
    await countOnConsole(lab, 'n1', 'web');
    assert.ok(countedOn(lab, 'n2', 'web') > 1);
    await waitUntil(async () => (await web())['oper_cpu_type'] === common, 'the model to be listed');
  });

  await t.test('a failover respects the CPU of the node that is down', async () => {
    await labPowerOff(lab, 'n2');
    const { pid, node } = await runsOnce(lab, 'n1', 'web');
    assert.notEqual(node, 'n2');
    const argv = commandLine(pid);
    assert.equal(argv[argv.indexOf('-cpu') + 1], common);
  });
});
