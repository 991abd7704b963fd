/**
 * Runs the tests of mirrors, migration, hotplug and post-copy with QEMU 10 on every host, and in a mixed
 * cluster where guests go from this machine's QEMU 7.2 to QEMU 10. Scripts at the front of PATH choose the
 * version for each host.
 */
import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { findProgram, requireProgram } from '../../src/drivers/process/program-path.ts';
import { withHookedLab } from '../cluster/jobs-support.ts';
import { cli, cliOk, rowOf, waitUntil } from '../cluster/support.ts';
import { addGuest, countedOn, countOnConsole, runInGuest } from '../cluster/support-guest.ts';
import { programDirectory, qemu10Programs } from './qemu10.ts';
import { debianMirror } from './support/debian-suite.ts';

type Hosts = 'QEMU 10' | 'QEMU 7.2 to 10';

const root = fileURLToPath(new URL('../..', import.meta.url));
const drivers = 'src/drivers/hypervisor/kvm';
const file_timeout_ms = 280_000;
const both: readonly Hosts[] = ['QEMU 10', 'QEMU 7.2 to 10'];

/**
 * `only` selects tests of a file by name. All guests are boot sectors, except where Linux must release a
 * device.
 */
const runs: readonly { readonly file: string; readonly on: readonly Hosts[]; readonly only?: string }[] = [
  { file: 'test/hosts/mirrored-record-guest.ts', on: both },
  { file: 'test/cluster/unpaused-migration.test.ts', on: ['QEMU 10'] },
  { file: 'test/cluster/hotplug.test.ts', on: both },
  { file: 'test/cluster/postcopy.test.ts', on: both, only: 'it goes on before its memory is there' },
  { file: `${drivers}/migration/migration.test.ts`, on: both },
  { file: `${drivers}/migration/postcopy.test.ts`, on: both },
  { file: `${drivers}/migration/replica-migration.test.ts`, on: both },
  { file: `${drivers}/host/platform.test.ts`, on: both },
  { file: `${drivers}/hardware/hotplug.test.ts`, on: ['QEMU 10'] },
  { file: `${drivers}/disks/flush-filter.test.ts`, on: ['QEMU 10'] },
  { file: `${drivers}/disks/own-errors.test.ts`, on: ['QEMU 10'] },
  { file: `${drivers}/disks/switch-replicas.test.ts`, on: ['QEMU 10'] },
  { file: `${drivers}/capture/change-carrier.test.ts`, on: both, only: 'migration' },
  { file: `${drivers}/capture/disk-capture.test.ts`, on: ['QEMU 10'] },
];

const own_qemu = await findProgram('qemu-system-x86_64');
const mirror = own_qemu !== null && (await findProgram('apt-get')) !== null ? debianMirror() : undefined;
const skip =
  (process.getuid?.() !== 0 && 'needs root for the labs') ||
  (mirror === undefined && 'needs qemu-system-x86 and a Debian mirror in the configuration of apt');
const has_7_2 = own_qemu !== null && /version 7\.2\./.test(String(execFileSync(own_qemu, ['--version'])));

/**
 * Returns a script that starts one of the two QEMU versions and logs which. It recognises a host by its run
 * directory among the arguments. In a mixed cluster, the lab's n3 and the target "b" of the driver tests have
 * QEMU 10. Every guest then gets the machine type of 7.2, as docs/guide/upgrade.md advises.
 */
function chooser(hosts: Hosts, old_program: string, new_program: string, log: string): string {
  if (hosts === 'QEMU 10') return `#!/bin/sh\necho 10 >>'${log}'\nexec '${new_program}' "$@"\n`;
  return `#!/bin/sh
for word; do shift; [ "$word" = pc ] && word=pc-i440fx-7.2; set -- "$@" "$word"; done
case "$*" in
  *[/-]n3/* | */migration-*/b[/-]*) echo 10 >>'${log}'; exec '${new_program}' "$@" ;;
  *) echo 7.2 >>'${log}'; exec '${old_program}' "$@" ;;
esac
`;
}

async function runOn(t: TestContext, hosts: Hosts, file: string, only: string | undefined): Promise<void> {
  const qemu10 = qemu10Programs(mirror!);
  const dir = programDirectory(t);
  const log = join(dir, 'started');
  writeFileSync(log, '');
  chmodSync(log, 0o666);
  for (const program of ['qemu-system-x86_64', 'qemu-storage-daemon']) {
    const script = chooser(hosts, await requireProgram(program), join(qemu10, program), log);
    writeFileSync(join(dir, program), script, { mode: 0o755 });
  }
  const { NODE_TEST_CONTEXT: _context, ...env } = process.env;
  const argv = ['--test-reporter=tap', ...(only ? [`--test-name-pattern=${only}`] : []), file];
  const options = { cwd: root, env: { ...env, PATH: `${dir}:${env['PATH']}` }, timeout: file_timeout_ms };
  const output = await new Promise<string>((resolve, reject) =>
    execFile(process.execPath, argv, options, (error, stdout) =>
      error ? reject(new Error(`${error.message}\n${stdout}`)) : resolve(stdout),
    ),
  );
  assert.match(output, /^# pass [1-9]/m, 'no test ran');
  const versions = new Set(readFileSync(log, 'utf8').trim().split('\n'));
  assert.deepEqual([...versions].sort(), hosts === 'QEMU 10' ? ['10'] : ['10', '7.2']);
}

describe('versions of QEMU', { skip, concurrency: 2 }, () => {
  for (const { file, on, only } of runs) {
    for (const hosts of on) {
      const skip = hosts !== 'QEMU 10' && !has_7_2 && 'needs QEMU 7.2 on this machine, as on Debian 12';
      test(`${hosts}: ${file}`, { skip }, (t) => runOn(t, hosts, file, only));
    }
  }
});

test('a guest that booted on QEMU 10 is not sent to 7.2, and its emulation is reported', {
  skip: skip || (!has_7_2 && 'needs QEMU 7.2 on this machine, as on Debian 12'),
}, async (t) => {
  const dir = programDirectory(t);
  const script = `#!/bin/sh
case "$*" in
  *'-accel kvm'*) echo 'no KVM module' >&2; exit 1 ;;
  *[/-]n2/*) exec '${own_qemu}' "$@" ;;
  *) exec '${qemu10Programs(mirror!)}/qemu-system-x86_64' "$@" ;;
esac
`;
  writeFileSync(join(dir, 'qemu-system-x86_64'), script, { mode: 0o755 });
  const env = { PATH: `${dir}:${process.env['PATH']}`, SKEIN_ALLOW_EMULATION: 'no' };
  const lab = await withHookedLab(t, { hypervisor: 'kvm', lease: 'default' }, env);
  const run = (...argv: string[]) => cliOk(lab, 'n1', argv);
  const web = () => rowOf(lab, 'n1', 'instance', 'web');
  const add = ['instance', 'add', '-t', 'sharedfile', '--disk', '0:size=1m', '--no-install'];
  // With a guest on each of the other two nodes, placement prefers n2.
  for (const [name, node] of [
    ['web', 'n3'],
    ['other', 'n1'],
  ] as const) {
    await run(...add, '-B', 'memory=64m', '-n', node, name);
    await run('instance', 'startup', name);
  }
  await waitUntil(async () => (await web())['accelerator'] === 'tcg', 'the accelerator to be listed');
  assert.match(String((await rowOf(lab, 'n1', 'node', 'n3'))['accelerator_reason']), /no KVM module/);
  const verified = await cli(lab, 'n1', ['cluster', 'verify']);
  assert.notEqual(verified.code, 0);
  assert.match(verified.stdout + verified.stderr, /web.*is emulated on node n3/);

  const refused = await cli(lab, 'n1', ['instance', 'migrate', '-f', '-n', 'n2', 'web']);
  assert.match(refused.stderr, /node n2 cannot take instance web: .*pc-i440fx-10.*unsupported machine type/);
  await run('instance', 'migrate', '-f', 'web');
  assert.equal((await web())['pnode'], 'n1');

  await run('instance', 'modify', '-H', 'machine_version=pc-i440fx-10.0', 'web');
  await run('instance', 'failover', '-f', '--shutdown-timeout', '0', 'web');
  assert.equal((await web())['pnode'], 'n3');
});

test('guests with the hardware profile are copied, changed and migrated on both versions', {
  skip: skip || (!has_7_2 && 'needs QEMU 7.2 on this machine, as on Debian 12'),
}, async (t) => {
  const dir = programDirectory(t);
  const script = `#!/bin/sh
case "$*" in
  *[/-]n3/*) exec '${qemu10Programs(mirror!)}/qemu-system-x86_64' "$@" ;;
  *) exec '${own_qemu}' "$@" ;;
esac
`;
  writeFileSync(join(dir, 'qemu-system-x86_64'), script, { mode: 0o755 });
  const env = { PATH: `${dir}:${process.env['PATH']}` };
  const lab = await withHookedLab(t, { hypervisor: 'kvm', lease: 'default' }, env);
  const run = (line: string) => cliOk(lab, 'n1', line.split(' '), { timeout_ms: 120_000 });
  const inGuest = (command: string) => runInGuest(lab, 'n1', 'web', command);
  const shows = (name: string, text: RegExp) =>
    waitUntil(async () => text.test(await run(`instance info ${name}`)), `${name} to have ${text}`);
  await run('cluster modify -H kvm:hardware_profile=tuned-1');
  await run(`backup target add vault ${lab.dir}/vault --node n1`);
  await addGuest(lab, 'n1', 'web', 'n2', { template: 'file' });

  // This one boots on the newer QEMU.
  const windows = 'machine_version=q35,disk_type=sata,hyperv=true,use_localtime=true';
  await run(`instance add -t sharedfile -s 1m --no-install -B memory=32m,vcpus=2 -H ${windows} -n n3 q35`);
  await run('instance startup q35');
  await run('instance migrate -f -n n2 q35');
  await shows('q35', /pc-q35-7\.2.*Queues per NIC: +2/s);
  await run('instance shutdown --timeout 0 q35');

  await countOnConsole(lab, 'n1', 'web', 1);
  // The running guest must keep its hardware.
  await run('instance modify -H virtio_rng=false,free_page_reporting=false,virtio_net_queues=3 web');
  for (const [threads, disk, target] of [
    [0, 'vdb', 'n3'],
    [1, 'vdc', 'n2'],
  ] as const) {
    await shows('web', new RegExp(`virtio_rng, free_page_reporting.*I/O threads: +${threads}`, 's'));
    await run('instance modify --disk add:size=4m,total-iops=500 web');
    await run(`instance grow-disk web ${threads + 1} 4m`);
    const grown = `until grep -qs 16384 /sys/block/${disk}/size; do sleep 0.2; done`;
    await inGuest(`${grown}; echo ${disk} >/dev/${disk}; sync`);
    await run('backup create web');
    await run(`snapshot create web with-${disk}`);
    if (threads > 0) {
      await run('snapshot remove -f web with-vdb with-vdc');
      await run('instance modify --disk 1:remove web');
    }
    await run(`instance migrate -f -n ${target} web`);
    assert.match(await inGuest(`head -n 1 /dev/${disk}`), new RegExp(`^${disk}$`, 'm'));
    countedOn(lab, target, 'web');
  }
  await shows('web', /I\/O threads: +0/);
  await run('backup verify web');
});
