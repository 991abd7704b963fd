import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { NodeCallError } from '../../types.ts';

/** Rebuilds the secondary of an instance whose primary replica has an unreadable block. */
async function rebuild(feature_level, params = {}) {
  const world = createFakeWorld();
  world.state.apply(world.state.index + 1, { type: 'cluster-set', time: 1, changes: { feature_level } });
  world.addInstance('web', { template: 'mirror', up: true });
  function call({ verb }) {
    if (verb === 'disk.compare') throw new NodeCallError('failed', 'Input/output error');
  }
  lead(world, 1, { call });
  const op = { OP_ID: 'OP_INSTANCE_REPLACE_DISKS', instance_name: 'web', mode: 'replace_on_secondary' };
  const result = String(await runOp(world, { ...op, ...params }));
  const [disk] = world.state.get('instances', 'inst-web').disks;
  const { in_sync } = world.state.get('disks', disk).mirror;
  return { result, in_sync: in_sync.length, aside: world.state.get('aside_replicas', disk)?.status };
}

test('a secondary that cannot be set aside stays if the primary is unreadable', async () => {
  const { result, in_sync } = await rebuild(6);
  assert.match(result, /could not be read completely.*--early-release/);
  assert.equal(in_sync, 2);
});

test('the primary is not read first if the old secondary replica can be kept', async () => {
  const { in_sync, aside } = await rebuild(7);
  assert.deepEqual([in_sync, aside], [1, 'kept']);
});

test('an early release neither reads the primary nor keeps the secondary', async () => {
  const { in_sync, aside } = await rebuild(7, { early_release: true });
  assert.deepEqual([in_sync, aside], [1, undefined]);
});
