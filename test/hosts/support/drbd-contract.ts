/**
 * The storage contract on real DRBD. drbd-driver.test.ts runs it in a host that has the empty volume groups
 * `near` and `far`. The contract knows one node, so this file acts as the agent and as the peer, which is
 * another minor in the same kernel.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cluster } from '../../../src/config/model.ts';
import { createDrbdDriver } from '../../../src/drivers/storage/drbd/drbd.ts';
import { storageContract } from '../../../src/drivers/storage/testing/contract.ts';
import type { DiskSpec, StorageDriver } from '../../../src/drivers/storage/types.ts';
import { waitUntil } from '../../cluster/support.ts';

const cluster = { volume_group_name: 'near' } as Cluster;
const ports = new Map<string, number>();

function nodeOf(name: string, local_ip: string, peer_ip: string) {
  const host = { cluster: () => cluster, nodeUuid: () => name, diskParams: () => ({}) };
  const driver = createDrbdDriver(host, `/run/${name}`);
  function spec(disk: DiskSpec): DiskSpec {
    const port = ports.get(disk.uuid) ?? 11_000 + ports.size;
    ports.set(disk.uuid, port);
    const logical_id = ['near', 'far', port, port, port + 1_000, 'secret'];
    return { ...disk, logical_id, params: { vg: name, volume: `${disk.uuid}.disk${disk.index}` } };
  }
  async function connect(disk: DiskSpec): Promise<void> {
    await driver.replication!.up(spec(disk));
    await driver.replication!.connect(spec(disk), {
      local_ip,
      peer_ip,
      two_primaries: false,
      discard_local: false,
    });
  }
  return { driver, spec, connect };
}

const near = nodeOf('near', '127.0.0.1', '127.0.0.2');
const far = nodeOf('far', '127.0.0.2', '127.0.0.1');
const created = new Map<string, DiskSpec>();

async function pair(disk: DiskSpec): Promise<void> {
  created.set(disk.uuid, disk);
  await far.driver.create(far.spec(disk));
  for (const node of [near, far]) await node.connect(disk);
  const { status, initialize } = near.driver.replication!;
  await waitUntil(async () => (await status(near.spec(disk)))?.peer_data, 'the connection');
  await initialize(near.spec(disk));
  await waitUntil(async () => (await status(near.spec(disk)))?.peer_data === 'up-to-date', 'the first sync');
}

const { driver: real, spec } = near;
const driver: StorageDriver = {
  ...real,
  list: async () => (await real.list()).filter((path) => !path.endsWith('_meta')),
  info: (disk) => real.info(spec(disk)),
  create: (disk) => real.create(spec(disk)).then(() => pair(disk)),
  copy: (disk, ...rest) => real.copy(spec(disk), ...rest).then(() => pair(disk)),
  grow: (disk) => real.grow(spec(disk)),
  remove: (disk) => real.remove(spec(disk)).then(() => far.driver.remove(far.spec(disk))),
  activate: (disk, use) => real.activate(spec(disk), use),
  deactivate: (disk) => real.deactivate(spec(disk)),
  read: (disk, ...rest) => real.read(spec(disk), ...rest),
  hash: (disk, ...rest) => real.hash(spec(disk), ...rest),
  write: (disk, ...rest) => real.write(spec(disk), ...rest),
  sync: (disk) => real.sync(spec(disk)),
};

storageContract('drbd', async (t) => {
  t.after(async () => {
    for (const disk of created.values()) await driver.remove(disk);
    created.clear();
  });
  return { cluster, driver };
});

test('a disk from Ganeti may end within an extent, and its replaced replica is removed', async () => {
  const disk = spec({ uuid: 'theirs', instance_name: 'web', index: 0, size: 6, mode: 'rw', logical_id: [] });
  const imported = { ...disk, logical_id: disk.logical_id.with(3, 0) };
  assert.deepEqual(await real.fit!([imported], false), [6]);
  await real.create(imported);
  await real.replication!.up(imported);
  assert.equal((await real.info(imported)).size, 6);
  await real.remove(disk);
  assert.equal((await real.info(disk)).exists, false);
});
