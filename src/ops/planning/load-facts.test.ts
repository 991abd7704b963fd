/** Tests the setting of balancing by load, and which guests it lets rest. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { changedBalancing } from '../opcodes/cluster/balancing-change.ts';
import { createFakeWorld, type Hooks } from '../testing/fake-world.ts';
import { ended, lead, settle } from '../testing/harness.ts';
import { NodeCallError } from '../types.ts';
import { restingInstances } from './load-facts.ts';

for (const status of ['success', 'error'])
  test(`a guest rests for an hour after a migration that ended with ${status}, also without its job`, async () => {
    const world = createFakeWorld(3);
    world.addInstance('web');
    const hooks: Hooks = {
      call: ({ verb }) => {
        if (verb === 'instance.send' && status === 'error') throw new NodeCallError('failed', 'it stays');
      },
    };
    const engine = lead(world, 1, hooks);
    const resting = (later_s: number): number =>
      restingInstances(world.state, world.ports().wall_s() + later_s).length;
    assert.equal(resting(0), 0);
    const [job] = world.submit([{ OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: 'web', target_node: 'n2' }]);
    assert.equal(resting(0), 1);
    await settle(world, () => ended(world, job!));
    engine.stop();
    assert.equal(world.job(job!).status, status);
    world.apply({ type: 'job-archive', time: 1, jobs: [job!] });
    assert.deepEqual([world.state.count('jobs'), resting(3_500), resting(3_601)], [0, 1, 0]);
  });

test('the setting needs feature level 6, and leaves nothing behind when it is turned off', () => {
  const world = createFakeWorld(3);
  const set = (changes: object) => world.apply({ type: 'cluster-set', time: 1, changes });
  const balancing = changedBalancing(null, { measured_load: true, busy_percent: 80 });
  set({ balancing });
  assert.throws(() => set({ feature_level: 5 }), /balancing by load/);
  set({ balancing: changedBalancing(balancing, { measured_load: false }) });
  set({ feature_level: 5 });
  assert.throws(() => set({ balancing }), /needs feature level 6/);
});
