/**
 * Tests OP_NODE_FENCE_TEST: which hosts it resets, and what it records. Leader failures are tested in
 * ../../engine/resume.test.ts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { timeOnlyReason } from '../../../config/ha/fencing.ts';
import { createFakeWorld, type FakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';

function setUp(): FakeWorld {
  const world = createFakeWorld();
  const watchdog = { identity: 'iTCO_wdt', timeout_ms: 5_000, time_only: '', test: null };
  for (const n of [1, 2])
    world.apply({ type: 'node-watchdog', time: 1, uuid: node_uuid(n), boot: 1, watchdog });
  return world;
}

async function run(world: FakeWorld, node_name: string): Promise<string> {
  const engine = lead(world, 1);
  const [job] = world.submit([{ OP_ID: 'OP_NODE_FENCE_TEST', node_name, patience: 60 }]);
  await settle(world, () => ended(world, job!));
  engine.stop();
  const { status, ops } = world.job(job!);
  return `${status}: ${JSON.stringify(ops[0]!.result)}`;
}

const reasonOf = (world: FakeWorld, n: number) => timeOnlyReason(world.state.get('nodes', node_uuid(n))!);

test('a node counts as protected by its watchdog after the fence test has reset it', async () => {
  const world = setUp();
  assert.match(reasonOf(world, 2), /never tested/);
  assert.match(await run(world, 'n2'), /^success: .*"lived_ms":5000/);
  assert.equal(reasonOf(world, 2), '');
});

test('the fence test refuses the leader, a node without a watchdog and a node with instances', async () => {
  const world = setUp();
  assert.match(await run(world, 'n1'), /^error: .*node n1 is the leader/);
  assert.match(await run(world, 'n3'), /^error: .*node n3 has no usable watchdog/);
  world.addInstance('web', { node: node_uuid(2) });
  assert.match(
    await run(world, 'n2'),
    /^error: .*node n2 still has instance web, and the test resets the host/,
  );
  assert.deepEqual(world.calls, []);
});

test('the fence test fails if the host is not reset, and its watchdog stays untested', async () => {
  const world = setUp();
  world.stuck.add(node_uuid(2));
  assert.match(await run(world, 'n2'), /^error: .*did not reset this host/);
  assert.match(reasonOf(world, 2), /never tested/);
});
