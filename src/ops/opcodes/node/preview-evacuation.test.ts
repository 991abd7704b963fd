import assert from 'node:assert/strict';
import { test } from 'node:test';
import { planEvacuation } from '../../planning/evacuation.ts';
import { fakePreview } from '../../testing/fake-preview.ts';
import { createFakeWorld, type FakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { checkEvacuation } from './preview-evacuation.ts';

async function checkedPlan(world: FakeWorld) {
  const ask = { node: 'n1', to: null, mode: 'primary-only' } as const;
  const plan = await planEvacuation(world.state, world.ports().placement.report, ask);
  const wishes = { to: null, allow_restart: false, early_release: false, drain: true };
  return (await checkEvacuation(fakePreview(world), plan, wishes)).plan;
}

test('the plan of a drain has only targets that can start the guest', async () => {
  for (const lacking of [[2], [3], [2, 3]]) {
    const world = createFakeWorld();
    world.addInstance('web');
    for (const node of lacking) world.nodes.get(node_uuid(node))!.problems = ['no bridge'];
    const { moves, stuck } = await checkedPlan(world);
    const able = [2, 3].filter((node) => !lacking.includes(node)).map(node_uuid);
    assert.deepEqual(
      moves.map(({ to }) => to.uuid),
      able,
    );
    if (able.length === 0) assert.match(stuck[0]!.reason, /cannot take instance web: no bridge/);
  }
});

test('a guest whose replicas differ is stuck in the plan of a drain', async () => {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'mirror' });
  const if_epoch = world.state.get('disks', 'disk-web')!.mirror!.epoch;
  world.apply({ type: 'mirror-compared', time: 1, disk: 'disk-web', if_epoch, outcome: { differs_at: 0 } });
  const { moves, stuck } = await checkedPlan(world);
  assert.deepEqual(moves, []);
  assert.match(stuck[0]!.reason, /cannot be migrated: .*differ/);
});
