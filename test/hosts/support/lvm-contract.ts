/**
 * The storage contract on real LVM, for each kind of volume. test/hosts/lvm.test.ts runs it inside a host
 * that has the empty volume group `contract` on two physical volumes.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { after, before, describe, test } from 'node:test';
import type { Cluster, Params } from '../../../src/config/model.ts';
import { createStorageDrivers } from '../../../src/drivers/storage/registry.ts';
import { storageContract } from '../../../src/drivers/storage/testing/contract.ts';
import type { DiskSpec, StorageDriver } from '../../../src/drivers/storage/types.ts';

const cluster = { volume_group_name: 'contract' } as Cluster;
const sh = (script: string): string =>
  execFileSync('sh', ['-ec', script], { timeout: 60_000, encoding: 'utf8' }).trim();
const removeDisks = () => sh('lvremove --yes --select "lv_name=~disk" contract');

function driverWith(params: Params, exclusive_storage = false): StorageDriver {
  return createStorageDrivers({
    cluster: () => cluster,
    nodeUuid: () => 'n1',
    diskParams: () => params,
    nodeParams: () => ({ exclusive_storage }),
  }).get('plain')!;
}

const disk = (name: string, size: number): DiskSpec => {
  return {
    uuid: name,
    instance_name: 'web1',
    index: 0,
    size,
    mode: 'rw',
    logical_id: ['contract', `${name}.disk0`],
  };
};

/** @param layout what `lvs` shows of a new volume: its type and its number of stripes */
function holdsFor(params: Params, layout: string): void {
  storageContract(
    'plain',
    async (t) => {
      t.after(removeDisks);
      return { cluster, driver: driverWith(params) };
    },
    { has_snapshots: true },
  );

  test(`a volume is ${layout}, and shows no earlier data after it has grown`, async (t) => {
    t.after(removeDisks);
    const driver = driverWith(params);
    await driver.create(disk('old', 16));
    sh('yes | head -c 16M | dd of=/dev/contract/old.disk0 bs=1M conv=fsync status=none');
    await driver.remove(disk('old', 16));
    await driver.create(disk('new', 8));
    await driver.grow(disk('new', 16));
    // A thin volume gets a block of the pool when a part of it is written.
    sh('dd if=/dev/zero of=/dev/contract/new.disk0 bs=4k seek=2500 count=1 oflag=direct status=none');
    assert.equal(sh("tr -d '\\0' </dev/contract/new.disk0 | wc -c"), '0');
    assert.equal(sh('lvs --noheadings --separator / -o segtype,stripes contract/new.disk0 | uniq'), layout);
  });
}

describe('thick volumes', () => holdsFor({}, 'linear/1'));
describe('striped volumes', () => holdsFor({ stripes: 2 }, 'striped/2'));
describe('thin volumes', () => {
  before(() =>
    sh('lvcreate -qq --type thin-pool -L 32m -n pool contract; lvchange --errorwhenfull y contract/pool'),
  );
  after(() => sh('lvremove --yes contract/pool'));
  holdsFor({ 'thin-pool': 'pool' }, 'thin/0');
});

test('a striped volume grows to exactly the size that it is given', async (t) => {
  t.after(removeDisks);
  const driver = driverWith({ stripes: 2 });
  await driver.create(disk('a', 8));
  for (const size of [12, 20]) await driver.grow(disk('a', size));
  assert.equal((await driver.info(disk('a', 20))).size, 20);
  assert.match(sh('lvs --noheadings -o stripes contract/a.disk0'), /^2\s+1\s+2$/);
});

test('exclusive volumes that are created together get different physical volumes', async (t) => {
  t.after(removeDisks);
  const driver = driverWith({ spindles: 1 }, true);
  const results = await Promise.allSettled(['a', 'b', 'c'].map((name) => driver.create(disk(name, 8))));
  assert.deepEqual(results.map(({ status }) => status).sort(), ['fulfilled', 'fulfilled', 'rejected']);
  assert.match(sh('pvs --noheadings --units m -o pv_used --select vg_name=contract'), /^8.00m\s+8.00m$/);
});
