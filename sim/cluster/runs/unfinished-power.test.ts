/**
 * Tests starts and shutdowns that are interrupted halfway: how automatic repair handles them, and which of
 * them the convergence oracle O8 tolerates.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Job, OpInput } from '../../../src/config/model.ts';
import { Trace } from '../../kit/trace.ts';
import { Acts, waysBetween } from '../acts.ts';
import { SimCluster } from '../cluster.ts';
import { notConverged } from '../oracles/convergence.ts';

const shutdown = { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web', timeout: 0 };

/** The instance `web` runs on n2. Its disks are local, so no failover takes it away. */
async function start() {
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
  const lastJob = (): Job => member.state.list('jobs').toSorted((a, b) => b.id - a.id)[0]!;
  let requests = 0;

  async function run(op: OpInput): Promise<Job['status']> {
    const request = { request_id: `request-${++requests}`, jobs: [{ ops: [op] }] };
    await cluster.done('the submission', 30_000, host.agent!.call('submit', request));
    await cluster.until('the job', 120_000, () => lastJob().end_timestamp !== null);
    await cluster.run(5_000);
    return lastJob().status;
  }

  const create = {
    OP_ID: 'OP_INSTANCE_CREATE',
    mode: 'create',
    instance_name: 'web',
    pnode: 'n2',
    no_install: true,
  };
  assert.equal(await run({ ...create, disk_template: 'file', disks: [{ size: 8 }], nics: [] }), 'success');
  // Advance to a whole millisecond, because acts (the injected faults) can only begin at one.
  await cluster.run(Math.ceil(cluster.time.now_ms) - cluster.time.now_ms);
  const n2 = cluster.hosts[1]!;
  const guest = (): string | undefined => n2.kernel?.guests.get('guest/web')?.monitor;
  return { cluster, acts: new Acts(cluster), member, n2, lastJob, run, guest };
}

test('a guest whose agent died before it started the CPUs is repaired after its job has failed', async () => {
  const { cluster, acts, n2, lastJob, guest } = await start();
  n2.endGuest(null);
  await cluster.until('a new process', 30_000, () => guest() === 'prelaunch');
  const ways = waysBetween('n2', ['n1', 'n3']);
  acts.perform({ do: 'cut', ways });
  n2.crashAgent();
  await cluster.until('the end of the start', 120_000, () => lastJob().status === 'error');
  assert.equal(guest(), 'prelaunch');
  acts.perform({ do: 'heal', ways });
  await cluster.until('the guest to run', 120_000, () => guest() === 'running');
});

test('O8 excuses a guest that a full journal kept from being stopped', async () => {
  const { cluster, acts, run, guest } = await start();
  acts.perform({ do: 'store-fault', host: 'n2', store: 'journal', code: 'ENOSPC' });
  assert.equal(await run(shutdown), 'error');
  acts.perform({ do: 'store-fault', host: 'n2', store: 'journal', code: null });
  await cluster.until('convergence', 60_000, () => notConverged(cluster) === null);
  assert.equal(guest(), 'running');
});

for (const [what, faulty, error] of [
  ['without an injected fault', null, 'ENOSPC: journal'],
  ['after a fault of another host', 'n3', 'ENOSPC: journal'],
  ['for another reason than the injected fault', 'n2', 'undefined is not a function'],
] as const)
  test(`O8 rejects a running guest whose shutdown failed ${what}`, async () => {
    const { cluster, acts, member, run } = await start();
    if (faulty !== null)
      for (const code of ['ENOSPC', null] as const)
        acts.perform({ do: 'store-fault', host: faulty, store: 'journal', code });
    const send = member.mesh.call.bind(member.mesh);
    member.mesh.call = (to, method, params, options) =>
      (params as { verb?: string }).verb === 'instance.stop'
        ? Promise.reject(new Error(error))
        : send(to, method, params, options);
    assert.equal(await run(shutdown), 'error');
    assert.equal(notConverged(cluster), 'instance web is down on n2 and runs on [n2]');
  });
