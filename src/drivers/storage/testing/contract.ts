/**
 * Tests of the guarantees that ../types.ts makes for a storage driver. Every driver runs them, including the
 * simulator's.
 */

import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { describe, type TestContext, test } from 'node:test';
import { isLocal, poolLocation, type TemplateName, templateOf } from '../../../config/disk-templates.ts';
import type { Cluster, Params } from '../../../config/model.ts';
import { withSource } from '../copy/reader.ts';
import { accessPath, type DiskSpec, type StorageDriver } from '../types.ts';

export interface ContractRig {
  readonly driver: StorageDriver;
  /** The configuration that the driver sees, with empty pools. */
  readonly cluster: Cluster;
  /** The parameters of each disk. */
  readonly params?: Params;
}

const mib = 1 << 20;
const copying = { may_share: false, signal: new AbortController().signal, progress: () => undefined };

/**
 * @param has_data False for a driver that stores only sizes and no data, as the simulator's does.
 * @param has_snapshots Whether the storage under test can take its own snapshots.
 * @param volumes The template whose kind of volume the disks use.
 */
export function storageContract(
  template: TemplateName,
  setUp: (t: TestContext) => Promise<ContractRig>,
  {
    has_data = true,
    has_snapshots = false,
    volumes = template,
  }: { readonly has_snapshots?: boolean; readonly has_data?: boolean; readonly volumes?: TemplateName } = {},
): void {
  function promise(
    name: string,
    check: (driver: StorageDriver, disk: DiskSpec, other: DiskSpec, location: string) => Promise<void>,
  ): void {
    test(name, async (t) => {
      const { driver, cluster, params } = await setUp(t);
      const location = poolLocation(cluster, volumes);
      const newDisk = (index: number): DiskSpec => {
        const named = { uuid: randomUUID(), instance_name: 'web1', ...(params && { params }) };
        const logical_id = templateOf(volumes).logicalId({ ...named, location, sub_directory: null });
        return { ...named, index, size: 8, mode: 'rw', logical_id };
      };
      await check(driver, newDisk(0), newDisk(1), location);
    });
  }

  describe(`storage contract: ${template}`, () => {
    promise('it is available and reports its pool', async (driver, _disk, _other, location) => {
      assert.equal((await driver.capabilities()).available, true);
      const { pool } = templateOf(volumes);
      if (pool === null) return;
      const usage = (await driver.pools()).find((each) => each.location === location);
      assert.equal(usage?.pool, pool);
      assert.ok(usage.free_mib > 0 && usage.free_mib <= usage.total_mib);
    });

    promise('create and remove can be repeated, and list follows them', async (driver, disk) => {
      assert.equal((await driver.info(disk)).exists, false);
      await driver.create(disk);
      await driver.create(disk);
      await assert.rejects(driver.create({ ...disk, size: 16 }), { code: 'exists' });
      const { exists, size, path } = await driver.info(disk);
      assert.deepEqual([exists, size, await driver.list()], [true, 8, [path]]);
      await driver.activate(disk, 'exclusive');
      await driver.remove(disk);
      await driver.remove(disk);
      assert.deepEqual([(await driver.info(disk)).exists, await driver.list()], [false, []]);
    });

    promise('activate and deactivate can be repeated, and keep the volume', async (driver, disk, other) => {
      await driver.deactivate(disk);
      for (const each of [disk, other]) await driver.create(each);
      const access = await driver.activate(disk, 'migration');
      assert.deepEqual(await driver.activate(disk, 'exclusive'), access);
      assert.notEqual(accessPath(await driver.activate(other, 'exclusive')), accessPath(access));
      await driver.deactivate(disk);
      await driver.deactivate(disk);
      assert.equal((await driver.info(disk)).exists, true);
    });

    if (templateOf(template).grow)
      promise('grow needs a volume, and never shrinks it', async (driver, disk) => {
        await assert.rejects(driver.grow(disk), { code: 'not-found' });
        await driver.create(disk);
        await driver.grow({ ...disk, size: 16 });
        await driver.grow(disk);
        assert.equal((await driver.info(disk)).size, 16);
      });

    promise(
      'a canceled copy leaves nothing, and a complete one can be repeated',
      async (driver, disk, other) => {
        await driver.create(disk);
        const source = await driver.activate(disk, 'exclusive');
        await assert.rejects(driver.copy(other, source, { ...copying, signal: AbortSignal.abort() }));
        assert.equal((await driver.list()).length, 1);
        await driver.copy(other, source, copying);
        await driver.copy(other, source, copying);
        assert.equal((await driver.info(other)).size, 8);
      },
    );

    if (!has_data) return;

    promise('data survives deactivation and a copy, but not a removal', async (driver, disk, other) => {
      const data = new Uint8Array(randomBytes(mib));
      await driver.create(disk);
      await driver.activate(disk, 'exclusive');
      await driver.write(disk, mib, data);
      await driver.sync(disk);
      await driver.deactivate(disk);
      await driver.copy(other, await driver.activate(disk, 'exclusive'), copying);
      await driver.activate(other, 'exclusive');
      assert.deepEqual(await driver.read(other, mib, mib), data);
      const hashes = await driver.hash(disk, 0, 3 * mib, mib);
      assert.deepEqual([hashes[0] === hashes[1], hashes[0] === hashes[2]], [false, true]);
      await driver.remove(disk);
      await driver.create(disk);
      await driver.activate(disk, 'exclusive');
      assert.ok((await driver.read(disk, mib, mib)).every((byte) => byte === 0));
    });

    if (has_snapshots)
      promise('its own snapshots keep their data while the disk changes', async (driver, disk, snapshot) => {
        const [before, after] = [randomBytes(mib), randomBytes(mib)];
        const { snapshots } = driver;
        const pair = { disk, snapshot };
        await driver.create(disk);
        await driver.activate(disk, 'exclusive');
        assert.ok(snapshots !== undefined && (await snapshots.isPossible(pair)));
        await driver.write(disk, mib, before);
        await driver.sync(disk);
        await snapshots.create(pair);
        await driver.write(disk, mib, after);
        await driver.sync(disk);
        await snapshots.finish?.(pair);
        const { in_disk } = snapshots;
        const exists = async () => (await (in_disk?.info(pair) ?? driver.info(snapshot))).exists;
        assert.equal(await exists(), true);
        const source = in_disk?.access(pair) ?? (await driver.activate(snapshot, 'exclusive'));
        assert.ok(before.equals(await withSource(source, copying.signal, (from) => from.read(mib, mib))));
        for (const _attempt of [1, 2]) await (in_disk?.remove(pair) ?? driver.remove(snapshot));
        assert.equal(await exists(), false);
        assert.ok(after.equals(await driver.read(disk, mib, mib)));
        await driver.remove(disk);
      });

    promise('its writers can be fenced if another host can take the disk over', async (driver) => {
      assert.equal(driver.fenced !== undefined, !isLocal(template));
    });
  });
}
