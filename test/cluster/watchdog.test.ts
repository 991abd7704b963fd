/**
 * Runs the bundled keeper in a virtual machine with a watchdog (softdog). The watchdog must reset the machine
 * if the keeper hangs, and only then. The machine boots twice, and keeps the keeper's data on its own disk.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import {
  appendFileSync,
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { findProgram } from '../../src/drivers/process/program-path.ts';
import { runCommand } from '../../src/drivers/process/run-command.ts';
import { readFenceTest } from '../../src/keeper/fence-test.ts';
import { waitUntil } from './support.ts';

const root = join(import.meta.dirname, '..', '..');
const make_initrd = join(root, 'src/drivers/os/definitions/skein-busybox/make-initrd');
/**
 * The machine's clock follows the executed instructions instead of real time. Otherwise the watchdog would
 * fire whenever a busy host gives the machine no CPU.
 */
const own_time = ['-icount', 'shift=0', '-rtc', 'clock=vm'];
/** The watchdog's timeout, called W in the messages below. */
const timeout_s = 3;
const timeout_ms = 1000 * timeout_s;
/**
 * The fence test's record ends with its last synced write, which on a busy disk may be this long before the
 * reset.
 */
const unrecorded_ms = 1_000;

async function missing(): Promise<string | false> {
  const wanted = {
    'qemu-system-x86_64': 'qemu-system-x86',
    busybox: 'busybox-static',
    cpio: 'cpio',
    'mkfs.ext4': 'e2fsprogs',
    wdctl: 'util-linux',
  };
  for (const [program, package_name] of Object.entries(wanted))
    if ((await findProgram(program)) === null) return `needs ${program} (Debian package ${package_name})`;
  return softdogs().length > 0
    ? false
    : 'needs a kernel with softdog (Debian package linux-image-cloud-amd64)';
}

function softdogs(): readonly string[] {
  const base = '/lib/modules';
  const versions = existsSync(base) ? readdirSync(base) : [];
  return versions
    .map((version) => join(base, version, 'kernel/drivers/watchdog'))
    .filter((dir) => existsSync(join(dir, 'softdog.ko')));
}

const command = (argv: readonly string[], cwd = '/') => runCommand([...argv], { timeout_ms: 60_000, cwd });

/**
 * The init script that is added to the initrd. It loads the watchdog's modules and runs the keeper from the
 * disk.
 */
const init = `#!/bin/busybox sh
export PATH=/bin
/bin/busybox --install -s /bin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t devtmpfs devtmpfs /dev
exec </dev/ttyS0 >/dev/ttyS0 2>&1
while read -r module; do insmod /lib/$module; done </lib/first
insmod /lib/watchdog.ko
insmod /lib/softdog.ko soft_margin=60
mount -t ext4 /dev/vda /mnt
for dir in proc sys dev; do mount -o bind /$dir /mnt/$dir; done
export SKEIN_WATCHDOG_S=${timeout_s}
chroot /mnt /bin/node /keeper.cjs --data /data --run /run -- /bin/node /agent.cjs
echo "@ended $?"
exec sleep 1000
`;

/** Copies a program to the machine's disk, together with the libraries that `ldd` lists for it. */
async function copyProgram(from: string, disk: string, name: string): Promise<void> {
  copyFileSync(from, join(disk, 'bin', name));
  chmodSync(join(disk, 'bin', name), 0o755);
  const { stdout } = await runCommand(['ldd', from], { timeout_ms: 10_000, allow_failure: true });
  for (const [, library = ''] of stdout.matchAll(/(\/\S+) \(0x/g)) {
    mkdirSync(join(disk, dirname(library)), { recursive: true });
    copyFileSync(library, join(disk, library));
  }
}

async function makeMachine(dir: string): Promise<void> {
  await command([make_initrd, dir]);
  const extra = join(dir, 'extra');
  mkdirSync(join(extra, 'lib'), { recursive: true });
  writeFileSync(join(extra, 'init'), init, { mode: 0o755 });
  const [modules = ''] = softdogs()
    .filter((path) => path.includes('cloud'))
    .concat(softdogs());
  for (const name of ['watchdog.ko', 'softdog.ko'])
    if (existsSync(join(modules, name))) copyFileSync(join(modules, name), join(extra, 'lib', name));
  await command(['sh', '-c', 'find . | cpio --quiet -o -H newc | gzip -1 >../extra.gz'], extra);
  appendFileSync(join(dir, 'initrd.gz'), readFileSync(join(dir, 'extra.gz')));

  const disk = join(dir, 'disk');
  for (const name of ['bin', 'data', 'run', 'tmp', 'proc', 'sys', 'dev'])
    mkdirSync(join(disk, name), { recursive: true });
  await copyProgram(process.execPath, disk, 'node');
  for (const name of ['setpriv', 'wdctl']) await copyProgram((await findProgram(name))!, disk, name);
  copyFileSync((await findProgram('busybox'))!, join(disk, 'bin/busybox'));
  for (const name of ['sh', 'sleep', 'kill'])
    copyFileSync(join(disk, 'bin/busybox'), join(disk, 'bin', name));
  copyFileSync(join(root, 'dist/keeper.cjs'), join(disk, 'keeper.cjs'));
  copyFileSync(join(import.meta.dirname, 'watchdog-agent.cjs'), join(disk, 'agent.cjs'));
  await command(['mkfs.ext4', '-q', '-O', '^has_journal', '-d', disk, join(dir, 'disk.img'), '400M']);
  rmSync(disk, { recursive: true });
}

const machineArguments = (dir: string): readonly string[] => [
  '-M',
  'pc',
  '-m',
  '512',
  '-accel',
  'tcg',
  ...own_time,
  '-no-reboot',
  '-nodefaults',
  '-no-user-config',
  '-display',
  'none',
  '-serial',
  `file:${join(dir, 'serial')}`,
  '-kernel',
  join(dir, 'vmlinuz'),
  '-initrd',
  join(dir, 'initrd.gz'),
  '-append',
  'console=ttyS0 quiet panic=1',
  '-drive',
  `if=virtio,format=raw,cache=unsafe,file=${join(dir, 'disk.img')}`,
];

test('the watchdog resets the host in the recorded time if the keeper hangs, but not for the agent alone', {
  skip: await missing(),
  timeout: 595_000,
}, async (t) => {
  const dir = mkdtempSync(join(tmpdir(), 'watchdog-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  await command([process.execPath, join(root, 'scripts/build.mjs')], root);
  await makeMachine(dir);

  // The console output of earlier boots is kept here, because QEMU truncates the file at each start.
  let before = '';
  const log = () =>
    before + (existsSync(join(dir, 'serial')) ? readFileSync(join(dir, 'serial'), 'latin1') : '');
  const said = (): readonly { what: string; value: unknown }[] =>
    [...log().matchAll(/^@([a-z-]+) (.*?)\r?\n/gm)].map(([, what = '', text = '']) => {
      return { what, value: JSON.parse(text) };
    });
  const valuesOf = (wanted: string) => said().flatMap(({ what, value }) => (what === wanted ? [value] : []));
  const isOver = () => valuesOf('failed').length + valuesOf('ended').length > 0;
  for (let boot = 1; boot <= 2 && !isOver(); boot += 1) {
    const machine = spawn('qemu-system-x86_64', machineArguments(dir), {
      stdio: 'inherit',
    });
    t.after(() => machine.kill('SIGKILL'));
    let running = true;
    // With -no-reboot, a reset makes QEMU exit.
    machine.once('exit', () => {
      running = false;
    });
    await waitUntil(async () => !running || isOver(), `the end of boot ${boot}`, 280_000).catch(
      (error: Error) => {
        throw new Error(`${error.message}\n${log()}`, { cause: error });
      },
    );
    machine.kill('SIGKILL');
    before = log();
    rmSync(join(dir, 'serial'), { force: true });
  }

  assert.deepEqual(valuesOf('failed'), []);
  const watchdog = {
    identity: 'Software Watchdog',
    timeout_ms,
    time_only: 'softdog is a software watchdog, which stops when the host hangs',
  };
  const [first, second] = valuesOf('welcome') as { watchdog: unknown }[];
  assert.deepEqual(first?.watchdog, watchdog);
  assert.ok(second, `the keeper of the second boot began: ${log()}`);
  assert.deepEqual(valuesOf('guarded'), ['active'], 'it runs from before the first guest');
  assert.deepEqual(valuesOf('after-agent'), ['inactive'], 'the keeper ended the guest and stopped it');
  assert.deepEqual(valuesOf('keeper-stopped'), ['active']);

  const lived_ms = Math.max(...(valuesOf('alive') as number[]));
  t.diagnostic(`the keeper stood still: reset ${lived_ms} ms later; W is ${timeout_ms} ms`);
  assert.ok(lived_ms < 2 * timeout_ms, `${lived_ms} ms`);

  // Read the record of the fence test, as the keeper would at a third boot.
  const found = await command(['debugfs', '-R', 'cat /data/fence-test.json', join(dir, 'disk.img')]);
  writeFileSync(join(dir, 'fence-test.json'), found.stdout);
  const fence_test = readFenceTest(dir, 3);
  assert.ok(fence_test, found.stdout);
  t.diagnostic(`the test: lived for ${fence_test.lived_ms} ms after the last pet`);
  const { identity } = watchdog;
  assert.deepEqual({ ...fence_test, lived_ms: 0 }, { identity, timeout_ms, boot: 2, lived_ms: 0 });
  assert.ok(fence_test.lived_ms < 2 * timeout_ms, `${fence_test.lived_ms} ms`);
  assert.ok(
    lived_ms <= fence_test.lived_ms + unrecorded_ms,
    `reset after ${lived_ms} ms, the test recorded ${fence_test.lived_ms} ms`,
  );
});
