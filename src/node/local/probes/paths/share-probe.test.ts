import assert from 'node:assert/strict';
import { test } from 'node:test';
import { aCluster, aDisk, aNode, anInstance, sceneState } from '../../../../ops/testing/placement-state.ts';
import { createTestEnv } from '../../../../runtime/testing/env.ts';
import { createShareProbe } from './share-probe.ts';

const stateWith = (health) =>
  sceneState({
    cluster: aCluster({ shared_file_storage_dir: '/srv/shared' }),
    nodes: [aNode('n1', { member: 1, health }), aNode('n2', { member: 2 }), aNode('n3', { member: 3 })],
    instances: [anInstance('vm', 'n1', { disk_template: 'sharedfile', disks: ['d-vm'] })],
    disks: [{ ...aDisk('vm', 'vm', 1), dev_type: 'sharedfile' }],
  });

test('a node with a copy of the share is still avoided when the host of the guests has failed', async () => {
  const world = {
    env: createTestEnv(),
    state: stateWith('member'),
    node_uuid: 'u-n2',
    ask: async () => false,
    measures: { storage: { withMarker: (_directory, use) => use('marker') } },
    drivers: { storage: new Map([['sharedfile', { info: async () => ({ exists: true }) }]]) },
  };
  const probe = createShareProbe(world);
  const avoided = async () => (await probe.run(false)).map(({ avoid }) => avoid);
  assert.deepEqual(await avoided(), [true]);
  world.state = stateWith('lost');
  assert.deepEqual(await avoided(), [true], 'after the failure');
  world.ask = async () => true;
  assert.deepEqual(await avoided(), []);
});
