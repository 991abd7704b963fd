import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';

test('a start on a lost node is refused at once, with what is known of the node, and changes nothing', async () => {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'file', up: false });
  const uuid = node_uuid(1);
  world.apply({ type: 'node-health', time: 1, uuid, health: 'lost', reason: 'silent', if_boot: 1 });
  const engine = lead(world, 1);
  const [job] = world.submit([{ OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web' }]);
  await settle(world, () => ended(world, job!));
  engine.stop();
  const { status, ops } = world.job(job!);
  assert.equal(status, 'error');
  assert.deepEqual(ops[0]!.result, [
    'OpPrereqError',
    ['node n1 of instance web is lost: silent', 'wrong_state'],
  ]);
  assert.deepEqual(world.calls, []);
});
