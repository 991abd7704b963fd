import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { closeSync, mkdirSync, mkdtempSync, openSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { findProgram } from '../../process/program-path.ts';
import { createImageFileDriver } from './image-file.ts';

const skip = (await findProgram('setfattr')) === null && 'needs the Debian package attr';

/** An image `disks/vm/a-1` in generation 2, and a copy of its directory from generation 1 in `earlier`. */
async function twoGenerations(t) {
  const cwd = mkdtempSync(join(tmpdir(), 'skein-generations-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  const base = join(cwd, 'disks');
  mkdirSync(base);
  const path = join(base, 'vm/a-1');
  const driver = createImageFileDriver('mirror', { allowedDirs: () => [base] });
  const disk = {
    uuid: 'a-1',
    instance_name: 'vm',
    index: 0,
    size: 1,
    mode: 'rw',
    logical_id: ['loop', path],
  };
  const sh = (script) => execFileSync('sh', ['-ec', script], { cwd });
  const store = (number, keep_ctime = false) =>
    driver.generations.update(disk, () => ({ id: 'a.n1', number }), keep_ctime);
  const read = () => driver.generations.read(disk).then((found) => found?.number ?? found);
  await driver.create(disk);
  assert.equal(await read(), null);
  await store(1);
  sh('cp -a disks/vm earlier');
  await store(2);
  return { base, path, driver, disk, sh, store, read };
}

for (const [what, script, expected] of [
  ['the directory is restored with attributes', 'cp -a earlier/. disks/vm', 1],
  ['the directory is overwritten without attributes', 'cp -r earlier/. disks/vm', 1],
  ['the directory is restored by tar', 'tar -C earlier -c . | tar -C disks/vm -x', 1],
  ['only the image is restored', 'cp -a earlier/a-1 disks/vm', 1],
  ['only the image is replaced, without attributes', 'cp earlier/a-1 new; mv new disks/vm/a-1', null],
  ['the storage directory is absent', 'mv disks unmounted', 'missing'],
  ['the image is deleted', 'rm disks/vm/a-1', 'missing'],
  ['the storage is moved without attributes', 'mv disks old; cp -r old disks', 2],
  ['the hidden file is deleted', 'rm disks/vm/.gen*', 2],
  ['the hidden file is damaged', 'head -c 300 /dev/zero | tee disks/vm/.gen*', 2],
  ['an update dies after the attribute', 'setfattr -n user.skein.generation -v a.n1+3 disks/vm/a-1', 2],
])
  test(`if ${what}, the generation is ${expected}`, { skip }, async (t) => {
    const { sh, read } = await twoGenerations(t);
    sh(script);
    assert.equal(await read(), expected);
  });

test('an update can keep the ctime, and an earlier image is still recognized', { skip }, async (t) => {
  const { path, sh, store, read } = await twoGenerations(t);
  const ctime = () => statSync(path, { bigint: true }).ctimeNs;
  const before = ctime();
  await store(3, true);
  assert.deepEqual([await read(), ctime()], [3, before]);
  sh('cp -a earlier/a-1 disks/vm');
  assert.equal(await read(), 1);
});

test('the hidden file is not listed, and goes with a downgrade or with its image', { skip }, async (t) => {
  const { base, path, driver, disk, store, read } = await twoGenerations(t);
  assert.deepEqual(await driver.list(), [path]);
  await store(3, true);
  await driver.generations.hide(disk);
  assert.deepEqual([readdirSync(join(base, 'vm')), await read()], [['a-1'], 3]);
  await store(4);
  await Promise.all([store(5), driver.remove(disk), assert.rejects(store(6), /does not exist/)]);
  assert.deepEqual(readdirSync(base), []);
});

test('a new generation does not count as a write to the image', { skip }, async (t) => {
  const { driver, disk, store } = await twoGenerations(t);
  const isUnwritten = await driver.generations.watchWrites(disk);
  await store(3);
  assert.equal(await isUnwritten(), true);
  await driver.write(disk, 0, Buffer.from('x'));
  assert.equal(await isUnwritten(), false);
});

for (const [what, script, expected] of [
  ['nothing happens', 'true', 'in-place'],
  ['its storage leaves an empty directory', 'mv disks away; mkdir disks', 'unmounted'],
  ['its storage directory vanishes', 'mv disks away', 'unmounted'],
  ['it is deleted', 'rm disks/vm/a-1', 'displaced'],
  ['it is deleted with its pool', 'rm -r disks', 'displaced'],
  ['it is moved out of its pool', 'mv disks/vm away', 'displaced'],
  ['a copy takes its place', 'mv disks away; cp -a away disks', 'displaced'],
])
  test(`an open image is ${expected} if ${what}`, { skip }, async (t) => {
    const { base, path, driver, disk, sh } = await twoGenerations(t);
    await driver.markers.add(base, 'pool');
    const descriptor = openSync(path, 'r');
    t.after(() => closeSync(descriptor));
    sh(script);
    assert.equal(await driver.generations.fateOf(disk, process.pid), expected);
  });

test('an image that is set aside survives its successor, and replaces no other image', {
  skip,
}, async (t) => {
  const { base, driver, disk, read } = await twoGenerations(t);
  const aside = { ...disk, uuid: 'kept', logical_id: ['loop', join(base, 'vm/kept')] };
  await driver.write(disk, 0, Buffer.from('x'));
  await driver.rename(disk, aside);
  await driver.create(disk);
  assert.equal(await read(), null);
  await assert.rejects(driver.rename(aside, disk), /already exists/);
  await driver.remove(disk);
  await driver.rename(aside, disk);
  assert.equal(Buffer.from(await driver.read(disk, 0, 1)).toString(), 'x');
});
