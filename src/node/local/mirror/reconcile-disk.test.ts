import assert from 'node:assert/strict';
import test from 'node:test';
import { instanceAdd, now, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import { createRealEnv } from '../../../runtime/real-env.ts';
import { newDiskMemory } from './disk-memory.ts';
import { mirroredDisks } from './disks.ts';
import { reconcileDisk } from './reconcile-disk.ts';

test('a stall that the primary replica has caused is not blamed on the secondary', async () => {
  const add = instanceAdd('web', 'mirror');
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const state = stateWith(
    ...three_nodes,
    { type: 'cluster-set', time: now, changes: { enabled_disk_templates: ['mirror'] } },
    { ...add, disks: add.disks.map((disk) => ({ ...disk, mirror })) },
    {
      type: 'mirror-in-sync',
      time: now,
      uuid: 'instance-web',
      if_epoch: 1,
      disk: 'disk-web',
      if_disk_epoch: 1,
    },
  );
  const [mirrored] = mirroredDisks(state, state.get('instances', 'instance-web'));
  const drivers = { mirror: { withdrawn: async () => 1 } };
  const deps = { env: createRealEnv('test', 'error'), state, node_uuid: 'node-1', drivers };
  const loop = { mayResync: () => true, isStopped: () => false, wake: () => undefined };
  const proposal = (read_failed) =>
    new Promise((resolve) => {
      const gate = { epoch: 1, mode: 'relay', waiting_ms: 3_000, reason: '', read_failed };
      const propose = async ({ type }) => resolve(type);
      reconcileDisk({ ...deps, propose }, loop, { mirrored, memory: newDiskMemory() }, { gate, jobs: null });
    });
  assert.equal(await proposal(false), 'mirror-alone');
  assert.equal(await proposal(true), 'mirror-failed');
});
