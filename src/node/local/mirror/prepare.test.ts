/**
 * Tests when a guest may start its mirror without copying any data. That is allowed only once, and never
 * after a cluster recovery.
 */
import assert from 'node:assert/strict';
import test from 'node:test';
import type { Command } from '../../../config/commands.ts';
import { accept, instanceAdd, now, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import type { ActionWorld } from '../../base/steps/types.ts';
import { prepareMirrors } from './prepare.ts';

const disk = 'disk-web1';
const of_disk = { time: now, uuid: 'instance-web1', if_epoch: 1 };
const in_sync: Command = { ...of_disk, type: 'mirror-in-sync', disk, if_disk_epoch: 1 };

function hostWith(...more: readonly Command[]): ActionWorld {
  const command = instanceAdd('web1', 'mirror');
  const mirror = { nodes: ['node-1', 'node-2'], epoch: 1, in_sync: ['node-1'], since: 1 };
  const disks = command.disks.map((each) => ({ ...each, mirror }));
  const changes = { enabled_disk_templates: ['mirror'] };
  const enable: Command = { type: 'cluster-set', time: now, changes };
  const state = stateWith(...three_nodes, enable, { ...command, disks }, ...more);
  const done = async (): Promise<void> => undefined;
  return {
    state,
    node_uuid: 'node-1',
    env: { wall_s: () => now, after: later, log: () => undefined },
    propose: async (proposed: Command) => void accept(state, proposed),
    measures: {},
    drivers: {
      mirror: { withdrawn: async () => 0, close: done, lead: done, release: done, socketOf: () => '/gate' },
      storage: new Map([['mirror', { info: async () => ({ exists: true, size: 1, path: '/disk' }) }]]),
    },
  } as unknown as ActionWorld;
}

const later = (delay_ms: number, fn: () => void): (() => void) => {
  const timer = setTimeout(fn, delay_ms);
  return () => clearTimeout(timer);
};

const isEven = async (world: ActionWorld, arrives: boolean): Promise<boolean | undefined> =>
  (await prepareMirrors(world, 'instance-web1', () => undefined, arrives)).get(disk)?.even;

test('the replicas of a migrated guest count as identical, but only on the first call', async () => {
  const world = hostWith(in_sync);
  assert.equal(await isEven(world, true), true);
  // On a repeated call, it is unknown whether the guest has already run and written.
  assert.equal(await isEven(world, true), false);
});

test('the replicas of a guest that is started do not count as identical, even if in sync', async () => {
  assert.equal(await isEven(hostWith(in_sync), false), false);
});

test('the replicas of a guest migrated before a cluster recovery do not count as identical', async () => {
  const recover: Command = { type: 'cluster-recover', time: now, generation: 1, node: 'node-1', words: [] };
  assert.equal(await isEven(hostWith(in_sync, recover), true), false);
});

test('after a clean stop, the replicas count as identical, but only on the first call', async () => {
  const even: Command = { ...of_disk, type: 'mirror-even', disks: [{ uuid: disk, if_epoch: 1 }] };
  const world = hostWith(in_sync, even);
  assert.equal(await isEven(world, false), true);
  assert.equal(await isEven(world, false), false);
});

test('a primary replica whose storage hangs does not cost the secondary its place', async () => {
  const storage = { problemOf: async () => ({ kind: 'hangs', text: 'does not answer' }) };
  const world = { ...hostWith(in_sync), measures: { storage } } as unknown as ActionWorld;
  await assert.rejects(isEven(world, false), /does not answer.*skein instance failover web1/);
  assert.deepEqual(world.state.get('disks', disk)?.mirror?.in_sync, ['node-1', 'node-2']);
  // Without a complete secondary there is nothing to protect, so the start is not delayed.
  assert.equal(await isEven({ ...hostWith(), measures: world.measures }, false), false);
});
