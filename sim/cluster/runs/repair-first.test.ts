/**
 * No job delays a repair: a job hangs in its long step, and then the host of its instance dies or the guest
 * crashes.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { default_ha } from '../../../src/config/defaults.ts';
import { horizonMs } from '../../../src/config/ha/failover-timeout.ts';
import type { Job, OpInput } from '../../../src/config/model.ts';
import { Trace } from '../../kit/trace.ts';
import { SimCluster } from '../cluster.ts';

const margin_ms = 15_000;
const failover_ms = horizonMs(default_ha, default_ha) + margin_ms;
const web = { instance_name: 'web' };

async function start(disk_template: string) {
  const cluster = new SimCluster({
    seed: 1,
    nodes: 3,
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
  const { host, member } = cluster.leader()!;
  const { state } = member;
  const call = (method: string, params: Record<string, unknown>) =>
    cluster.done(method, 30_000, host.agent!.call(method, params));
  const job = (id: number): Job => state.list('jobs').find((each) => each.id === id)!;
  let requests = 0;

  async function submit(...ops: readonly OpInput[]): Promise<number> {
    const answer = await call('submit', { request_id: `request-${++requests}`, jobs: [{ ops }] });
    return (answer as { jobs: number[] }).jobs[0]!;
  }

  async function run(op: OpInput): Promise<void> {
    const id = await submit(op);
    await cluster.until(`job ${id}`, 120_000, () => job(id).end_timestamp !== null);
    assert.equal(job(id).status, 'success', JSON.stringify(job(id).ops[0]!.result));
  }

  /**
   * Submits a job and makes all calls of `verb` hang. Resolves with the job's ID once the job has made such a
   * call.
   */
  async function hangIn(verb: string, ...ops: readonly OpInput[]): Promise<number> {
    const send = member.mesh.call.bind(member.mesh);
    let hangs = false;
    member.mesh.call = (to, method, params, options) => {
      if ((params as { verb?: string }).verb !== verb) return send(to, method, params, options);
      hangs = true;
      return new Promise((_resolve, reject) =>
        options?.signal?.addEventListener('abort', () => reject(new Error('aborted'))),
      );
    };
    const id = await submit(...ops);
    await cluster.until(`a call of ${verb}`, 120_000, () => hangs || job(id).end_timestamp !== null);
    assert.ok(hangs, JSON.stringify(job(id).ops.map(({ result }) => result)));
    return id;
  }

  await run({
    OP_ID: 'OP_INSTANCE_CREATE',
    mode: 'create',
    ...web,
    disk_template,
    disks: [{ size: 8 }],
    nics: [],
    pnode: 'n2',
    ...(disk_template === 'mirror' && { snode: 'n3' }),
    no_install: true,
  });
  const target = { name: 'nas', kind: 'shared', location: '/nas', node: null, timeout_s: 60 } as const;
  const command = { type: 'backup-target-add', time: 1, target } as const;
  await cluster.done(
    'a target',
    5_000,
    member.leader.call('lead.propose', { command }, { timeout_ms: 5_000, repeat: false }),
  );
  await cluster.run(5_000);
  const { uuid } = state.list('instances')[0]!;
  const runsOn = (): string => [...cluster.oracles.hostsRunning(uuid)].join();
  const [, n2, n3] = cluster.hosts;

  async function loseHost(): Promise<void> {
    n2!.powerOff();
    await cluster.until('the failover', failover_ms, () => runsOn() !== '');
  }

  async function crashGuest(): Promise<void> {
    n2!.endGuest(null);
    await cluster.until('the crash', 1_000, () => runsOn() === '');
    await cluster.until('the restart', margin_ms, () => runsOn() === 'n2');
  }

  const why = async () =>
    ((await call('instance.why', { instance: 'web' })) as { lines: string[] }).lines.join('\n');
  return {
    cluster,
    state,
    n2: n2!,
    n3: n3!,
    call,
    job,
    submit,
    run,
    hangIn,
    runsOn,
    loseHost,
    crashGuest,
    why,
  };
}

const backup = { OP_ID: 'OP_BACKUP_CREATE', ...web, target: 'nas' };
const exported = { OP_ID: 'OP_BACKUP_EXPORT', ...web, target_node: 'n3' };
const delayOn = (...on_nodes: string[]) => ({
  OP_ID: 'OP_TEST_DELAY',
  duration: 3_600,
  on_master: false,
  on_nodes,
  no_locks: false,
});

const cases: readonly (readonly [name: string, template: string, verb: string, op: OpInput])[] = [
  ['a backup', 'sharedfile', 'backup.create', backup],
  [
    'a clone',
    'sharedfile',
    'instance.clone',
    { OP_ID: 'OP_INSTANCE_CLONE', ...web, new_name: 'copy', pnode: 'n2' },
  ],
  ['an export', 'sharedfile', 'export.send', { ...exported, shutdown: false }],
  ['a comparison of replicas', 'mirror', 'disk.compare', { OP_ID: 'OP_INSTANCE_VERIFY_DISKS', ...web }],
  ['a restore in place', 'sharedfile', 'backup.find', { OP_ID: 'OP_BACKUP_RESTORE', ...web, target: 'nas' }],
];

for (const [name, template, verb, op] of cases) {
  test(`${name} delays no failover`, async () => {
    const scene = await start(template);
    await scene.hangIn(verb, op);
    await scene.submit(op);
    await scene.loseHost();
  });

  test(`${name} is interrupted for the restart of a crashed guest`, async () => {
    const scene = await start(template);
    const id = await scene.hangIn(verb, op);
    await scene.submit(op);
    await scene.crashGuest();
    assert.equal(scene.job(id).status, 'canceled');
    assert.match(
      JSON.stringify(scene.job(id).ops[0]!.log),
      /interrupted, because repair job \d+ must start instance web/,
    );
  });
}

test('a clone whose OS rename script hangs on another node delays no failover', async () => {
  const scene = await start('sharedfile');
  await scene.run({ OP_ID: 'OP_INSTANCE_SET_PARAMS', ...web, os_name: 'plain' });
  await scene.run({ OP_ID: 'OP_INSTANCE_SHUTDOWN', ...web });
  await scene.run({ OP_ID: 'OP_SNAPSHOT_CREATE', ...web, snapshot_name: 'one' });
  await scene.run({ OP_ID: 'OP_INSTANCE_STARTUP', ...web });
  // Simulated snapshots have no data to copy.
  const { mesh } = scene.cluster.leader()!.member;
  const send = mesh.call.bind(mesh);
  mesh.call = (to, method, params, options) =>
    (params as { verb?: string }).verb === 'snapshot.restore'
      ? Promise.resolve(null as never)
      : send(to, method, params, options);
  const clone = { OP_ID: 'OP_INSTANCE_CLONE', ...web, snapshot_name: 'one', new_name: 'copy', pnode: 'n3' };
  const id = await scene.hangIn('os.rename', clone);
  await scene.loseHost();
  assert.equal(scene.job(id).status, 'canceled');
});

test('a verification of a backup delays no repair, and is not interrupted', async () => {
  const scene = await start('sharedfile');
  const id = await scene.hangIn('backup.find', { OP_ID: 'OP_BACKUP_VERIFY', ...web, target: 'nas' });
  await scene.crashGuest();
  assert.equal(scene.job(id).status, 'running');
});

test('a restore under a name that is taken does not delay the restart of that instance', async () => {
  const scene = await start('sharedfile');
  await scene.hangIn('backup.find', {
    OP_ID: 'OP_BACKUP_RESTORE',
    instance_name: 'db',
    new_name: 'web',
    target: 'nas',
  });
  await scene.crashGuest();
});

test('an export that has restarted its guest is interrupted if the guest then crashes', async () => {
  const scene = await start('sharedfile');
  scene.cluster.slow_steps.set(['export.send'], 3_600_000);
  const id = await scene.submit({ ...exported, shutdown: true });
  const isSending = () => scene.state.list('steps').some(({ verb }) => verb === 'export.send');
  await scene.cluster.until('the resumed guest', 120_000, () => isSending() && scene.runsOn() === 'n2');
  await scene.cluster.run(margin_ms);
  assert.equal(scene.job(id).status, 'running');
  await scene.crashGuest();
});

test('a reboot earlier in the same job does not make a restart wait for a backup', async () => {
  const scene = await start('sharedfile');
  await scene.hangIn('backup.create', { OP_ID: 'OP_INSTANCE_REBOOT', ...web, reboot_type: 'full' }, backup);
  await scene.crashGuest();
});

test('a guest that an earlier op has stopped for the rest of its job stays stopped', async () => {
  const scene = await start('sharedfile');
  const id = await scene.hangIn(
    'backup.create',
    { OP_ID: 'OP_INSTANCE_SHUTDOWN', ...web, no_remember: true },
    backup,
  );
  await scene.cluster.run(2 * margin_ms);
  assert.deepEqual([scene.runsOn(), scene.job(id).status], ['', 'running']);
});

test('a job gives up an instance that its running op does not need', async () => {
  const prune = { OP_ID: 'OP_BACKUP_PRUNE', ...web, target: 'nas', keep_last: 1 };
  for (const [status, ...ops] of [
    ['running', backup, prune],
    ['canceling', prune, backup],
  ] as const) {
    const scene = await start('sharedfile');
    const id = await scene.hangIn('backup.list', ...ops);
    await scene.crashGuest();
    assert.equal(scene.job(id).status, status);
  }
});

test('a job that has locked the other nodes is interrupted for a failover', async () => {
  const scene = await start('sharedfile');
  await scene.hangIn('test.delay', delayOn('n1', 'n3'));
  await scene.loseHost();
});

test('a failover avoids a node whose job cannot be interrupted', async () => {
  const scene = await start('sharedfile');
  await scene.run({ OP_ID: 'OP_CLUSTER_SET_PARAMS', ndparams: { oob_program: '/oob' } });
  const op = { OP_ID: 'OP_OOB_COMMAND', command: 'power-on', node_names: ['n3'] };
  const id = await scene.hangIn('node.oob', op);
  await scene.loseHost();
  assert.deepEqual([scene.runsOn(), scene.job(id).status], ['n1', 'running']);
});

test('a guest that its job has stopped stays stopped, and the reports name that job', async () => {
  const scene = await start('sharedfile');
  const id = await scene.hangIn('export.send', { ...exported, shutdown: true, long_sleep: true });
  await scene.cluster.run(60_000);
  assert.deepEqual([scene.runsOn(), scene.job(id).status], ['', 'running']);
  const reason = new RegExp(`job ${id} \\(BACKUP_EXPORT\\(web\\)\\) may stop the guest on purpose`);
  assert.match(await scene.why(), reason);
  assert.match(JSON.stringify(await scene.call('ha.status', {})), reason);
  await scene.loseHost();
});

test('a repair that was overtaken by a shutdown does not start the guest', async () => {
  const scene = await start('sharedfile');
  await scene.hangIn('backup.create', backup);
  scene.n2.endGuest(null);
  const repair = () => scene.state.list('jobs').find(({ ops }) => ops[0]!.input['skein_repair']);
  await scene.cluster.until('the repair job', margin_ms, () => repair() !== undefined);
  assert.match(
    await scene.why(),
    /repair job \d+ \(INSTANCE_STARTUP\(web\)\) waits for job \d+ \(BACKUP_CREATE/,
  );
  const { uuid } = scene.state.list('instances')[0]!;
  const changes = { admin_state: 'down' } as const;
  const command = { type: 'instance-set', time: 1, uuid, if_epoch: null, changes } as const;
  void scene.cluster
    .leader()!
    .member.leader.call('lead.propose', { command }, { timeout_ms: 5_000, repeat: false });
  await scene.cluster.run(margin_ms);
  assert.deepEqual([scene.runsOn(), repair()!.status], ['', 'canceled']);
});

test('a mirrored guest fails over to a drained secondary', async () => {
  const scene = await start('mirror');
  await scene.run({ OP_ID: 'OP_NODE_SET_PARAMS', node_name: 'n3', drained: true, master_candidate: false });
  await scene.cluster.run(20_000);
  await scene.loseHost();
  assert.equal(scene.runsOn(), 'n3');
});

test('a mirrored guest fails over to a secondary that has just returned', async () => {
  const scene = await start('mirror');
  const health = () => scene.state.list('nodes').find(({ name }) => name === 'n3')!.health;
  scene.n3.powerOff();
  await scene.cluster.until('the loss of n3', 60_000, () => health() === 'lost');
  scene.n3.powerOn();
  const isInSync = () => scene.state.list('disks')[0]!.mirror!.in_sync.length === 2;
  await scene.cluster.until('the resync', 60_000, () => health() === 'returning' && isInSync());
  await scene.loseHost();
  assert.deepEqual([scene.runsOn(), health()], ['n3', 'returning']);
});
