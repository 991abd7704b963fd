import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import type { DiskRole } from '../../../../config/state-disks.ts';
import { findProgram } from '../../../process/program-path.ts';
import { runCommand } from '../../../process/run-command.ts';
import { createLocalProcessKeeper } from '../../../process/testing/local-process-keeper.ts';
import { guestSpec } from '../../../testing/guest-spec.ts';
import { waitFor } from '../../../testing/wait-for.ts';
import type { CaptureExport, Tracking } from '../../capture-types.ts';
import type { GuestDisk } from '../../types.ts';
import { ovmfFiles } from '../firmware/ovmf.ts';
import { guestFiles } from '../guest-directory.ts';
import { withMonitor } from '../guest-monitor.ts';
import { createKvmDriver } from '../kvm-driver.ts';

const skip = (await findProgram('qemu-system-x86_64')) === null && 'needs QEMU';
const mib = 1 << 20;
const run = (...argv: string[]) => runCommand(argv, { timeout_ms: 30_000 });

/** A guest without a system, whose first disk is mirrored and whose third is read-only. The test writes through its devices. */
async function rig(t: TestContext, { hvparams = {}, tmpfs = '', roles = [] as DiskRole[] } = {}) {
  const size = 4 * mib;
  const dir = await mkdtemp(join(tmpdir(), 'capture-'));
  const keeper = createLocalProcessKeeper();
  const scratch_dir = await mkdtemp(join(dir, 'scratch-'));
  if (tmpfs) await run('mount', '-t', 'tmpfs', '-o', `size=${tmpfs}`, 'scratch', scratch_dir);
  t.after(async () => {
    await keeper.close();
    if (tmpfs) await run('umount', '-l', scratch_dir);
    await rm(dir, { recursive: true });
  });
  const [replica, socket] = [join(dir, 'replica'), join(dir, 'gate')];
  const disks: GuestDisk[] = [
    {
      uuid: 'a',
      path: join(dir, 'a'),
      mode: 'rw',
      mirror: { socket, size_bytes: size, epoch: 1, even: true },
    },
    { uuid: 'b', path: join(dir, 'b'), mode: 'rw' },
    { uuid: 'c', path: join(dir, 'c'), mode: 'ro' },
    ...roles.map((role): GuestDisk => ({ uuid: role, path: join(dir, role), mode: 'rw', role })),
  ];
  for (const path of [replica, ...disks.map((disk) => disk.path)]) {
    await writeFile(path, '');
    await truncate(path, size);
  }
  const argv = [(await findProgram('qemu-nbd'))!, '-t', '-f', 'raw', '-x', 'a', '-k', socket, replica];
  await keeper.spawn({
    name: 'export',
    tag: '',
    argv,
    env: {},
    cwd: dir,
    log_file: join(dir, 'log'),
    protected: false,
  });
  await waitFor('the replica', 20_000, async () => existsSync(socket));
  const newDriver = () =>
    createKvmDriver({ run_dir: dir, scratch_dir, keeper, network: new Map(), accel: 'tcg' });
  const driver = newDriver();
  const guest = guestSpec({ disks, hvparams, memory_mib: roles.length > 0 ? 128 : 4 });
  const { name } = guest;
  await driver.start(guest, { paused: false });
  const qmp = (command: string, args?: Record<string, unknown>) =>
    withMonitor(guestFiles(dir, name), 30_000, (client) => client.execute(command, args, 30_000));
  const devices = ((await qmp('query-block')) as { qdev: string }[]).filter(({ qdev }) =>
    /dev-disk/.test(qdev),
  );
  return {
    ...{ driver, newDriver, guest, name, disks, replica, scratch_dir, qmp },
    async write(disk: number, byte: number, at: string, length = '4k') {
      const line = `qemu-io -d ${devices[disk]!.qdev} "write -P ${byte} ${at} ${length}"`;
      assert.equal(await qmp('human-monitor-command', { 'command-line': line }), '');
    },
    async capture(tracking: Tracking | null = null) {
      await driver.capture.prepare(name, ['a', 'b', 'c', ...roles]);
      return await driver.capture.begin(name, tracking);
    },
    async read({ name: export_name, socket: path }: CaptureExport) {
      await run(
        'qemu-img',
        'convert',
        '-f',
        'raw',
        `nbd+unix:///${export_name}?socket=${path}`,
        join(dir, 'copy'),
      );
      return await readFile(join(dir, 'copy'));
    },
  };
}

/** The offsets in MiB at which the bitmap has changes. */
async function changes({ name, socket, bitmap }: CaptureExport) {
  const options = `driver=nbd,server.type=unix,server.path=${socket},export=${name},x-dirty-bitmap=qemu:dirty-bitmap:${bitmap}`;
  const { stdout } = await run('qemu-img', 'map', '--output=json', '--image-opts', options);
  return (JSON.parse(stdout) as { data: boolean; start: number }[]).flatMap(({ data, start }) =>
    data ? [] : [start / mib],
  );
}

for (const sandbox of [false, true])
  test(`a capture keeps its instant while the guest writes (sandbox=${sandbox})`, { skip }, async (t) => {
    const { driver, name, disks, replica, scratch_dir, write, capture, read } = await rig(t, {
      hvparams: { sandbox },
    });
    for (const disk of [0, 1]) await write(disk, 1, '1M');
    const { exports } = await capture();
    for (const disk of [0, 1]) for (const at of ['1M', '2M']) await write(disk, 2, at);
    const seen = [];
    for (const each of exports) seen.push(await read(each).then((bytes) => [bytes[mib], bytes[2 * mib]]));
    assert.deepEqual(seen, [
      [1, 0],
      [1, 0],
      [0, 0],
    ]);
    await driver.capture.check(name);
    await assert.rejects(driver.describe(name), /still being read/);
    await waitFor('the mirror', 20_000, async () => (await driver.mirror.jobs(name))[0]?.state === 'in-sync');
    await driver.capture.end(name);
    await assert.rejects(read(exports[0]!));
    await write(0, 3, '3M');
    const own = await readFile(disks[0]!.path);
    assert.deepEqual([own[mib], own[3 * mib], own.equals(await readFile(replica))], [2, 3, true]);
    assert.deepEqual(await readdir(scratch_dir), []);
    await driver.describe(name);
  });

test('changes are known only while a bitmap has seen every write', { skip }, async (t) => {
  const { driver, guest, name, write, capture } = await rig(t);
  const next = (id: string, since: string | null, series = 's') => capture({ series, id, since });
  assert.match((await next('1', null)).untracked!, /no earlier backup/);
  await write(0, 1, '1M');
  await next('1', null, 'other');
  await write(1, 1, '2M');
  const second = await next('2', '1');
  await write(0, 1, '3M');
  assert.deepEqual(await Promise.all(second.exports.map(changes)), [[1], [2], []]);
  // The second backup has failed, so the third starts from the first again.
  assert.deepEqual(await changes((await next('3', '1')).exports[0]!), [1, 3]);
  assert.deepEqual(await changes((await next('4', '3')).exports[0]!), []);
  assert.deepEqual(await changes((await next('2', '1', 'other')).exports[0]!), [3]);
  await driver.capture.end(name);
  await driver.growDisk(name, 'b', 8 * mib);
  assert.match((await next('5', '4')).untracked!, /resized/);
  await driver.stop(name, 0);
  await assert.rejects(driver.capture.check(name), /stopped while its disks were being read/);
  await driver.start({ ...guest, disks: guest.disks.map(({ mirror, ...disk }) => disk) }, { paused: false });
  assert.match((await next('6', '5')).untracked!, /restarted or moved/);
});

test('a new agent removes the capture of an earlier one', { skip }, async (t) => {
  const { newDriver, name, capture, qmp } = await rig(t);
  const nodes = async () => ((await qmp('query-named-block-nodes', { flat: true })) as object[]).length;
  const before = await nodes();
  await capture({ series: 's', id: '1', since: null });
  assert.ok((await nodes()) > before);
  const driver = newDriver();
  await waitFor('the removal', 20_000, async () => {
    await driver.list();
    return await driver.describe(name).then(Boolean, () => false);
  });
  assert.equal(await nodes(), before);
});

test('a full scratch directory fails the capture and not the guest', {
  skip: skip || (process.getuid?.() !== 0 && 'needs root'),
}, async (t) => {
  const { driver, name, disks, write, capture, read } = await rig(t, { tmpfs: '1m' });
  await write(1, 1, '1M', '3M');
  const { exports } = await capture();
  await write(1, 2, '1M', '3M');
  assert.equal((await readFile(disks[1]!.path))[4 * mib - 1], 2);
  await assert.rejects(read(exports[1]!));
  const failure = () =>
    driver.capture.check(name).then(
      () => false,
      (error) => /too little free space/.test(error.message),
    );
  await waitFor('the reason', 20_000, failure);
  await waitFor('a running guest', 20_000, async () => (await driver.list())[0]!.state === 'running');
});

const has_firmware = existsSync(ovmfFiles('uefi').code) && (await findProgram('swtpm')) !== null;

test('a capture includes the state disks, and leaves the TPM its export', {
  skip: skip || (!has_firmware && 'needs ovmf and swtpm'),
}, async (t) => {
  const hvparams = { uefi: true, tpm: true, sandbox: true };
  const { driver, name, capture, read, qmp } = await rig(t, { hvparams, roles: ['uefi', 'tpm'] });
  for (const id of ['1', '2']) {
    const { exports, untracked } = await capture({ series: 's', id, since: '1' });
    assert.equal(untracked === null, id === '2');
    for (const each of exports.slice(3)) assert.equal((await read(each)).length, 4 * mib);
    await driver.capture.end(name);
  }
  const left = (await qmp('query-block-exports')) as { id: string }[];
  assert.deepEqual(
    left.map(({ id }) => id),
    ['tpm'],
  );
});
