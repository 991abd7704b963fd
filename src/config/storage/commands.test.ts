import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands.ts';
import { accept, now, refuses, running, step } from '../testing/fixtures.ts';
import { poolContents } from './pool-contents.ts';
import { addPool, addWithDisk, poolState } from './testing/pool-state.ts';

const time = now;
const fast = addPool('fast', 'dir', '/srv/nvme');
const web = addWithDisk('web', 'file', ['loop', '/srv/nvme/web/a'], { pool: 'fast' });
const remove: Command = { type: 'pool-remove', time, name: 'fast' };
const onNodes = (...nodes: string[]): Command => ({ type: 'pool-set', time, name: 'fast', nodes });
const target = (name: string, location: string): Command => ({
  type: 'backup-target-add',
  time,
  target: { name, kind: 'shared', location, node: null, timeout_s: 60 },
});

test('a pool overlaps nothing, whichever is added first', () => {
  const state = poolState(fast, target('vault', '/mnt/vault'), addPool('bulk', 'vg', 'hdd'));
  for (const command of [
    ...['/srv/nvme', '/srv/nvme/a', '/srv/skein', '/srv/skein/file/ssd', '/mnt'].map((path) =>
      addPool('new', 'shared-dir', path),
    ),
    addPool('new', 'vg', 'hdd'),
    addPool('new', 'vg', 'xenvg'),
    target('new', '/srv/nvme/backups'),
    { type: 'cluster-set', time, changes: { file_storage_dir: '/srv' } } as const,
  ])
    refuses(state, command, 'invalid', /overlaps/);
  refuses(state, addPool('new', 'thin', 'hdd'), 'invalid', /expected VG\/POOL/);
  refuses(state, addPool('new', 'dir', '/a/../srv/nvme'), 'invalid', /not a valid directory/);
  accept(state, addPool('beside', 'dir', '/srv/nvme2'));
  accept(state, addPool('lean', 'thin', 'hdd/thin'));
});

test('no value of the rbd parameter pool has two meanings', () => {
  const state = poolState(addPool('far', 'ceph', 'vms'), addPool('same', 'ceph', 'same'));
  for (const [name, location] of [
    ['rbd', 'a'],
    ['vms', 'a'],
    ['a', 'far'],
  ] as const)
    refuses(state, addPool(name, 'ceph', location), 'exists', /ambiguous/);
});

test('an implied pool can be named, if it keeps the nodes of its disks', () => {
  const state = poolState(addWithDisk('web', 'plain', ['hdd', 'a.disk0']));
  refuses(state, addPool('bulk', 'vg', 'hdd', ['node-2']), 'in-use', /must include node node1/);
  accept(state, addPool('bulk', 'vg', 'hdd', ['node-1']));
});

test('a pool keeps its disks and the volumes of running jobs', () => {
  const args = { disk: { template: 'file', spec: { logical_id: ['loop', '/srv/nvme/web/a'] } } };
  const making: Command = {
    type: 'step-begin',
    time,
    step: step(1, 0, { node: 'node-1', verb: 'disk.make', args }),
  };
  for (const [state, what] of [
    [poolState(fast, web), /disk\/0 of web/],
    [poolState(fast, ...running, making), /running job 1/],
  ] as const) {
    refuses(state, remove, 'in-use', what);
    refuses(state, onNodes('node-2'), 'in-use', what);
    accept(state, onNodes('node-1'));
  }
});

test('detached disks, former replicas and disks, snapshots and pending removals are contents of a pool', () => {
  const state = poolState(fast);
  const [disk] = web.disks;
  const tables: Record<string, readonly object[]> = {
    disks: [
      { ...disk, detached: { node: 'a' } },
      { ...disk, mirror: { nodes: ['b'], stale: ['c'] } },
    ],
    snapshots: [{ instance: '', volumes: [disk], copies: { d: 'stale' } }],
    former_disks: [{ instance: '', disks: [disk], volumes: [{ disk: disk!.uuid, node: 'e' }] }],
    pending_removals: [{ node: 'f', disks: [{ template: 'file', spec: { logical_id: disk!.logical_id } }] }],
  };
  const reader = { get: state.get.bind(state), list: (name: string) => (tables[name] ?? []) as never };
  assert.deepEqual(
    [...poolContents(reader, { kind: 'dir', location: '/srv/nvme' })].flatMap(({ nodes }) => nodes),
    [...'abcdef'],
  );
});

test('a planned disk is refused once its pool is removed or has lost the node', () => {
  refuses(poolState(fast, remove), web, 'stale', /may have been removed/);
  refuses(
    poolState(fast, remove, addPool('fast', 'dir', '/srv/other')),
    web,
    'stale',
    /may have been removed/,
  );
  refuses(poolState(fast, onNodes('node-2')), web, 'invalid', /node1 does not have storage pool fast/);
});

test('a removed node leaves its pools, and only named pools block a downgrade', () => {
  const marked = (node: string): Command => ({
    type: 'pool-marked',
    time,
    node,
    name: 'default-dir',
    location: '/a',
  });
  const state = poolState(fast, onNodes('node-2', 'node-3'), marked('node-2'), marked('node-3'), {
    type: 'node-remove',
    time,
    uuid: 'node-3',
  });
  assert.deepEqual(state.get('cluster', 'cluster')?.storage_pools?.[0]?.nodes, ['node-2']);
  assert.equal(state.count('pool_markers'), 1);
  const downgrade: Command = { type: 'cluster-set', time, changes: { feature_level: 5 } };
  refuses(state, downgrade, 'in-use', /named storage pools/);
  accept(state, remove);
  accept(state, downgrade);
  assert.equal('storage_pools' in state.get('cluster', 'cluster')!, false);
  assert.equal(state.count('pool_markers'), 0);
});
