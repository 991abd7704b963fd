import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { addPrimaries } from '../../testing/role-scenarios.ts';

test('the replication of a disk that is too large for a recovery point fails before it copies data', async (t) => {
  const world = createFakeWorld();
  addPrimaries(world);
  const size = (64 << 20) + 1;
  world.apply({ type: 'disk-grow', time: 1, uuid: 'inst-web', if_epoch: 1, disk: 'disk-web', size });
  const engine = lead(world, 1);
  t.after(() => engine.stop());
  const error = await runOp(world, { OP_ID: 'OP_REPLICA_SEND', instance_name: 'web' });
  assert.match(String(error), /disk 0 .* at most 64 TiB/);
});
