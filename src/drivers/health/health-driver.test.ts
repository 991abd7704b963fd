/**
 * Tests which hardware faults a host reports about itself, and how missing or unusable answers are treated.
 */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { createHealthDriver, type HealthDriverOptions } from './health-driver.ts';
import { wentReadOnly } from './mounts.ts';

const dir = mkdtempSync(join(tmpdir(), 'skein-health-'));
after(() => rmSync(dir, { recursive: true, force: true }));

function program(name: string, body: string): string {
  const path = join(dir, name);
  writeFileSync(path, `#!/bin/sh\n${body}\n`);
  chmodSync(path, 0o700);
  return path;
}

function rig(changes: Partial<HealthDriverOptions> = {}) {
  const warnings: string[] = [];
  const clock = { ms: 0 };
  const driver = createHealthDriver({
    program: '/none',
    program_timeout_ms: 5_000,
    onWarning: (text) => warnings.push(text),
    edac_dir: '/none',
    smartctl: '/none',
    now_ms: () => clock.ms,
    ...changes,
  });
  const texts = async (directories: readonly string[] = []) =>
    (await driver.look('n1', directories)).map(({ text }) => text);
  return { texts, warnings, clock };
}

test('a host without anything to look at is well', async () => {
  const { texts, warnings } = rig();
  assert.deepEqual(await texts(), []);
  assert.deepEqual(warnings, []);
});

test('memory errors count when they could not be corrected', async () => {
  const edac_dir = join(dir, 'edac');
  for (const [name, count] of [
    ['mc0', '0\n'],
    ['mc1', '2\n'],
    ['power', '7\n'],
  ] as const) {
    mkdirSync(join(edac_dir, name), { recursive: true });
    writeFileSync(join(edac_dir, name, 'ue_count'), count);
    writeFileSync(join(edac_dir, name, 'ce_count'), '9\n');
  }
  assert.deepEqual(await rig({ edac_dir }).texts(), ['uncorrectable memory errors (mc1)']);
});

test('a file system that gave up writing is told from one that was mounted read-only', () => {
  const lines = [
    '22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw,errors=remount-ro',
    '30 22 8:2 / /srv rw,relatime shared:2 - ext4 /dev/sdb1 ro,errors=remount-ro',
    '31 22 8:3 / /srv/old ro,relatime - ext4 /dev/sdc1 ro',
    '32 22 7:1 / /snap rw,nodev - squashfs /dev/loop1 ro',
    '33 22 8:4 / /with\\040space rw master:3 - btrfs /dev/sdd1 ro',
    '',
  ].join('\n');
  const found = (...directories: string[]) => wentReadOnly(lines, directories);
  assert.deepEqual(found('/srv/skein/file', '/var/lib/skein', '/srv'), ['/srv']);
  assert.deepEqual(found('/srv/old/x', '/snap/x', '/srvx', '/'), []);
  assert.deepEqual(found('/with space/x'), ['/with space']);
});

test('a disk that reports that it is failing (SMART), by the tool that is there; asked once an hour, and not woken', async () => {
  const count = join(dir, 'asked');
  const smartctl = program(
    'smartctl',
    `echo "$@" >> ${count}
case "$*" in
  --scan) echo '/dev/sda -d sat # /dev/sda, ATA'; echo '/dev/nvme0 -d nvme # NVMe' ;;
  '-H -n standby -d sat /dev/sda') exit 4 ;;
  '-H -n standby -d nvme /dev/nvme0') exit 12 ;;
  *) exit 1 ;;
esac`,
  );
  const { texts, clock, warnings } = rig({ smartctl });
  assert.deepEqual(await texts(), ['disk /dev/nvme0 reports that it is failing (SMART)']);
  rmSync(count);
  clock.ms = 3_000_000;
  assert.deepEqual(await texts(), ['disk /dev/nvme0 reports that it is failing (SMART)']);
  assert.throws(() => chmodSync(count, 0o600), { code: 'ENOENT' }, 'nobody was asked');
  assert.deepEqual(warnings, []);
});

test('the operator’s program: 0 is well, 2 ailing; whatever else it does, what it said last stands', async () => {
  const mood = join(dir, 'mood');
  const health = program('health', `[ "$1" = n1 ] || exit 9\n. ${mood}`);
  const say = (text: string) => writeFileSync(mood, text);
  const { texts, warnings } = rig({ program: health, program_timeout_ms: 2_000 });
  say('exit 0');
  assert.deepEqual(await texts(), []);
  say('exit 3');
  assert.deepEqual(await texts(), []);
  say('echo "fan 2 stands still"; echo more; exit 2');
  assert.deepEqual(await texts(), ['fan 2 stands still']);
  say('echo oops >&2; exit 1');
  assert.deepEqual(await texts(), ['fan 2 stands still']);
  assert.deepEqual(await texts(), ['fan 2 stands still']);
  say('exec sleep 600');
  assert.deepEqual(await texts(), ['fan 2 stands still']);
  assert.equal(warnings.length, 3, 'each reason once');
  assert.match(warnings[1]!, /status 1: expected 0 \(healthy\) or 2 \(degraded\): oops/);
  say('exit 0');
  assert.deepEqual(await texts(), []);
});

test('a file system that refuses writes counts although the mount table calls it writable', async (t) => {
  const at = join(dir, 'mounted');
  mkdirSync(at);
  if (spawnSync('mount', ['-t', 'tmpfs', '-o', 'ro', 'none', at]).status !== 0)
    return t.skip('needs the right to mount a file system');
  t.after(() => spawnSync('umount', [at]));
  // This is the mountinfo of an ext4 file system that has become read-only after an error.
  const mountinfo = join(dir, 'mountinfo');
  writeFileSync(mountinfo, `1 1 8:1 / / rw - ext4 a rw\n2 1 8:2 / ${at} rw - ext4 b rw,errors=remount-ro\n`);
  const directories = [at, dir, join(dir, 'missing')];
  assert.deepEqual(await rig({ mountinfo }).texts(directories), [
    `the file system of ${at} has become read-only`,
  ]);
  assert.deepEqual(await rig().texts(directories), [], 'mounted read-only on purpose');
});
