import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accept, instanceAdd, now, stateWith, three_nodes } from '../../../../config/testing/fixtures.ts';
import { mirroredDisks } from '../disks.ts';
import { checkReplica } from './check.ts';

const generation = { id: 'disk-web1.node-1', number: 5 };

/** Returns a function that checks the replica of a running guest, whose storage shows what the test says. */
function runningGuest() {
  const add = instanceAdd('web1', 'mirror');
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const replicas = [{ disk: 'disk-web1', since: 1, ...generation }];
  const state = stateWith(
    ...three_nodes,
    { type: 'cluster-set', time: now, changes: { enabled_disk_templates: ['mirror'], feature_level: 6 } },
    { ...add, disks: add.disks.map((each) => ({ ...each, mirror })) },
    { type: 'mirror-generations', time: now, node: 'node-1', replicas },
  );
  return (found, fate) => {
    const generations = { read: async () => found, fateOf: async () => fate };
    const drivers = {
      hypervisors: new Map([['any', { list: async () => [{ uuid: 'instance-web1', epoch: 1, pid: 7 }] }]]),
      storage: new Map([['mirror', { generations }]]),
    };
    const env = { wall_s: () => now, log: () => undefined };
    const propose = async (command) => void accept(state, command);
    const [one] = mirroredDisks(state, state.get('instances', 'instance-web1'));
    return checkReplica({ env, state, drivers, node_uuid: 'node-1', propose }, one);
  };
}

for (const [what, when_gone, when_back, is_used] of [
  ['that was unmounted is used again', 'unmounted', 'in-place', true],
  ['that was mounted again during the check is used again', 'in-place', 'in-place', true],
  ['that was deleted is not used again', 'displaced', 'in-place', false],
  ['is not used if a copy returns in its place', 'unmounted', 'displaced', false],
])
  test(`an open replica ${what}`, async () => {
    const check = runningGuest();
    assert.match(await check('missing', when_gone), /is missing/);
    assert.equal((await check(generation, when_back)) === null, is_used);
    assert.equal((await check(generation, 'in-place')) === null, is_used);
  });
