import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

test('a guest that shut itself down and was started since is left alone, though no report has it yet', async () => {
  const world = createFakeWorld();
  const report = world.ports({}).live(node_uuid(1));
  world.addInstance('web');
  const engine = lead(world, 1, { live: () => report });
  const stateAfter = async () => {
    await runOp(world, { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web', skein_if_ended: true });
    return world.state.list('instances')[0]?.admin_state;
  };
  assert.equal(await stateAfter(), 'up');
  world.nodes.get(node_uuid(1))?.guests.clear();
  assert.equal(await stateAfter(), 'down');
  engine.stop();
});
