/**
 * Tests detached disks. A detached disk keeps its data, and can be attached to one instance that can access
 * it.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { permitOp } from '../../../node/services/access/token-ops.ts';
import { verifiedConfiguration } from '../../../node/services/problems/testing/verify.ts';
import { createFakeWorld, leftovers, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

const change = (instance_name: string, ...disks: unknown[]) => ({
  OP_ID: 'OP_INSTANCE_SET_PARAMS',
  instance_name,
  disks,
});
const attach = ['attach', { name: 'data' }];
const detach = ['detach', 'data', {}];

/** Creates the instances a and b on node 2, and a disk `data` that has been detached from a. */
async function setUp(template = 'file') {
  const world = createFakeWorld();
  for (const name of ['a', 'b']) world.addInstance(name, { template, up: false, node: node_uuid(2) });
  lead(world, 1);
  const run = async (op: Parameters<typeof runOp>[1]) => String(await runOp(world, op));
  await run(change('a', ['add', { size: 128 }]));
  assert.equal(await run(change('a', [1, { name: 'data' }], detach)), 'disk.name/1,data,disk/1,detach');
  return { world, run };
}

test('a detached disk outlives its instance, and blocks node removal and a downgrade', async () => {
  const { world, run } = await setUp();
  for (const instance_name of ['a', 'b']) await run({ OP_ID: 'OP_INSTANCE_REMOVE', instance_name });
  assert.match(
    await run({ OP_ID: 'OP_NODE_REMOVE', node_name: 'n2' }),
    /the detached disk data \(.*\) on node n2 is the only copy/,
  );
  assert.match(await run({ OP_ID: 'OP_CLUSTER_DESTROY' }), /has the detached disk data/);
  assert.match(
    await run({ OP_ID: 'OP_CLUSTER_SET_PARAMS', enabled_disk_templates: ['diskless'] }),
    /file cannot be disabled: .*the detached disk data/,
  );
  assert.throws(
    () => world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 1 } }),
    /does not support detached disks/,
  );
  assert.deepEqual(
    [world.state.count('disks'), leftovers(world), verifiedConfiguration(world.state)],
    [1, [], []],
  );
});

test('only one of two concurrent jobs attaches a detached disk', async () => {
  const { world, run } = await setUp('sharedfile');
  const said = await Promise.all([change('a', attach), change('b', attach)].map(run));
  assert.equal(said.filter((text) => text.startsWith('disk/1,attach')).length, 1, said.join());
  assert.match(await run({ OP_ID: 'OP_DISK_REMOVE', disk: 'data' }), /no detached disk/);
  assert.deepEqual(leftovers(world), []);
});

test('an unsafe attach or detach is refused, and changes nothing', async () => {
  const { world, run } = await setUp();
  for (const template of ['file', 'sharedfile', 'mirror'])
    world.addInstance(template, { template, up: false });
  await run(change('b', ['add', { size: 128 }]));
  world.nodes.get(node_uuid(2))!.guests.set('b', 1);
  world.nodes.get(node_uuid(2))!.disks.clear();
  const before = world.state.tableHashes().disks;
  for (const [op, why] of [
    [change('file', attach), /is on node n2/],
    [change('sharedfile', attach), /has template file/],
    [change('mirror', attach), /is on node n2/],
    [change('mirror', attach, attach), /more than once/],
    [change('mirror', attach, ['remove', {}]), /must include every attached disk/],
    [change('a', ['attach', { uuid: 'disk-b' }]), /no detached disk "disk-b"/],
    [change('a', attach, attach), /same UUID/],
    [change('a', attach, ['remove', {}]), /must include every attached disk/],
    [change('a', attach), /is missing on node n2/],
    [change('b', ['detach', { name: 'data' }]), /NAME:detach/],
    [change('b', ['detach', {}]), /cannot confirm that .* is stopped/],
  ] as const)
    assert.match(await run(op), why);
  assert.equal(world.state.tableHashes().disks, before);
});

test('a token can attach only the disks of its own instances, also when its job runs later', async () => {
  const { world, run } = await setUp();
  const permit = (to: string, ...rights: string[]) => {
    const token = { name: 't', uuid: 't', secret_hash: '', rights, expires: null };
    return permitOp({ token, state: world.state }, change(to, attach));
  };
  assert.throws(() => permit('b', 'instance:*:b'), /Forbidden/);
  assert.throws(() => permit('b', 'instance:*:b', 'instance:modify:a'), /Forbidden/);
  const late = permit('a', 'instance:modify:a');
  assert.match(await run(permit('b', 'instance:modify:b', 'instance:modify,export:a')), /attach:size=128/);
  await run(change('b', detach));
  assert.match(await run(late), /attached to another instance in the meantime/);
});
