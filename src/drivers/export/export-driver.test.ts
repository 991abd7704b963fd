import assert from 'node:assert/strict';
import { mkdtemp, readdir, readFile, rename, rm, utimes } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { DiskSpec } from '../storage/types.ts';
import { createExportDriver } from './export-driver.ts';

const uuid = '0b9b5f6a-53a8-47f3-a0a2-6d5b1d1d7c02';

test('a backup is there once it is complete, and the former one until then, whoever dies when', async (t) => {
  const top = await mkdtemp(join(tmpdir(), 'backup-'));
  t.after(() => rm(top, { recursive: true }));
  const dir = join(top, 'export');
  const driver = createExportDriver(dir);
  assert.deepEqual([await driver.list(), await driver.describe('web1')], [[], null]);

  const write = async (text: string): Promise<void> => {
    await driver.begin('web1');
    const disk: DiskSpec = {
      uuid,
      instance_name: 'web1',
      index: 0,
      size: 1,
      mode: 'rw',
      logical_id: driver.imageOf('web1', uuid, false),
    };
    await driver.images.create(disk);
    await driver.images.write(disk, 0, Buffer.from(text));
  };
  const content = async () => (await readFile(join(dir, 'web1', uuid), 'latin1')).slice(0, 3);
  await write('one');
  assert.deepEqual(await driver.list(), []);
  await driver.complete('web1', '{"n":1}');
  assert.deepEqual(
    [await driver.list(), await driver.describe('web1'), await content()],
    [['web1'], '{"n":1}', 'one'],
  );

  await write('two');
  assert.equal(await content(), 'one');
  await driver.giveUp('web1');
  assert.deepEqual(await readdir(dir), ['web1']);

  // Simulate a crash after the previous export was moved aside.
  await rename(join(dir, 'web1'), join(dir, '.web1.old'));
  assert.deepEqual(await driver.list(), ['web1']);
  await write('two');
  await driver.complete('web1', '{"n":2}');
  assert.deepEqual(
    [await driver.describe('web1'), await content(), await readdir(dir)],
    ['{"n":2}', 'two', ['web1']],
  );

  // With an old modification time, the directory's listing is cached until an export is added or removed.
  await utimes(dir, 1, 1);
  assert.deepEqual(await driver.list(), ['web1']);
  await rm(join(dir, 'web1', 'instance.json'));
  assert.deepEqual(await driver.list(), ['web1']);
  await driver.begin('web2');
  assert.deepEqual(await driver.list(), []);
  await driver.complete('web2', '{}');
  assert.deepEqual(await driver.list(), ['web2']);

  assert.deepEqual([await driver.remove('web2'), await driver.remove('web2')], [true, false]);
  await driver.remove('web1');
  assert.deepEqual(await readdir(dir), []);
  assert.throws(() => driver.imageOf('../etc', uuid, true), /expected an instance name/);
});

test('an instance with the longest permitted name is exported, and survives a crash during its replacement', async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'backup-'));
  t.after(() => rm(dir, { recursive: true }));
  const [driver, name] = [createExportDriver(dir), 'a'.repeat(253)];
  for (const description of ['{"n":1}', '{"n":2}']) {
    await driver.begin(name);
    await driver.complete(name, description);
  }
  await rename(join(dir, name), join(dir, `.-${name}`));
  await driver.begin('b'.repeat(253));
  assert.deepEqual([await driver.list(), await driver.describe(name)], [[name], '{"n":2}']);
});
