/**
 * Tests that a stopped instance starts only if its node has enough memory, counting the instances that are
 * moving there.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { createFakeWorld, type FakeWorld, node_uuid } from '../testing/fake-world.ts';
import { ended, lead, settle } from '../testing/harness.ts';

async function run(world: FakeWorld, op: { OP_ID: string; [name: string]: unknown }) {
  const [id] = world.submit([op]);
  await settle(world, () => ended(world, id!));
  const { status, ops } = world.job(id!);
  return { status, result: JSON.stringify(ops[0]!.result) };
}

const sized = (instance_name: string, memory: number) => ({
  OP_ID: 'OP_INSTANCE_SET_PARAMS',
  instance_name,
  beparams: { memory },
});
const start = (instance_name: string) => ({ OP_ID: 'OP_INSTANCE_STARTUP', instance_name });

test('more than its node has free: refused before anything, and it stays down', async () => {
  const world = createFakeWorld();
  world.addInstance('web', { up: false });
  lead(world, 2);
  assert.equal((await run(world, sized('web', 5_000))).status, 'success');
  const { status, result } = await run(world, start('web'));
  assert.equal(status, 'error');
  assert.match(
    result,
    /instance web does not fit on its current node: n1: needs 5000 MiB of memory, has 4096 MiB free/,
  );
  assert.equal(world.state.list('instances')[0]!.admin_state, 'down');
  assert.equal((await run(world, sized('web', 4_000))).status, 'success');
  assert.equal((await run(world, start('web'))).status, 'success');
});

test('room that a failover under way has chosen is not given to a start', async () => {
  const world = createFakeWorld();
  world.addInstance('db');
  world.addInstance('web', { node: node_uuid(2), up: false });
  let release = (): void => undefined;
  const stopped = new Promise<void>((resolve) => {
    release = resolve;
  });
  let stopping = false;
  lead(world, 2, {
    call: ({ verb }) => {
      if (verb !== 'instance.stop') return;
      stopping = true;
      return stopped;
    },
  });
  for (const name of ['db', 'web']) assert.equal((await run(world, sized(name, 3_000))).status, 'success');
  const [failover] = world.submit([
    { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'db', target_node: 'n2' },
  ]);
  await settle(world, () => stopping);
  const refused = await run(world, start('web'));
  assert.equal(refused.status, 'error');
  assert.match(refused.result, /web does not fit on its current node/);
  release();
  await settle(world, () => ended(world, failover!));
  assert.equal(world.job(failover!).status, 'success');
});

test('a leader that has not heard a node yet waits for its first word before a guest goes there', async () => {
  for (const template of ['mirror', 'sharedfile'] as const) {
    const world = createFakeWorld();
    world.addInstance('db', { template });
    lead(world, 2);
    assert.equal((await run(world, sized('db', 5_000))).status, 'success');
    const failover = { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'db', target_node: 'n2' };
    world.silent.add(node_uuid(2));
    assert.match((await run(world, failover)).result, /no recent heartbeat from node n2/);
    const [id] = world.submit([failover]);
    await settle(world, () => world.job(id!).status === 'running');
    world.advance(1_000);
    world.silent.delete(node_uuid(2));
    await settle(world, () => ended(world, id!));
    assert.match(
      JSON.stringify(world.job(id!).ops[0]!.result),
      /needs 5000 MiB of memory, has 4096 MiB free/,
    );
    assert.equal(world.state.list('instances')[0]!.owner.node, node_uuid(1));
  }
});

test('a job that waits for a node goes on with its report, without any time passing', async () => {
  const world = createFakeWorld();
  world.addInstance('db');
  const engine = lead(world, 2);
  world.silent.add(node_uuid(2));
  const [id = 0] = world.submit([{ OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'db', target_node: 'n2' }]);
  await assert.rejects(settle(world, () => ended(world, id), 1_000));
  world.silent.delete(node_uuid(2));
  engine.nodesChanged();
  for (let turn = 0; turn < 1_000 && !ended(world, id); turn++) await setImmediate();
  assert.equal(world.job(id).status, 'success');
});

test('a leader that has heard nobody yet places a new instance when it has', async () => {
  const world = createFakeWorld();
  for (const { uuid } of world.state.list('nodes')) world.silent.add(uuid);
  lead(world, 2);
  const [id = 0] = world.submit([
    {
      OP_ID: 'OP_INSTANCE_CREATE',
      instance_name: 'web',
      mode: 'create',
      no_install: true,
      disk_template: 'diskless',
      disks: [],
      nics: [],
    },
  ]);
  await assert.rejects(settle(world, () => ended(world, id), 1_000));
  world.silent.clear();
  await settle(world, () => ended(world, id), 1_000);
  assert.equal(world.job(id).status, 'success');
});

/** Lets the jobs run until the fake clock has advanced by `ms`. */
async function letPass(world, ms) {
  const { now_ms } = world.ports();
  const until_ms = now_ms() + ms;
  await settle(world, () => now_ms() >= until_ms);
}

test('a failover to a node that has just rebooted waits until the new boot is recorded', async () => {
  const world = createFakeWorld(2);
  const db = world.addInstance('db');
  const target = world.state.get('nodes', node_uuid(2));
  // The heartbeat that announces the new boot also brings a report.
  const reports = new Map([1, 2].map((at) => [node_uuid(at), world.ports().live(node_uuid(at))]));
  world.evidence.set(target.uuid, { kind: 'boot', text: 'n2 has rebooted' });
  lead(world, 2, { live: (uuid) => reports.get(uuid) });
  const [id] = world.submit([{ OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'db', target_node: 'n2' }]);
  await letPass(world, 1_000);
  world.evidence.delete(target.uuid);
  world.apply({ type: 'node-boot', time: 1, uuid: target.uuid, boot: target.boot + 1 });
  await settle(world, () => ended(world, id));
  assert.equal(world.job(id).status, 'success', JSON.stringify(world.job(id).ops[0].result));
  const { node, boot } = world.state.get('instances', db).owner;
  assert.deepEqual([node, boot], [target.uuid, target.boot + 1]);
});

for (const op of [
  { OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'db', target_node: 'n2' },
  {
    OP_ID: 'OP_INSTANCE_CREATE',
    mode: 'create',
    instance_name: 'web',
    disk_template: 'mirror',
    disks: [{ size: 64 }],
    nics: [],
    no_install: true,
    wait_for_sync: false,
  },
]) {
  test(`${op.OP_ID} waits for a node that it needs and whose agent takes 8 s to restart`, async () => {
    const world = createFakeWorld(2);
    world.addInstance('db');
    world.silent.add(node_uuid(2));
    lead(world, 2);
    const [id] = world.submit([op]);
    await settle(world, () => world.job(id).status === 'running');
    await letPass(world, 8_000);
    assert.equal(world.job(id).status, 'running');
    world.silent.delete(node_uuid(2));
    await settle(world, () => ended(world, id));
    assert.equal(world.job(id).status, 'success', JSON.stringify(world.job(id).ops[0].result));
  });
}
