import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { existsSync, statfsSync, writeFileSync } from 'node:fs';
import { lstat, mkdir, mkdtemp, readdir, readFile, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { runCommand } from '../../process/run-command.ts';
import { inNamespaces } from '../../testing/in-namespace.ts';
import type { DriverError } from '../../types.ts';
import { createDisklessDriver } from '../diskless.ts';
import type { DiskSpec, StorageDriver } from '../types.ts';
import { createImageFileDriver } from './image-file.ts';

const uuid = '0b9b5f6a-53a8-47f3-a0a2-6d5b1d1d7c01';

/** The name that Ganeti gives an image. */
const idIn = (base: string, disk: Pick<DiskSpec, 'uuid' | 'index'>): DiskSpec['logical_id'] => [
  'loop',
  join(base, 'web1', `${disk.uuid}.sharedfile.disk${disk.index}`),
];

interface Rig {
  readonly top: string;
  readonly base: string;
  readonly driver: StorageDriver;
  readonly disk: DiskSpec;
}

async function setUp(t: TestContext): Promise<Rig> {
  const top = await mkdtemp(join(tmpdir(), 'storage-'));
  t.after(() => rm(top, { recursive: true }));
  const base = join(top, 'base');
  await mkdir(base);
  const driver = createImageFileDriver('sharedfile', { allowedDirs: () => [base] });
  const logical_id = idIn(base, { uuid, index: 0 });
  return {
    top,
    base,
    driver,
    disk: { uuid, instance_name: 'web1', index: 0, size: 8, mode: 'rw', logical_id },
  };
}

const fileAt = (path: string) => ({ kind: 'file', path }) as const;
const at = (rig: Rig, path: string): DiskSpec => ({ ...rig.disk, logical_id: ['loop', path] });
const code =
  (expected: DriverError['code'], message: RegExp) =>
  (error: DriverError): boolean =>
    error.code === expected && message.test(error.message);

test('create makes a sparse image with Ganeti’s name, and remove deletes its directory', async (t) => {
  const { base, driver, disk } = await setUp(t);
  assert.deepEqual(disk.logical_id, ['loop', `${base}/web1/${uuid}.sharedfile.disk0`]);
  const path = String(disk.logical_id[1]);
  assert.deepEqual(await driver.info(disk), { exists: false, size: 0, path });
  await driver.create(disk);
  await writeFile(path, 'precious', { flag: 'r+' });
  await driver.create(disk); // Repeating the call keeps the existing contents.
  assert.equal((await readFile(path, 'latin1')).slice(0, 8), 'precious');
  assert.deepEqual(await driver.info(disk), { exists: true, size: 8, path });
  const { blocks, mode } = await stat(path);
  assert.ok(blocks * 512 < 1 << 20, 'it is sparse');
  assert.equal(mode & 0o777, 0o600);
  await assert.rejects(
    driver.create({ ...disk, size: 9 }),
    code('exists', /exists with 8388608 bytes, not 9437184/),
  );

  const second = { ...disk, uuid: uuid.replace('0b', '1b'), index: 1 };
  const second_disk = { ...second, logical_id: idIn(base, second) };
  await driver.create(second_disk);
  await driver.remove(disk);
  await driver.remove(disk); // Removing a missing disk is no error.
  assert.deepEqual(await readdir(join(base, 'web1')), [`${second.uuid}.sharedfile.disk1`]);
  await driver.remove(second_disk);
  assert.deepEqual(await readdir(base), []);
});

test('grow keeps the data of an image, and never shrinks it', async (t) => {
  const { driver, disk } = await setUp(t);
  await assert.rejects(driver.grow(disk), code('not-found', /does not exist/));
  await driver.create(disk);
  const path = String(disk.logical_id[1]);
  await writeFile(path, 'precious', { flag: 'r+' });
  await driver.grow({ ...disk, size: 12 });
  await driver.grow({ ...disk, size: 12 });
  await driver.grow({ ...disk, size: 4 });
  assert.equal((await driver.info(disk)).size, 12);
  const bytes = await readFile(path);
  assert.equal(bytes.subarray(0, 8).toString('latin1'), 'precious');
  assert.ok(bytes.subarray(8 << 20).every((byte) => byte === 0));
});

test('a copy has the same bytes and the requested size, and is sparse', async (t) => {
  const { base, driver, disk } = await setUp(t);
  const source = join(base, 'source');
  const bytes = randomBytes(5 << 20);
  await writeFile(source, Buffer.concat([bytes, Buffer.alloc(1 << 20)]));
  const told: number[] = [];
  const options = { signal: new AbortController().signal, progress: (done: number) => void told.push(done) };
  for (const may_share of [false, true]) {
    const own = { ...disk, size: 32 };
    await driver.copy(own, fileAt(source), { ...options, may_share });
    const path = String(disk.logical_id[1]);
    const copy = await readFile(path);
    assert.equal(copy.length, 32 << 20);
    assert.ok(copy.subarray(0, bytes.length).equals(bytes));
    assert.ok(copy.subarray(bytes.length).every((byte) => byte === 0));
    const { blocks, nlink } = await stat(path);
    assert.ok(blocks * 512 < 16 << 20, 'it is sparse');
    assert.equal(nlink, may_share ? 2 : 1);
    // An existing target counts as a complete copy, so the source is not read.
    await driver.copy(own, fileAt('/nowhere'), { ...options, may_share });
    await driver.remove(own);
  }
  assert.deepEqual(
    told,
    [4, 8, 12, 16, 20, 24, 28, 32].map((mib) => mib << 20),
  );
  assert.equal((await readFile(source)).subarray(0, bytes.length).equals(bytes), true);
});

test('a copy that is interrupted leaves nothing', async (t) => {
  const { base, driver, disk } = await setUp(t);
  const source = join(base, 'source');
  await writeFile(source, randomBytes(8 << 20));
  const cancel = new AbortController();
  const progress = () => cancel.abort('canceled');
  const copying = driver.copy(disk, fileAt(source), { may_share: false, signal: cancel.signal, progress });
  await assert.rejects(copying, code('failed', /cannot create .*: canceled/));
  await assert.rejects(
    driver.copy(disk, fileAt(join(base, 'none')), {
      may_share: true,
      signal: new AbortController().signal,
      progress,
    }),
    code('failed', /ENOENT/),
  );
  assert.deepEqual(await readdir(base), ['source']);
});

test('the next create or remove cleans up the file of an interrupted create', async (t) => {
  const rig = await setUp(t);
  const left = join(rig.base, 'web1', `.${uuid}.sharedfile.disk0.new`);
  await mkdir(join(rig.base, 'web1'));
  await writeFile(left, 'half');
  await rig.driver.remove(rig.disk);
  assert.deepEqual(await readdir(rig.base), []);
  await mkdir(join(rig.base, 'web1'));
  await writeFile(left, 'half');
  await rig.driver.create(rig.disk);
  assert.deepEqual(await readdir(join(rig.base, 'web1')), [`${uuid}.sharedfile.disk0`]);
});

test('a path outside the configured directory is refused', async (t) => {
  const rig = await setUp(t);
  const file = `${uuid}.sharedfile.disk0`;
  for (const path of [
    `${rig.top}/other/web1/${file}`,
    `${rig.base}/../other/${file}`,
    `${rig.base}/web1/../../${file}`,
    `${rig.base}-evil/web1/${file}`,
    `${rig.base}/${file}`,
    `${rig.base}/a/b/c/${file}`,
    `base/web1/${file}`,
    `${rig.base}/web1/${file}\0`,
    '',
  ]) {
    for (const act of ['create', 'remove', 'info'] as const) {
      await assert.rejects(rig.driver[act](at(rig, path)), code('invalid', /disk path/), `${act} ${path}`);
    }
  }
  await assert.rejects(
    rig.driver.create(at(rig, `${rig.base}/web1/disk0`)),
    code('invalid', /expected the disk's uuid/),
  );
  assert.deepEqual(await readdir(rig.base), []);
});

test('a symbolic link that leads out of the storage directory is refused', async (t) => {
  const rig = await setUp(t);
  const outside = join(rig.top, 'outside');
  const name = `${uuid}.sharedfile.disk0`;
  await mkdir(outside);
  await writeFile(join(outside, name), 'precious');
  await symlink(outside, join(rig.base, 'web1'));
  for (const act of ['create', 'remove', 'info'] as const) {
    await assert.rejects(rig.driver[act](rig.disk), code('invalid', /not a plain directory/), act);
  }
  await rm(join(rig.base, 'web1'));
  await mkdir(join(rig.base, 'web1'));
  await symlink(join(outside, name), join(rig.base, 'web1', name));
  for (const act of ['create', 'remove', 'info'] as const) {
    await assert.rejects(rig.driver[act](rig.disk), code('invalid', /not a regular file/), act);
  }
  assert.equal(await readFile(join(outside, name), 'utf8'), 'precious');

  // The directory that the operator configured may itself be a link.
  const link = join(rig.top, 'link');
  await symlink(rig.base, link);
  await rm(join(rig.base, 'web1'), { recursive: true });
  const driver = createImageFileDriver('file', { allowedDirs: () => [link] });
  await driver.create({ ...rig.disk, logical_id: idIn(link, rig.disk) });
  assert.ok((await lstat(join(rig.base, 'web1', `${uuid}.sharedfile.disk0`))).isFile());
});

test('a sub-directory is created and kept, but refused if it is a symbolic link', async (t) => {
  const rig = await setUp(t);
  const disk = at(rig, `${rig.base}/ssd/web1/${uuid}`);
  await rig.driver.create(disk);
  assert.equal((await rig.driver.info(disk)).size, 8);
  await rig.driver.remove(disk);
  assert.deepEqual(await readdir(rig.base, { recursive: true }), ['ssd']);

  await symlink(rig.top, join(rig.base, 'link'));
  const behind = at(rig, `${rig.base}/link/web1/${uuid}`);
  await assert.rejects(rig.driver.create(behind), code('invalid', /not a plain directory/));
  assert.deepEqual(await readdir(rig.top), ['base']);
  await mkdir(join(rig.top, 'web1'));
  await assert.rejects(rig.driver.remove(behind), code('invalid', /not a plain directory/));
});

test('a missing storage directory is an error, and is never created', async (t) => {
  const rig = await setUp(t);
  await rm(rig.base, { recursive: true });
  for (const act of ['create', 'remove', 'info'] as const) {
    await assert.rejects(rig.driver[act](rig.disk), code('not-found', /does not exist/), act);
  }
  assert.ok(!existsSync(rig.base));
  assert.match((await rig.driver.capabilities()).reason, /ENOENT.*create or mount it/);
});

test('an invalid size or one beyond the free space is refused, and leaves no file', async (t) => {
  const rig = await setUp(t);
  for (const size of [0, -1, 1.5, Number.NaN, 2 ** 40]) {
    await assert.rejects(
      rig.driver.create({ ...rig.disk, size }),
      code('invalid', /disk size .*: expected a whole number/),
    );
  }
  await assert.rejects(
    rig.driver.create({ ...rig.disk, size: 64 << 20 }),
    code('no-space', /only \d+ MiB are free/),
  );
  assert.deepEqual(await readdir(rig.base), []);
  assert.equal((await rig.driver.capabilities()).available, true);
});

test('diskless refuses every disk', async () => {
  const driver = createDisklessDriver();
  const disk: DiskSpec = { uuid, instance_name: 'web1', index: 0, size: 1, mode: 'rw', logical_id: [] };
  for (const act of [driver.create(disk), driver.remove(disk), driver.info(disk)])
    await assert.rejects(act, /has no disks/);
  assert.equal((await driver.capabilities()).available, true);
});

await inNamespaces(import.meta.url, ['mount'], () => {
  test('create fails with no-space on a full file system, and leaves no file', async (t) => {
    const base = await mkdtemp(join(tmpdir(), 'full-'));
    t.after(async () => {
      await runCommand(['umount', base], { timeout_ms: 5_000 });
      await rm(base, { recursive: true });
    });
    // The only two inodes go to the root and the instance's directory, so creating the image file fails.
    await runCommand(['mount', '-t', 'tmpfs', '-o', 'size=64m,nr_inodes=2', 'tmpfs', base], {
      timeout_ms: 5_000,
    });
    const driver = createImageFileDriver('file', { allowedDirs: () => [base] });
    const logical_id = idIn(base, { uuid, index: 0 });
    const disk: DiskSpec = { uuid, instance_name: 'web1', index: 0, size: 8, mode: 'rw', logical_id };
    await assert.rejects(driver.create(disk), code('no-space', /not enough space for/));
    assert.deepEqual(await readdir(base), []);
    await assert.rejects(driver.create({ ...disk, size: 65 }), code('no-space', /only 64 MiB are free/));
  });

  test('an optional copy stops when others have used up the space, and leaves nothing', async (t) => {
    const { top, base, driver, disk } = await setUp(t);
    await runCommand(['mount', '-t', 'tmpfs', '-o', 'size=64m', 'tmpfs', base], { timeout_ms: 5_000 });
    await writeFile(join(top, 'source'), randomBytes(32 << 20));
    let least_free_bytes = Infinity;
    function progress(done_bytes: number) {
      if (done_bytes === 4 << 20) writeFileSync(join(base, 'guest'), randomBytes(30 << 20));
      const { bavail, bsize } = statfsSync(base);
      least_free_bytes = Math.min(least_free_bytes, bavail * bsize);
    }
    const options = { may_share: false, keeps_reserve: true, signal: new AbortController().signal, progress };
    try {
      const copying = driver.copy({ ...disk, size: 32 }, fileAt(join(top, 'source')), options);
      await assert.rejects(copying, code('no-space', /would leave less than 7 MiB free/));
      assert.ok(least_free_bytes >= (64 << 20) / 10);
      assert.deepEqual(await readdir(base), ['guest']);
    } finally {
      await runCommand(['umount', base], { timeout_ms: 5_000 });
    }
  });
});

test('a large image is gone at once, and its space is free before the next one is created', async (t) => {
  const { base, driver, disk } = await setUp(t);
  const path = String(disk.logical_id[1]);
  const run = (...argv: string[]) => runCommand(argv, { timeout_ms: 60_000, allow_failure: true });
  await driver.create(disk);
  assert.equal((await run('fallocate', '-l', '1G', path)).code, 0);
  await driver.remove(disk);
  assert.deepEqual(await readdir(base), []);
  await driver.create(disk);
  const holders = await run('sh', '-c', 'find /proc/[0-9]*/fd -lname "$0 (deleted)"', path);
  assert.equal(holders.stdout, '');
});
