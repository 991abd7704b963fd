/**
 * Tests when jobs on mirrored instances wait for the secondary replica, and their warnings about N+1
 * redundancy.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../../config/model.ts';
import { createFakeWorld, type FakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';
import type { LiveNode } from '../../types.ts';

function withWeb(): FakeWorld {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'mirror' });
  lead(world, 1);
  return world;
}

/** Waits for a job, asserts that it succeeds, and returns its warnings. */
async function warningsOf(world: FakeWorld, id: number): Promise<string> {
  await settle(world, () => ended(world, id));
  const { status, ops } = world.job(id);
  assert.equal(status, 'success', JSON.stringify(ops[0]!.result));
  return ops[0]!.log.flatMap(([, , kind, text]) => (kind === 'warning' ? [text] : [])).join('\n');
}

/**
 * Puts the secondary replica out of sync, submits `op`, and asserts that the job is still waiting 30 s later.
 * Returns its ID.
 */
async function waiting(world: FakeWorld, op: OpInput): Promise<number> {
  const disks = [{ uuid: 'disk-web', if_epoch: 1 }];
  world.apply({ type: 'mirror-alone', time: 1, uuid: 'inst-web', if_epoch: 1, disks });
  const [id = 0] = world.submit([{ instance_name: 'web', ...op }]);
  const [delay = 0] = world.submit([{ OP_ID: 'OP_TEST_DELAY', duration: 30, no_locks: true }]);
  await warningsOf(world, delay);
  assert.ok(!ended(world, id), JSON.stringify(world.job(id).ops[0]));
  return id;
}

const grow = { OP_ID: 'OP_INSTANCE_GROW_DISK', disk: 0, amount: 64 };

for (const op of [
  grow,
  { OP_ID: 'OP_INSTANCE_ACTIVATE_DISKS', wait_for_sync: true },
  { OP_ID: 'OP_INSTANCE_SET_PARAMS', disks: [['add', -1, { size: 64 }]] },
  {
    OP_ID: 'OP_INSTANCE_CREATE',
    instance_name: 'db',
    mode: 'create',
    os_type: 'noop',
    disk_template: 'mirror',
    disks: [{ size: 128 }],
    nics: [],
  },
]) {
  test(`${op.OP_ID} ends when both replicas are in sync`, async () => {
    const world = withWeb();
    const id = await waiting(world, op);
    for (const { uuid: disk, instance: uuid, mirror } of world.state.list('disks'))
      world.apply({ type: 'mirror-in-sync', time: 1, uuid, if_epoch: 1, disk, if_disk_epoch: mirror!.epoch });
    assert.equal(await warningsOf(world, id), '');
  });
}

test('a job does not wait for a resync with wait_for_sync false, or if it creates no disk', async () => {
  for (const op of [
    { ...grow, wait_for_sync: false },
    { OP_ID: 'OP_INSTANCE_SET_PARAMS', osparams: { a: 'b' } },
  ])
    await assert.rejects(waiting(withWeb(), op), /"status":"success"/);
});

test('OP_INSTANCE_AWAIT_SYNC shows the progress of the resync, and fails if that has a problem', async () => {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'mirror' });
  const { live } = world.ports();
  let mirrors: LiveNode['mirrors'] = [{ disk: 'disk-web', left_bytes: 3 << 20 }];
  const engine = lead(world, 1, { live: (node) => ({ ...live(node)!, ...(mirrors && { mirrors }) }) });
  const id = await waiting(world, { OP_ID: 'OP_INSTANCE_AWAIT_SYNC' });
  assert.equal(engine.doing(id), 'resyncing the secondary replica of instance web: 3 MiB left');
  mirrors = [{ disk: 'disk-web', left_bytes: 1, problem: 'no room' }];
  await settle(world, () => ended(world, id), 31_000);
  assert.match(JSON.stringify(world.job(id).ops[0]!.result), /not in sync yet \(no room\)/);
});

test('a job stops waiting for the resync, with a warning, when the guest ends', async () => {
  const world = withWeb();
  const id = await waiting(world, grow);
  world.nodes.get(node_uuid(1))!.guests.clear();
  assert.match(await warningsOf(world, id), /not in sync yet/);
});

for (const [op, said] of [
  [{ OP_ID: 'OP_INSTANCE_FAILOVER' }, /can no longer survive the failure of/],
  [
    { OP_ID: 'OP_INSTANCE_REPLACE_DISKS', mode: 'replace_new_secondary', remote_node: 'n3' },
    /any one node: if node n1 failed, web needs 2500 MiB/,
  ],
] as const) {
  test(`${op.OP_ID} warns only if it makes N+1 redundancy worse`, async () => {
    for (const [maxmem, expected] of [
      [128, /^$/],
      [2_500, said],
    ] as const) {
      const world = withWeb();
      // The primary of db is node 3, and its secondary is node 2.
      const db = world.addInstance('db', { template: 'mirror', node: node_uuid(3) });
      for (const uuid of ['inst-web', db])
        world.apply({ type: 'instance-set', time: 1, uuid, if_epoch: 1, changes: { beparams: { maxmem } } });
      assert.match(await warningsOf(world, world.submit([{ ...op, instance_name: 'web' }])[0]!), expected);
    }
  });
}
