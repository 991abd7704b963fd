/**
 * Tests the repair of many guests at once, which shares Raft log entries among them. All oracles are active.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { default_ha } from '../../../src/config/defaults.ts';
import { horizonMs } from '../../../src/config/ha/failover-timeout.ts';
import { whyLines } from '../../../src/node/services/api/instance-why.ts';
import { isUrgentRepair } from '../../../src/ops/engine/urgent-repairs.ts';
import { Trace } from '../../kit/trace.ts';
import { SimCluster } from '../cluster.ts';
import { notConverged } from '../oracles/convergence.ts';

const guests = 20;
const failover_ms = horizonMs(default_ha, default_ha) + 15_000;

async function start(nodeOf = (_guest: number) => 'n7') {
  const cluster = new SimCluster({
    seed: 1,
    nodes: 7,
    trace: new Trace(),
    drift: 0,
    lease: 'default',
    candidate_pool_size: 5,
    turn: (next) => void setImmediate(next),
    delays: { least_ms: 0.1, mean_ms: 0.3 },
    habits: {
      sync_ms: 2,
      pipe_ms: 0.1,
      deaf_guests: 0,
      mute_monitors: 0,
      master_ip_fails: 0,
      master_ip_hangs: 0,
      os_fails: 0,
      start_fails: 0,
    },
  });
  await cluster.found();
  await cluster.joinAll();
  const state = () => cluster.leader()!.member.state;
  const create = {
    OP_ID: 'OP_INSTANCE_CREATE',
    mode: 'create',
    disk_template: 'sharedfile',
    no_install: true,
    disks: [{ size: 8 }],
    nics: [],
    beparams: { minmem: 64, maxmem: 64 },
    ignore_ipolicy: true,
  };
  const jobs = Array.from({ length: guests }, (_, at) => ({
    ops: [{ ...create, instance_name: `vm${at}`, pnode: nodeOf(at) }],
  }));
  await cluster.done(
    'jobs',
    30_000,
    cluster.leader()!.host.agent!.call('submit', { request_id: 'create-all', jobs }),
  );
  await cluster.until('the instances', 120_000, () => state().find('jobs', 'open').length === 0);
  await cluster.run(5_000);
  const before = state().list('instances');
  const running = () => before.filter(({ uuid }) => cluster.oracles.hostsRunning(uuid).size === 1).length;
  assert.equal(running(), guests);
  const repairs = () => state().list('jobs').filter(isUrgentRepair);

  async function untilRepaired(limit_ms: number) {
    await cluster.until('all guests', limit_ms, () => running() === guests);
    await cluster.until(
      'all jobs',
      30_000,
      () => cluster.leader()?.member.state.find('jobs', 'open').length === 0,
    );
  }

  function assertOneRepairEach(evidence: string) {
    assert.deepEqual(
      repairs()
        .map(({ ops, status }) => `${ops[0]!.input['instance_name']} ${status}`)
        .sort(),
      before.map(({ name }) => `${name} success`).sort(),
    );
    for (const { uuid, owner } of before) {
      const now = state().get('instances', uuid)!;
      assert.deepEqual([now.owner.epoch, now.owner_log.at(-1)!.evidence.kind], [owner.epoch + 1, evidence]);
    }
  }
  return { cluster, state, repairs, untilRepaired, assertOneRepairEach, victim: cluster.hosts[6]! };
}

test('the guests of a dead host share their entries, and each has its own job, epoch and evidence', async () => {
  const { state, victim, untilRepaired, assertOneRepairEach } = await start();
  const { index } = state();
  victim.powerOff();
  await untilRepaired(failover_ms);
  assertOneRepairEach('horizon');
  assert.ok(state().index - index <= 3 * guests, `${state().index - index} entries`);
});

test('after a cold start, each guest is started once', async () => {
  const { cluster, untilRepaired, assertOneRepairEach } = await start((at) => `n${1 + (at % 7)}`);
  for (const host of cluster.hosts) host.powerOff();
  await cluster.run(1_000);
  for (const host of cluster.hosts) host.powerOn();
  await untilRepaired(60_000);
  await cluster.run(10_000);
  assertOneRepairEach('boot');
});

for (const entries of [1, 3, 5, 6, 8])
  test(`the leader dies ${entries} entries into the repairs, and the silent host comes back`, async () => {
    const { cluster, state, victim, repairs, untilRepaired } = await start();
    const leader = cluster.leader()!.host;
    victim.powerOff();
    await cluster.run(horizonMs(default_ha, default_ha) - 2_000);
    const deadline_ms = cluster.time.now_ms + 10_000;
    while (repairs().length === 0 && cluster.time.now_ms < deadline_ms) await cluster.run(1);
    const index = state().index + entries;
    while (state().index < index && cluster.time.now_ms < deadline_ms) await cluster.run(1);
    assert.ok(state().find('jobs', 'open').length > guests / 2);
    leader.powerOff();
    await cluster.run(3_000);
    for (const host of [leader, victim]) host.powerOn();
    await untilRepaired(180_000);
    await cluster.until('a healthy cluster', 180_000, () => notConverged(cluster) === null);
  });

test('a guest that waits for other repairs says so', async () => {
  const { cluster, state, repairs } = await start();
  for (const host of cluster.hosts) host.powerOff();
  await cluster.run(1_000);
  for (const host of cluster.hosts) host.powerOn();
  assert.ok(await cluster.run(60_000, () => cluster.leader() !== null && repairs().length > 0));
  const last = state().find('instances', 'name vm9')[0];
  assert.match(
    whyLines(state(), last, 0).join(),
    /other instances are being repaired first, for example by job \d+/,
  );
});

async function startOrdered() {
  const started = await start((at) => `n${1 + (at % 7)}`);
  const { cluster, state } = started;
  const tag = (name: string, ...tags: string[]) => ({ OP_ID: 'OP_TAGS_SET', kind: 'instance', name, tags });
  const ops = [
    tag('vm0', 'skein:priority:2', 'skein:start-wait:100'),
    tag('vm1', 'skein:priority:1', 'skein:start-wait:50'),
  ];
  const submitted = cluster.leader()!.host.agent!.call('submit', { request_id: 'set-tags', jobs: [{ ops }] });
  await cluster.done('tags', 30_000, submitted);
  await cluster.run(2_000);
  const all = state().list('instances');
  const running = () =>
    all.flatMap(({ uuid, name }) => (cluster.oracles.hostsRunning(uuid).size > 0 ? name : [])).sort();
  return { ...started, running };
}

test('a cold start keeps the start order, also if its leader dies', async () => {
  const { cluster, state, running, untilRepaired } = await startOrdered();
  for (const host of cluster.hosts) host.powerOff();
  await cluster.run(1_000);
  for (const host of cluster.hosts) host.powerOn();
  await cluster.run(90_000);
  assert.deepEqual(running(), ['vm0']);
  const waiting = state().find('instances', 'name vm9')[0];
  assert.match(whyLines(state(), waiting, 0).join(), /waits for the instances with priority 2/);
  await cluster.until('the second guest', 30_000, () => running().length > 1);
  cluster.leader()!.host.powerOff();
  await cluster.run(45_000);
  assert.deepEqual(running(), ['vm0', 'vm1']);
  await untilRepaired(90_000);
  assert.equal(state().list('meta')[0].cold_start, undefined);
});

test('the start order does not delay the failover of the leader and its guests', async () => {
  const { cluster, untilRepaired } = await startOrdered();
  assert.equal(cluster.leader()!.host, cluster.hosts[0]);
  cluster.hosts[0]!.powerOff();
  await untilRepaired(failover_ms);
});
