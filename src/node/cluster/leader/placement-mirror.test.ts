import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Choice } from '../../../ops/placement-types.ts';
import { createPlacementViewer } from '../../../ops/planning/placement-view.ts';
import { createFakeWorld, node_uuid } from '../../../ops/testing/fake-world.ts';
import { lead, runOp } from '../../../ops/testing/harness.ts';
import { aReport } from '../../../ops/testing/placement-state.ts';
import { createMirror, createMirrorSender } from './placement-mirror.ts';

test('the placement thread is sent only changed instances, and its view equals a fresh one', async () => {
  const world = createFakeWorld(4);
  for (const [at, name] of ['a', 'b', 'c'].entries())
    world.addInstance(name, { up: false, node: node_uuid(at + 1) });
  lead(world, 1);
  const [viewer, sender, mirror] = [createPlacementViewer(world.state), createMirrorSender(), createMirror()];
  const reports = new Map([[node_uuid(1), aReport()]]);
  const live = (uuid: string) => reports.get(uuid);
  function sent(choices: readonly Choice[] = [], scope?: ReadonlySet<string>): string {
    const diff = sender.diff(viewer.parts(live, structuredClone(choices), scope));
    const anew = createPlacementViewer(world.state).parts(live, choices, scope);
    assert.deepEqual(mirror.take(structuredClone(diff)), anew);
    return diff.on_nodes
      .flatMap((rows) => (rows === null || rows === 'same' ? [] : rows.rows.map(({ name }) => name)))
      .sort()
      .join();
  }
  assert.deepEqual([sent([], new Set([node_uuid(2)])), sent(), sent()], ['b', 'a,c', '']);
  assert.deepEqual([sent([], new Set([node_uuid(1)])), sent()], ['', ''], 'other nodes are not forgotten');
  reports.set(node_uuid(1), aReport({}, [['stray', 64]]));
  assert.equal(sent(), '', 'the report changes the row of the node, but none of an instance');

  const move: Choice = { kind: 'move', job: 1, op: 0, instance: 'inst-b', node: node_uuid(3) };
  const grow = { OP_ID: 'OP_INSTANCE_GROW_DISK', instance_name: 'b', disk: 0, amount: 64 };
  assert.deepEqual([sent([move]), sent([move])], ['b', '']);
  await runOp(world, grow);
  assert.deepEqual([sent([move]), sent([{ ...move, node: node_uuid(1) }]), sent()], ['b', 'b', 'b']);

  const making: Choice = {
    kind: 'making',
    job: 1,
    op: 0,
    instance: 'inst-a',
    starts: false,
    unmade: [{ size: 0 }],
  };
  assert.deepEqual([sent([making]), sent([{ ...making, starts: true }]), sent()], ['', 'a', 'a']);

  for (const [op, rows] of [
    [grow, 'b'],
    [{ OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'a' }, ''],
    [{ OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'c' }, 'c'],
    [{ OP_ID: 'OP_CLUSTER_SET_PARAMS', beparams: { vcpus: 2 } }, 'b,c'],
    [{ OP_ID: 'OP_GROUP_ADD', group_name: 'aside' }, ''],
    [{ OP_ID: 'OP_NODE_REMOVE', node_name: node_uuid(4) }, 'b,c'],
  ] as const) {
    await runOp(world, op);
    assert.equal(sent(), rows, op.OP_ID);
  }
});
