import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

test('recreate-disks is refused while the instance still has former disks', async () => {
  const world = createFakeWorld(3);
  world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 7 } });
  lead(world, 1);
  world.addInstance('web', { template: 'file' });
  const run = async (op: string, more = {}) =>
    String(await runOp(world, { OP_ID: `OP_INSTANCE_${op}`, instance_name: 'web', ...more }));
  await run('SHUTDOWN');
  await run('MOVE', { target_node: 'n3' });
  assert.match(await run('RECREATE_DISKS'), /still has former disks.*--from-kept-replica -n n\d web/);
  world.apply({ type: 'former-volume-gone', time: 1, ...world.state.list('former_disks')[0].volumes[0] });
  assert.match(await run('RECREATE_DISKS'), /has no missing disks/);
});
