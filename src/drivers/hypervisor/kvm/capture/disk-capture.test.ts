import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rm, statfs, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import type { DiskRole } from '../../../../config/disks/state-disks.ts';
import { backup_store_driver } from '../../../backup-store/store-driver.ts';
import { withChunks } from '../../../export/data-chunks.ts';
import { findProgram } from '../../../process/program-path.ts';
import { runCommand } from '../../../process/run-command.ts';
import { createLocalProcessKeeper } from '../../../process/testing/local-process-keeper.ts';
import { withSource } from '../../../storage/copy/reader.ts';
import { chunksWithData } from '../../../storage/copy/visit-chunks.ts';
import { withDiskFiles } from '../../../storage/uri/uri-files.ts';
import { guestSpec } from '../../../testing/guest-spec.ts';
import { needsQemu, needsRoot } from '../../../testing/needs.ts';
import { waitFor } from '../../../testing/wait-for.ts';
import type { CaptureExport, Tracking } from '../../capture-types.ts';
import type { GuestDisk } from '../../types.ts';
import { ovmfFiles } from '../firmware/ovmf.ts';
import { guestFiles } from '../guest-directory.ts';
import { withMonitor } from '../guest-monitor.ts';
import { createKvmDriver } from '../kvm-driver.ts';

const skip = await needsQemu();
const mib = 1 << 20;
const nothing = () => Promise.resolve();
const signal = new AbortController().signal;
const uriOf = ({ name, socket }: CaptureExport) => `nbd+unix:///${name}?socket=${socket}`;
const accessOf = (capture: CaptureExport) => ({ kind: 'uri', uri: uriOf(capture), capture }) as const;
const run = (...argv: string[]) => runCommand(argv, { timeout_ms: 30_000 });

/**
 * Starts a guest without an operating system. Its first disk is mirrored and its third is read-only. The test
 * writes through the guest's devices.
 */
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
  async function io(disk: number, command: string) {
    const line = `qemu-io -d ${devices[disk]!.qdev} "${command}"`;
    assert.equal(await qmp('human-monitor-command', { 'command-line': line }), '');
  }
  return {
    driver,
    newDriver,
    guest,
    name,
    disks,
    replica,
    dir,
    scratch_dir,
    qmp,
    io,
    write: (disk: number, byte: number, at: string, length = '4k') =>
      io(disk, `write -P ${byte} ${at} ${length}`),
    async capture(
      tracking: Tracking | null = null,
      { whole = false, beforeInstant = nothing, afterInstant = nothing } = {},
    ) {
      await driver.capture.prepare(name, ['a', 'b', 'c', ...roles]);
      await beforeInstant();
      const instant = await driver.capture.begin(name, tracking);
      await afterInstant();
      return { ...instant, exports: await driver.capture.serve(name, { whole }) };
    },
    read: (disk: CaptureExport) => withSource(accessOf(disk), signal, (from) => from.read(size, 0)),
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
  test(`a capture does not change while the guest writes (sandbox=${sandbox})`, { skip }, async (t) => {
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

type Rig = Awaited<ReturnType<typeof rig>>;

async function backUp({ dir }: Rig, disk: CaptureExport, file: string, backing?: string) {
  const series = { store: backup_store_driver.directory(dir, 60), folder: 'backups' };
  const source = {
    access: accessOf(disk),
    size_bytes: 4 * mib,
    ...(backing && { changes: { bitmap: disk.bitmap!, backing } }),
  };
  await backup_store_driver.save(source, series, file, { signal, timeout_s: 60, progress: () => undefined });
  await run('qemu-img', 'convert', '-f', 'qcow2', join(dir, 'backups', file), join(dir, 'copy'));
  return await readFile(join(dir, 'copy'));
}

/** Every way in which a capture is read. */
const readers: Record<string, (rig: Rig, disk: CaptureExport) => Promise<Buffer>> = {
  'a snapshot or clone': ({ read }, disk) => read(disk),
  'a backup': (rig, disk) => backUp(rig, disk, 'full.qcow2'),
  'an export': (_rig, disk) =>
    withChunks(accessOf(disk), 4 * mib, signal, async (reader) => {
      const bytes = Buffer.alloc(4 * mib);
      for await (const { offset } of chunksWithData([reader.map], { size_bytes: 4 * mib, chunk_bytes: mib }))
        bytes.set((await reader.read(offset)) ?? [], offset);
      return bytes;
    }),
  'an export script': ({ dir }, disk) =>
    withDiskFiles([{ path: uriOf(disk), size_mib: 4 }], { read_only: true }, async ({ paths, prefix }) => {
      await run(...prefix, 'dd', `if=${paths[0]}`, `of=${join(dir, 'copy')}`, 'bs=1M');
      return await readFile(join(dir, 'copy'));
    }),
};

for (const [what, readWith] of Object.entries(readers)) {
  const whole = what === 'an export script';
  test(`${what} contains no write or discard that came after the capture`, {
    skip: skip || (whole && needsRoot()),
  }, async (t) => {
    const host = await rig(t, { hvparams: { disk_discard: 'unmap' } });
    const { write, io, capture, disks } = host;
    await write(1, 1, '0', '1M');
    await write(1, 1, '2M', '64k');
    await write(1, 1, '3M', '1M');
    const expected = await readFile(disks[1]!.path);
    // Each write or discard makes QEMU save the old data of one cluster, but not that of the next cluster.
    async function afterInstant() {
      await write(1, 2, '64k');
      await io(1, 'discard 256k 64k');
      await io(1, 'discard 2M 64k');
      await write(1, 2, '1536k');
    }
    const { exports } = await capture(null, { whole, afterInstant });
    await write(1, 3, '3136k');
    await io(1, 'write -z -u 3328k 64k');
    await write(1, 3, '1088k');
    const copy = await readWith(host, exports[1]!);
    assert.equal(
      copy.findIndex((byte, at) => byte !== expected[at]),
      -1,
    );
    assert.equal(copy.length, expected.length);
  });
}

test('the scratch file keeps only what the reader still needs', {
  skip: skip || needsRoot(),
}, async (t) => {
  const host = await rig(t, { tmpfs: '32m' });
  const { write, capture, disks, scratch_dir } = host;
  const scratchKib = () =>
    statfs(scratch_dir).then(({ blocks, bfree, bsize }) => ((blocks - bfree) * bsize) / 1024);
  await write(1, 1, '0', '2M');
  const first = await capture({ series: 's', id: '1', since: null });
  await write(1, 2, '1M', '64k');
  await write(1, 2, '3M', '64k');
  assert.equal(await scratchKib(), 64, 'a hole is not saved');
  await backUp(host, first.exports[1]!, '1.qcow2');
  await write(1, 3, '0', '64k');
  assert.equal(await scratchKib(), 0, 'what has been read is neither kept nor saved');
  await assert.rejects(host.read(first.exports[1]!), /failed at offset/);

  // This write comes after the capture's filter was prepared, but before the capture begins to use it.
  const beforeInstant = () => write(1, 4, '512k', '64k');
  const second = await capture({ series: 's', id: '2', since: '1' }, { beforeInstant });
  const expected = await readFile(disks[1]!.path);
  await write(1, 5, '0', '4M');
  assert.equal(await scratchKib(), 4 * 64, 'only the changed clusters are saved');
  assert.ok((await backUp(host, second.exports[1]!, '2.qcow2', '1.qcow2')).equals(expected));
  assert.equal(await scratchKib(), 0);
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
  skip: skip || needsRoot(),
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

test("a capture includes the state disks, and does not remove the TPM's block export", {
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

test('a guest with an I/O thread survives a capture, which is refused before QEMU 9', { skip }, async (t) => {
  const kvm_extra = '-object iothread,id=io -global virtio-blk-device.iothread=io';
  const { driver, name, capture, read, qmp } = await rig(t, { hvparams: { kvm_extra } });
  // A disk moves to its thread when the firmware begins to use it.
  await waitFor('a read', 30_000, async () =>
    (await qmp('query-blockstats')).some(({ stats }) => stats.rd_operations > 0),
  );
  if ((await qmp('query-version')).qemu.major < 9) await assert.rejects(capture(), /has an I\/O thread/);
  else for (const each of (await capture()).exports) assert.equal((await read(each)).length, 4 * mib);
  await driver.capture.end(name);
  assert.equal((await qmp('query-status')).status, 'running');
});
