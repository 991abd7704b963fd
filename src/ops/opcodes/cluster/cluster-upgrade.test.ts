import assert from 'node:assert/strict';
import { test } from 'node:test';
import { known_levels } from '../../../config/levels.ts';
import { createReports, nodeOf } from '../../testing/fake-node.ts';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

test('lowering the level below 5 names the guests that forward flushes, for as long as they do', async () => {
  const world = createFakeWorld();
  lead(world, 1, { live: (uuid) => ({ ...createReports(world)(uuid), levels: known_levels }) });
  const goTo = async (level) => {
    await runOp(world, { OP_ID: 'OP_CLUSTER_UPGRADE', level });
    return JSON.stringify(world.state.list('jobs').at(-1).ops[0]);
  };
  await goTo(5);
  const node = nodeOf(world.nodes, world.state.list('nodes')[0].uuid);
  node.forwarding = ['web'];
  for (const log of [await goTo(4), await goTo(4)]) {
    assert.match(log, /could hang otherwise: web"/);
    assert.doesNotMatch(log, /you can now install/);
  }
  node.forwarding = [];
  assert.match(await goTo(4), /you can now install/);
});
