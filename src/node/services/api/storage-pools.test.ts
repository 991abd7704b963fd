import assert from 'node:assert/strict';
import { test } from 'node:test';
import { instanceAdd, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import type { LiveNode } from '../../../ops/types.ts';
import { storagePools } from './storage-pools.ts';

test('a shared pool is listed once, and a lost node has no sizes', () => {
  const changes = {
    feature_level: 5,
    enabled_disk_templates: ['file', 'rbd'],
    diskparams: { rbd: { pool: 'vms' } },
  };
  const state = stateWith(
    ...three_nodes,
    { type: 'cluster-set', time: 1, changes },
    { type: 'node-health', time: 1, uuid: 'node-3', health: 'lost', reason: 'silent', if_boot: 1 },
  );
  const report = (problem?: string) => {
    const rbd = { location: 'vms', total_mib: problem ? 0 : 90, free_mib: problem ? 0 : 40, problem };
    return { total_disk_mib: 10, free_disk_mib: 4, shared_pools: { rbd } } as unknown as LiveNode;
  };
  const live = new Map([report('timed out'), report(), report()].map((one, at) => [`node-${at + 1}`, one]));
  const pools = storagePools(state, live);
  assert.deepEqual(
    pools.map(({ type, node, free_mib, problem }) => `${type} ${node} ${free_mib} ${problem}`),
    ['rados null 40 timed out', 'file node1 4 null', 'file node2 4 null', 'file node3 null null'],
  );
});

test('a second volume group with disks is listed before feature level 6', () => {
  const changes = { feature_level: 5, enabled_disk_templates: ['plain'], volume_group_name: 'ssd' };
  const add = instanceAdd('web', 'plain');
  const disks = add.disks.map((disk) => ({ ...disk, logical_id: ['hdd', 'a.disk0'], params: { vg: 'hdd' } }));
  const state = stateWith(three_nodes[0]!, { type: 'cluster-set', time: 1, changes }, { ...add, disks });
  assert.deepEqual(
    storagePools(state, new Map()).map(({ name, origin, location }) => `${name} ${origin} ${location}`),
    ['default-vg default ssd', 'vg.hdd implied hdd'],
  );
});
