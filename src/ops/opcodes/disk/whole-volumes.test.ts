import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

test('new, added and grown logical volumes are recorded with whole extents', async () => {
  const world = createFakeWorld();
  const changes = { enabled_disk_templates: ['plain'], volume_group_name: 'xenvg' };
  world.apply({ type: 'cluster-set', time: 1, changes });
  lead(world, 1);
  const run = (OP_ID: string, more: object) =>
    runOp(world, { OP_ID, instance_name: 'web', ignore_ipolicy: true, ...more });
  const recorded = () =>
    world.state
      .list('disks')
      .map(({ logical_id, size }) => `${logical_id[0]} ${size}`)
      .sort();
  await run('OP_INSTANCE_CREATE', {
    mode: 'create',
    os_type: 'noop',
    nics: [],
    disks: [{ size: 10 }],
    start: false,
  });
  await run('OP_INSTANCE_SET_PARAMS', { disks: [['add', -1, { size: 5, vg: 'ssd' }]] });
  assert.deepEqual(recorded(), ['ssd 8', 'xenvg 12']);
  await run('OP_INSTANCE_GROW_DISK', { disk: 0, amount: 1 });
  assert.deepEqual(recorded(), ['ssd 8', 'xenvg 16']);
});
