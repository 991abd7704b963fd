import assert from 'node:assert/strict';
import { test } from 'node:test';
import { opcodes } from '../opcodes/registry.ts';
import { createFakeWorld } from '../testing/fake-world.ts';
import { ended, lead, settle } from '../testing/harness.ts';
import { jobsText } from './child-jobs.ts';
import { createJobEngine } from './engine.ts';

test('a message names a single child job by its ID, and several as a range', () => {
  assert.equal(jobsText([107]), 'job 107');
  assert.equal(jobsText([107, 108, 109]), 'jobs 107 to 109');
});

test("a child job inherits its parent's reasons, and is not blocked by the parent's rate limit", async () => {
  const world = createFakeWorld();
  world.addInstance('web');
  const ops = [{ OP_ID: 'OP_NODE_EVACUATE', node_name: 'n1', mode: 'all' }];
  const reason = [['gnt:user', 'rate-limit:1:fan', 5] as const];
  world.apply({
    type: 'job-submit',
    time: 1,
    request_id: 'r',
    jobs: [{ ops, priority: 0, depends: [], reason }],
  });
  lead(world, 1);
  await settle(world, () => ended(world, 1));
  assert.equal(world.job(1).status, 'success');
  assert.deepEqual(world.job(2).reason, [
    ...reason,
    ['gnt:opcode:node_evacuate', 'job=1;index=0', 1e9],
    ['skein', 'evacuation 1 of node n1', 0],
  ]);
});

test('a job continues as soon as its child job has ended, without a timer', async () => {
  const world = createFakeWorld();
  for (const name of ['web', 'db']) world.addInstance(name);
  const engine = createJobEngine({ ...world.ports(), after: () => () => undefined }, opcodes);
  world.onApplied(() => engine.wake());
  engine.start(1);
  world.submit([{ OP_ID: 'OP_NODE_EVACUATE', node_name: 'n1', mode: 'all' }]);
  await settle(world, () => ended(world, 1));
  assert.deepEqual(
    world.state.list('jobs').map(({ status }) => status),
    ['success', 'success', 'success'],
  );
});

const evacuate = { OP_ID: 'OP_NODE_EVACUATE', node_name: 'n1', mode: 'all' };
const start = (instance_name: string) => ({ OP_ID: 'OP_INSTANCE_STARTUP', instance_name });

for (const ops of [
  [evacuate, start('web')],
  [{ OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n1', drained: true }, evacuate],
])
  test(`a job that begins with ${ops[0]!.OP_ID} does not wait for its own lock`, async () => {
    const world = createFakeWorld();
    world.addInstance('web');
    lead(world, 1);
    world.submit(ops);
    await settle(world, () => ended(world, 1));
    assert.equal(world.job(1).status, 'error');
    assert.match(JSON.stringify(world.job(1).ops), /submit OP_NODE_EVACUATE as a job of its own/);
  });

for (const has_third of [false, true])
  test(`an evacuation beside an unrelated operation ends (a job queued in between: ${has_third})`, async () => {
    const world = createFakeWorld();
    world.addInstance('web');
    world.addInstance('db', { node: 'node-2' });
    world.submit([evacuate, start('db')]);
    if (has_third) world.submit([start('web'), start('db')]);
    lead(world, 1);
    await settle(world, () => ended(world, 1) && ended(world, 2));
    assert.deepEqual(
      [world.job(1).status, world.job(2).status],
      [has_third ? 'error' : 'success', 'success'],
    );
  });
