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

test('a node that was reset by its watchdog is protected by it', async () => {
  const world = setUp();
  assert.match(reasonOf(world, 2), /never tested/);
  assert.match(await run(world, 'n2'), /^success: .*"lived_ms":5000/);
  assert.equal(reasonOf(world, 2), '');
});

test('refused: a node that owns something, that leads, that has no watchdog', async () => {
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

test('a host that lives on is protected by time only', async () => {
  const world = setUp();
  world.stuck.add(node_uuid(2));
  assert.match(await run(world, 'n2'), /^error: .*did not reset this host/);
  assert.match(reasonOf(world, 2), /never tested/);
});
