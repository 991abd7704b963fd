/**
 * Tests the safeguards that make a burn-in safe on a production cluster. Leader failures during its jobs are
 * tested in ../../engine/resume.test.ts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { covers } from '../../../config/backups/backup-coverage.ts';
import { burnin_ready, burnin_source, burninName } from '../../../config/burnin/names.ts';
import { ruleCovers } from '../../../config/sites/coverage.ts';
import { verified } from '../../../node/services/problems/testing/verify.ts';
import { namesIn, run } from '../../testing/burnin-scenarios.ts';
import { createFakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { ended, lead, runOp, settle } from '../../testing/harness.ts';
import { create } from '../../testing/scenario.ts';

const supervisor = { OP_ID: 'OP_CLUSTER_BURNIN', run };
const guest = (params = {}) => ({
  ...create,
  instance_name: 'guest',
  disks: [{ size: 32 }],
  skein_burnin: run,
  ...params,
});
const logOf = (world, job) =>
  world
    .job(job)
    .ops[0].log.map((line) => line[3])
    .join('\n');

function cluster(nodes = 3) {
  const world = createFakeWorld(nodes);
  lead(world, 1);
  return world;
}

async function begin(world, params = {}) {
  const [job] = world.submit([{ ...supervisor, ...params }]);
  await settle(world, () => logOf(world, job).includes(burnin_ready));
  return job;
}

async function end(world, job) {
  world.apply({ type: 'job-cancel', time: 1, job });
  await settle(world, () => ended(world, job));
  return world.job(job).status;
}

test('a guest can be created only during its run, and only one run is in progress', async () => {
  const world = cluster();
  assert.match(await runOp(world, guest()), /is not in progress/);
  const job = await begin(world);
  assert.deepEqual(await runOp(world, guest()), ['n2']);
  assert.match(
    await runOp(world, { OP_ID: 'OP_CLUSTER_BURNIN', clean_up: true }),
    /another burn-in is in progress/,
  );
  assert.equal(await end(world, job), 'success');
  assert.deepEqual(namesIn(world), []);
});

test('a long job of the run keeps it alive', async () => {
  const world = cluster();
  const job = await begin(world, { idle_timeout: 2 });
  const step = world.submitWith(
    { reason: [[burnin_source, run, 0]] },
    { OP_ID: 'OP_TEST_DELAY', duration: 10 },
  );
  await settle(world, () => ended(world, step));
  assert.deepEqual([world.job(step).status, world.job(job).status], ['success', 'running']);
  await settle(world, () => ended(world, job));
});

test('schedules and replication skip its guests, and its target refuses other instances', async () => {
  const world = cluster();
  const instances = [world.addInstance('web'), world.addInstance('guest', { burnin: run })].map((uuid) =>
    world.state.get('instances', uuid),
  );
  const all = { tags: [], groups: [] };
  assert.deepEqual(
    instances.map((each) => covers(world.state, all, each)),
    [true, false],
  );
  assert.deepEqual(
    instances.map((each) => ruleCovers(all, each)),
    [true, false],
  );
  await begin(world);
  const backup = { OP_ID: 'OP_BACKUP_CREATE', instance_name: 'web', target: burninName(run) };
  assert.match(await runOp(world, backup), /reserved for a burn-in/);
});

test('kept guests stay, and verify names them', async () => {
  const world = cluster();
  const job = await begin(world, { keep_instances: true });
  world.addInstance('guest', { burnin: run });
  const findings = () => verified(world.state).filter(([, , , , text]) => text.includes('burn-in'));
  assert.deepEqual(findings(), []);
  await end(world, job);
  assert.deepEqual(namesIn(world), ['guest']);
  assert.match(findings().join(), /burnin --clean-up/);
});

test('a guest that has got another disk is not removed', async () => {
  const world = cluster();
  const job = await begin(world);
  await runOp(world, guest({ disks: create.disks }));
  assert.equal(await end(world, job), 'error');
  assert.deepEqual(namesIn(world), ['guest']);
});

test('the clean-up waits for a dead host, and an unreachable host refuses a new run', async () => {
  const world = cluster();
  const node = node_uuid(2);
  const lose = () => {
    world.silent.add(node);
    world.evidence.set(node, { kind: 'horizon', text: 'no heartbeat' });
  };
  const job = await begin(world);
  await runOp(world, guest({ disk_template: 'file' }));
  lose();
  world.apply({ type: 'job-cancel', time: 1, job });
  await settle(world, () => /n2 is unreachable; the clean-up continues/.test(logOf(world, job)));
  assert.deepEqual(namesIn(world), ['guest']);
  world.silent.clear();
  world.evidence.clear();
  await runOp(world, { OP_ID: 'OP_TEST_DELAY', duration: 0 });
  await settle(world, () => ended(world, job));
  assert.deepEqual([namesIn(world), [...world.nodes.get(node).disks]], [[], []]);
  lose();
  assert.match(await runOp(world, supervisor), /needs every host, but node n2 is unreachable/);
});

test('a new run waits for the clean-up that a returning host has delayed', async () => {
  const world = cluster();
  const job = await begin(world);
  await runOp(world, guest({ disk_template: 'file' }));
  world.silent.add(node_uuid(2));
  world.evidence.set(node_uuid(2), { kind: 'horizon', text: 'no heartbeat' });
  world.apply({ type: 'job-cancel', time: 1, job });
  await settle(world, () => /the clean-up continues/.test(logOf(world, job)));
  world.silent.clear();
  world.evidence.clear();
  const [next] = world.submit([{ ...supervisor, run: `ffffffff${run.slice(8)}` }]);
  await settle(world, () => ended(world, next) || logOf(world, next).includes(burnin_ready));
  assert.deepEqual([world.job(job).status, world.job(next).status], ['success', 'running']);
  assert.equal(await end(world, next), 'success');
  assert.deepEqual(namesIn(world), []);
});

for (const [disk_template, id] of [
  ['sharedfile', 'OP_INSTANCE_MIGRATE'],
  ['sharedfile', 'OP_INSTANCE_FAILOVER'],
  ['mirror', 'OP_INSTANCE_FAILOVER'],
  ['file', 'OP_INSTANCE_MIGRATE'],
  ['file', 'OP_INSTANCE_MOVE'],
])
  test(`${id} of a guest on ${disk_template} does not take the N+1 reserve, and neither does its creation`, async () => {
    const world = cluster(2);
    await runOp(world, { ...create, pnode: 'n1', beparams: { memory: 3_000 } });
    await begin(world);
    // The burn-in guest fits beside web on n1. On n2, which also runs db with local disks, it would leave no
    // capacity for a failover of web.
    await runOp(world, { ...create, instance_name: 'db', disk_template: 'file', beparams: { memory: 800 } });
    const beparams = { memory: 512, auto_balance: false };
    const on_n2 = guest({ disk_template, beparams, ...(disk_template === 'mirror' && { snode: 'n1' }) });
    assert.match(String(await runOp(world, on_n2)), /must not use the N\+1 reserve/);
    const uuid = world.addInstance('guest', { burnin: run, template: disk_template });
    world.apply({ type: 'instance-set', time: 1, uuid, if_epoch: 1, changes: { beparams } });
    assert.match(
      String(await runOp(world, { OP_ID: id, instance_name: 'guest', target_node: 'n2' })),
      /must not use the N\+1 reserve/,
    );
  });

test('a cluster that already lacks the reserve gets no test guest', async () => {
  const world = cluster(2);
  for (const pnode of ['n1', 'n2'])
    await runOp(world, { ...create, instance_name: `on-${pnode}`, pnode, beparams: { memory: 3_000 } });
  await begin(world);
  assert.match(await runOp(world, guest()), /must not use the N\+1 reserve/);
});

test('a single node has no reserve to keep', async () => {
  const world = cluster(1);
  await begin(world);
  assert.deepEqual(await runOp(world, guest({ pnode: 'n1' })), ['n1']);
});

test('a node is not disconnected if a guest, a replica or the quorum depends on it', async () => {
  const disconnect = (world, node_name) => runOp(world, { OP_ID: 'OP_BURNIN_DISCONNECT', run, node_name });
  assert.match(await disconnect(cluster(2), 'n2'), /would lose its quorum/);
  const world = cluster();
  assert.match(await disconnect(world, 'n1'), /is the leader/);
  world.addInstance('web', { template: 'mirror' });
  assert.match(await disconnect(world, 'n1'), /has instance web/);
  assert.match(await disconnect(world, 'n2'), /has a replica of instance web/);
  world.silent.add(node_uuid(2));
  assert.match(await disconnect(world, 'n3'), /while node n2 is unreachable/);
  assert.deepEqual(world.calls, []);
});

test('a test guest borrows the only spare of a pool and fails over with it, but takes no promised device', async () => {
  const world = cluster();
  const devices = ['n1', 'n2', 'n3'].map((node) => `${node}:0000:41:00.0`);
  await runOp(world, { OP_ID: 'OP_DEVICE_POOL_ADD', pool_name: 'l4', devices });
  const skein_devices = [{ pool: 'l4' }];
  await runOp(world, { ...create, pnode: 'n1', skein_devices });
  await begin(world);
  const on = (pnode) =>
    guest({
      instance_name: `on-${pnode}`,
      pnode,
      skein_devices,
      beparams: { memory: 128, auto_balance: false },
    });
  const logged = async (op) => {
    const [job] = world.submit([op]);
    await settle(world, () => ended(world, job));
    assert.equal(world.job(job).status, 'success', JSON.stringify(world.job(job).ops[0].result));
    return logOf(world, job);
  };
  assert.match(await runOp(world, on('n1')), /device pool l4/);
  assert.doesNotMatch(await logged(on('n2')), /borrows/);
  await logged({ OP_ID: 'OP_INSTANCE_FAILOVER', instance_name: 'on-n2', target_node: 'n3' });
  assert.match(
    await logged({ ...on('n2'), instance_name: 'last' }),
    /borrows a spare device.*node n1 failed/,
  );
});
