import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld } from '../ops/fake-world.ts';
import { createPlacementViewer } from '../ops/placement-view.ts';
import { lead, runOp } from '../ops/test-harness.ts';
import { createMirror, createMirrorSender } from './placement-mirror.ts';

test('the thread is sent the rows that changed, and has what a view made anew would', async () => {
  const world = createFakeWorld();
  for (const name of ['a', 'b', 'c']) world.addInstance(name, { up: false });
  lead(world, 1);
  const [viewer, sender, mirror] = [createPlacementViewer(world.state), createMirrorSender(), createMirror()];
  const silent = () => undefined;
  function sent(): string {
    const diff = sender.diff(viewer.view(silent, []));
    assert.deepEqual(mirror.take(structuredClone(diff)), createPlacementViewer(world.state).view(silent, []));
    return diff.instances.rows
      .map(({ name }) => name)
      .sort()
      .join();
  }
  assert.deepEqual([sent(), sent()], ['a,b,c', '']);
  for (const [op, rows] of [
    [{ OP_ID: 'OP_INSTANCE_GROW_DISK', instance_name: 'b', disk: 0, amount: 64 }, 'b'],
    [{ OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'a' }, ''],
    [{ OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'c' }, 'c'],
    [{ OP_ID: 'OP_CLUSTER_SET_PARAMS', beparams: { vcpus: 2 } }, 'b,c'],
  ] as const) {
    await runOp(world, op);
    assert.equal(sent(), rows, op.OP_ID);
  }
});
