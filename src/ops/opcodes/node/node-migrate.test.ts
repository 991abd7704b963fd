/**
 * Tests OP_NODE_MIGRATE, which submits one migration job for each guest of a node. Leader failures are tested
 * in ../../engine/resume.test.ts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../../config/model.ts';
import { createFakeWorld, type FakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';

/**
 * Runs the opcode. All calls to hosts are held until its job has ended, which shows that it does not wait for
 * the jobs that it submits.
 */
async function outcome(extra: Partial<OpInput> = {}, prepare?: (world: FakeWorld) => void) {
  const world = createFakeWorld();
  world.addInstance('db');
  world.addInstance('web');
  world.addInstance('idle', { up: false });
  world.addInstance('other', { node: node_uuid(2) });
  prepare?.(world);
  const over = Promise.withResolvers<void>();
  const engine = lead(world, 1, { call: () => over.promise });
  const [job = 0] = world.submit([{ OP_ID: 'OP_NODE_MIGRATE', node_name: 'n1', ...extra }]);
  await settle(world, () => ended(world, job));
  over.resolve();
  const children = world.state.list('jobs').filter(({ id }) => id !== job);
  await settle(world, () => children.every(({ id }) => ended(world, id)));
  engine.stop();
  const { status, ops } = world.job(job);
  const { result, log } = ops[0]!;
  return { world, job, children, status, result, log: log.map(([, , , text]) => String(text)) };
}

const runsOn = (world: FakeWorld, name: string) =>
  [...world.nodes].filter(([, node]) => node.guests.has(name)).map(([uuid]) => uuid);

test('what is up is migrated, by jobs of one submission that are not waited for', async () => {
  const { world, children, status, result, job } = await outcome();
  assert.equal(status, 'success', JSON.stringify(result));
  assert.deepEqual(result, { jobs: children.map(({ id }) => [true, id]) });
  assert.deepEqual(
    children.map(({ ops }) => ops[0]!.input),
    ['db', 'web'].map((name) => ({
      OP_ID: 'OP_INSTANCE_MIGRATE',
      instance_name: name,
      instance_uuid: `inst-${name}`,
      mode: null,
      live: null,
      ignore_ipolicy: false,
    })),
  );
  assert.equal(new Set(children.map(({ request_id }) => request_id)).size, 1);
  assert.equal(children[0]!.reason.at(-1)?.[1], `migration ${job} of node n1`);
  for (const name of ['db', 'web']) {
    assert.equal(runsOn(world, name).length, 1);
    assert.notEqual(runsOn(world, name)[0], node_uuid(1));
  }
  const idle = world.state.list('instances').find(({ name }) => name === 'idle');
  assert.equal(idle?.owner.node, node_uuid(1));
  assert.deepEqual(runsOn(world, 'other'), [node_uuid(2)]);
});

test('target, mode and what else Ganeti sends are handed on, or taken', async () => {
  const { world, children, status, result } = await outcome({
    mode: 'non-live',
    live: null,
    target_node: 'n3',
    target_node_uuid: null,
    ignore_ipolicy: true,
    allow_runtime_changes: true,
    iallocator: 'hail',
  });
  assert.equal(status, 'success', JSON.stringify(result));
  for (const { ops } of children) {
    const { target_node, target_node_uuid, mode, ignore_ipolicy } = ops[0]!.input;
    assert.deepEqual(
      [target_node, target_node_uuid, mode, ignore_ipolicy],
      ['n3', node_uuid(3), 'non-live', true],
    );
  }
  assert.deepEqual([runsOn(world, 'db'), runsOn(world, 'web')], [[node_uuid(3)], [node_uuid(3)]]);
});

test('a node on which nothing is up: no jobs, and it says so', async () => {
  const { children, status, result, log } = await outcome({ node_name: 'n3' });
  assert.deepEqual([status, result, children.length], ['success', { jobs: [] }, 0]);
  assert.deepEqual(log, ['node n3 has no running instances']);
});

test('canceled once its jobs are there, it names them all the same', async () => {
  const { status, result, children } = await outcome({}, (world) => {
    let asked = false;
    world.onApplied(() => {
      const [job, child] = world.state.list('jobs');
      if (asked || child === undefined) return;
      asked = true;
      world.apply({ type: 'job-cancel', time: 2, job: job!.id });
    });
  });
  assert.equal(status, 'success');
  assert.deepEqual(result, { jobs: children.map(({ id }) => [true, id]) });
});

test('what names nothing, or contradicts itself, is refused before anything is submitted', async () => {
  const table: readonly (readonly [Partial<OpInput>, RegExp])[] = [
    [{ node_name: 'n9' }, /there is no node .*n9/],
    [{ target_node: 'n9' }, /there is no node .*n9/],
    [{ target_node: 'n1' }, /node n1 is the source node/],
    [{ live: true, mode: 'live' }, /live=true and mode=live cannot be combined/],
    [{ mode: 'quick' }, /mode.*quick.*live/],
    [{ iallocator: 'mine' }, /invalid iallocator .*mine.*: expected hail/],
  ];
  for (const [extra, message] of table) {
    const { status, result, children } = await outcome(extra);
    assert.equal(status, 'error');
    assert.match(JSON.stringify(result), message);
    assert.deepEqual(children, []);
  }
});
