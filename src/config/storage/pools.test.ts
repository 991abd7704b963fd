import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accept } from '../testing/fixtures.ts';
import { nodePools } from './node-pools.ts';
import { allPools, type PooledDisk, paramsInPool, poolOnNode } from './pools.ts';
import { addPool, addWithDisk, poolState } from './testing/pool-state.ts';

const pools = [
  addPool('fast', 'dir', '/srv/nvme'),
  addPool('bulk', 'vg', 'hdd', ['node-1']),
  addPool('lean', 'thin', 'hdd/thin'),
  addPool('far', 'ceph', 'vms'),
];

test('the pool of a disk follows from its place, and that of a request from its parameters', () => {
  const state = poolState(...pools);
  const cases: readonly [string | undefined, PooledDisk][] = [
    ['fast', { dev_type: 'mirror', logical_id: ['loop', '/srv/nvme/ssd/web/a'] }],
    ['default-dir', { dev_type: 'file', logical_id: ['loop', '/srv/nvme2/web/a'] }],
    ['bulk', { dev_type: 'mirror', logical_id: ['hdd', 'a.disk0'] }],
    ['bulk', { dev_type: 'drbd', logical_id: ['node-1', 'node-2'], params: { vg: 'hdd' } }],
    ['lean', { dev_type: 'plain', logical_id: ['hdd', 'a.disk0'], params: { 'thin-pool': 'thin' } }],
    ['vg.old', { dev_type: 'plain', logical_id: ['old', 'a.disk0'] }],
    ['default-vg', { dev_type: 'mirror', params: { storage: 'lvm' } }],
    ['fast', { dev_type: 'file', params: { pool: 'fast' } }],
    ['far', { dev_type: 'rbd', params: { pool: 'far' } }],
    ['far', { dev_type: 'rbd', logical_id: ['rbd', 'a'], params: { pool: 'vms' } }],
    ['ceph.fast', { dev_type: 'rbd', params: { pool: 'fast' } }],
    [undefined, { dev_type: 'ext' }],
  ];
  for (const [name, disk] of cases)
    assert.equal(poolOnNode(state, disk, 'node-1')?.name, name, JSON.stringify(disk));
});

test('a node has its named pools and the pools that its own disks imply', () => {
  const state = poolState(...pools);
  const others = (node: string) =>
    nodePools(state, node).flatMap(({ name, origin }) => (origin === 'default' ? [] : name));
  assert.equal(nodePools(state, 'node-1'), nodePools(state, 'node-1'));
  accept(state, addWithDisk('web', 'plain', ['old', 'a.disk0']));
  assert.deepEqual(others('node-1'), ['fast', 'bulk', 'lean', 'far', 'vg.old']);
  assert.deepEqual(others('node-2'), ['fast', 'lean', 'far']);
  assert.partialDeepStrictEqual(allPools(state).at(-1), { name: 'vg.old', nodes: ['node-1'] });
});

test('the parameters of a pool replace those of the former pool', () => {
  const all = allPools(poolState(...pools));
  const into = (name: string, template: string) =>
    paramsInPool(all.find((pool) => pool.name === name)!, template, { pool: 'lean', 'thin-pool': 'thin' });
  assert.deepEqual(into('bulk', 'plain'), { pool: 'bulk', vg: 'hdd', 'thin-pool': '' });
  assert.deepEqual(into('bulk', 'mirror'), { pool: 'bulk', storage: 'lvm' });
  assert.deepEqual(into('far', 'rbd'), { pool: 'vms' });
  assert.deepEqual(into('default-dir', 'file'), {});
});
