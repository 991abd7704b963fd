import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Command } from '../../../config/commands.ts';
import { volumeSpec } from '../../../config/disks/volume.ts';
import { nodePools } from '../../../config/storage/node-pools.ts';
import { addWithDisk, poolState } from '../../../config/storage/testing/pool-state.ts';
import { accept, now } from '../../../config/testing/fixtures.ts';
import { storage_probe } from '../../../drivers/health/storage-probe.ts';
import { createStorageDrivers } from '../../../drivers/storage/registry.ts';
import { guardPools, seesVolume } from '../../base/host/pool-guard.ts';
import { storageHost } from '../../base/host/storage-host.ts';
import { markIfSeen, removeUnusedMarkers } from './default-markers.ts';

test('a default directory needs a marker once all its disks were seen, until a downgrade', async (t) => {
  const base = mkdtempSync(join(tmpdir(), 'skein-markers-'));
  t.after(() => rmSync(base, { recursive: true }));
  const [directory, away] = [join(base, 'disks'), join(base, 'away')];
  mkdirSync(directory);
  const adds = ['a', 'b'].map((name) =>
    addWithDisk(name, 'file', ['loop', `${directory}/${name}/disk-${name}`]),
  );
  const state = poolState(
    {
      type: 'cluster-set',
      time: now,
      changes: { file_storage_dir: directory, shared_file_storage_dir: join(base, 'shared') },
    },
    ...adds,
  );
  const member = { state, node_uuid: 'node-1' };
  const storage = guardPools(createStorageDrivers(storageHost(() => member)), () => member);
  const host = {
    ...member,
    env: { wall_s: () => now, after: () => () => undefined, log: () => undefined },
    drivers: { storage },
    measures: { storage: storage_probe },
    propose: async (command: Command) => accept(state, command),
  } as never;
  const [pool] = nodePools(state, 'node-1');
  const driver = storage.get('mirror')!;
  const [first, second] = adds.map(({ disks }) => ({ ...volumeSpec(disks[0]!, '', 0), size: 1 }));

  await driver.create(second!);
  await markIfSeen(host, pool!);
  assert.deepEqual(readdirSync(directory), ['b'], 'this may be a mount point that has received a disk');
  await driver.create(first!);
  await markIfSeen(host, pool!);
  assert.equal((await driver.list()).length, 2);

  renameSync(directory, away);
  mkdirSync(directory);
  assert.equal(await seesVolume(driver, first!), false);
  for (const call of [driver.create, driver.info, driver.remove])
    await assert.rejects(call(first!), /skein storage pool mark default-dir node1/);
  assert.equal(await driver.generations!.read(first!), 'missing', 'a replica there must not stay in sync');
  assert.deepEqual(readdirSync(directory), []);

  renameSync(away, directory);
  await removeUnusedMarkers(host);
  await driver.remove(second!);
  assert.equal((await driver.info(second!)).exists, false);
  accept(state, { type: 'cluster-set', time: now, changes: { feature_level: 5 } });
  await removeUnusedMarkers(host);
  assert.deepEqual(readdirSync(directory), ['a']);
  await driver.create(second!);
});
