import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createLockTable } from '../engine/locks.ts';
import { createFakeWorld, node_uuid } from '../testing/fake-world.ts';
import { ended, lead, runOp, settle } from '../testing/harness.ts';

/** By default, each node has enough memory for only one such instance. */
const create = (instance_name: string, memory = 3_000) => ({
  OP_ID: 'OP_INSTANCE_CREATE',
  mode: 'create',
  instance_name,
  opportunistic_locking: true,
  disk_template: 'diskless',
  disks: [],
  nics: [],
  no_install: true,
  beparams: { memory },
});

function twoLocked() {
  const world = createFakeWorld();
  lead(world, 1);
  world.submit([{ OP_ID: 'OP_TEST_DELAY', duration: 10_000, no_locks: false, on_nodes: ['n1', 'n3'] }]);
  return world;
}

test('a creation goes past locked nodes, and says whether trying again would help', async () => {
  const world = twoLocked();
  world.submit([{ ...create('patient'), opportunistic_locking: false }]);
  assert.deepEqual(await runOp(world, create('a')), ['n2']);
  for (const [op, why] of [
    [create('b'), /^OpPrereqError,.*available on n1\),temp_insufficient_resources$/],
    [create('b', 5_000), /,insufficient_resources$/],
    [{ ...create('b'), pnode: 'n2' }, /opportunistic locking cannot be combined .*n2.*,wrong_input$/],
  ] as const) {
    const [job] = world.submit([op]);
    await settle(world, () => ended(world, job!));
    assert.match(String(world.job(job!).ops[0]!.result), why);
  }
  assert.equal(world.job(2).start_timestamp, null);
});

test('so do many at once', async () => {
  const world = twoLocked();
  const instances = [create('a', 512), create('b', 512)];
  await runOp(world, { OP_ID: 'OP_INSTANCE_MULTI_ALLOC', instances, opportunistic_locking: true });
  await settle(world, () => ended(world, 3) && ended(world, 4));
  assert.deepEqual(
    world.state.list('instances').map(({ owner }) => owner.node),
    [node_uuid(2), node_uuid(2)],
  );
});

test('a lock that is taken if free starves nobody, and is waited for if another op of the job needs it', () => {
  const table = createLockTable();
  const [a, b] = [
    { name: 'a', exclusive: false },
    { name: 'b', exclusive: false },
  ];
  table.retake(1, [a]);
  table.request(2, 0, [{ ...a, exclusive: true }]);
  table.request(3, 0, [
    { ...a, if_free: true },
    { ...b, if_free: true },
  ]);
  table.request(4, 0, [{ ...a, if_free: true }, a]);
  assert.deepEqual(table.grant(9), [3]);
  assert.deepEqual(table.heldBy(3), [b]);
});
