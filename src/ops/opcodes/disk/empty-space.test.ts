import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

for (const even of [false, true])
  for (const by_hand of [false, true])
    test(`a stopped disk ${even ? 'with' : 'without'} identical replicas ${by_hand ? 'is compared if one was enlarged by hand' : 'stays in sync when it grows'}`, async (t) => {
      const world = createFakeWorld();
      t.after(lead(world, 1).stop);
      world.addInstance('web', { template: 'mirror', up: false });
      const disk = () => world.state.get('disks', 'disk-web')!;
      const disks = [{ uuid: 'disk-web', if_epoch: disk().mirror!.epoch }];
      if (even) world.apply({ type: 'mirror-even', time: 1, uuid: 'inst-web', if_epoch: 1, disks });
      if (by_hand) world.nodes.get('node-2')!.files_mib = disk().size + 1;
      const op = { OP_ID: 'OP_INSTANCE_GROW_DISK', instance_name: 'web', disk: 0, amount: 8 };
      assert.equal(await runOp(world, op), null);
      const { in_sync, since, epoch } = disk().mirror!;
      assert.deepEqual([in_sync.length, since], by_hand ? [1, epoch] : [2, 1]);
    });
