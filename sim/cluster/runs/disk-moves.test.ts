/**
 * The leader and each host of a disk die at every step of its move. The oracles check each write and each
 * deletion meanwhile. Afterwards the disk must have all its data, and no other volume may be left.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../../src/config/model.ts';
import { Knobs } from '../../kit/knobs.ts';
import { Trace } from '../../kit/trace.ts';
import { Acts } from '../acts.ts';
import { SimCluster } from '../cluster.ts';
import { smallInstance } from '../recipes/instances.ts';
import { op } from '../recipes/recipe.ts';
import { RecipeJobs } from '../workload/recipe-jobs.ts';
import { quietOptions } from './quiet-cluster.ts';
import { settle } from './run-seed.ts';

const seed = 1;
const instance_name = 'db';

async function setUp(template: string, start: boolean) {
  const cluster = new SimCluster(quietOptions(seed, 3, setImmediate, new Trace()));
  await cluster.found();
  await cluster.joinAll();
  await cluster.run(Math.ceil(cluster.time.now_ms) - cluster.time.now_ms);
  const acts = new Acts(cluster);
  const jobs = new RecipeJobs(cluster, acts);
  const state = () => cluster.leader()!.member.state;
  const instance = () => state().list('instances')[0]!;
  const disk = () => state().get('disks', instance().disks[1]!)!;
  const until = (what: string, holds: () => boolean) =>
    cluster.until(what, 300_000, () => Boolean(cluster.leader()) && holds());
  /** Faults and requests begin on whole milliseconds. */
  const wait = (ms: number) => cluster.run(Math.ceil(cluster.time.now_ms + ms) - cluster.time.now_ms);
  async function submit(...ops: readonly OpInput[]) {
    await wait(0);
    const request = jobs.submit(ops);
    return () =>
      state()
        .list('jobs')
        .find(({ request_id }) => request_id === request);
  }
  async function recover(): Promise<void> {
    await settle(cluster, acts);
    await until(
      'the resync',
      () => state().count('disks') === 2 && state().find('disks', 'behind').length === 0,
    );
  }
  const kind = template === 'sharedfile' ? 'shared-dir' : 'dir';
  const disks = [{ size: 2 }, { size: 2, pool: 'a' }];
  await wait(5_000);
  await submit(
    ...['a', 'b'].map((pool_name) => op('POOL_ADD', { pool_name, kind, location: `/pools/${pool_name}` })),
    op('INSTANCE_CREATE', { ...smallInstance(instance_name, template), disks }),
  );
  await recover();
  if (!start) await submit(op('INSTANCE_SHUTDOWN', { instance_name, timeout: 2 }));
  await recover();
  const move = () =>
    submit(
      op('INSTANCE_MOVE_DISK', {
        instance_name,
        disks: [1],
        pool: disk().params?.['pool'] === 'a' ? 'b' : 'a',
      }),
    );
  function hostOf(role: string): string {
    if (role === 'leader') return cluster.leader()!.host.name;
    const { node } = instance().owner;
    return state().get(
      'nodes',
      role === 'primary' ? node : disk().mirror!.nodes.find((each) => each !== node)!,
    )!.name;
  }
  return { cluster, acts, state, instance, disk, until, wait, submit, recover, move, hostOf };
}

for (const template of ['file', 'sharedfile', 'mirror'])
  for (const is_running of [true, false])
    test(`a failure during the move of a ${is_running ? 'running' : 'stopped'} instance's ${template} disk loses no data`, async () => {
      const { cluster, acts, state, instance, disk, until, wait, submit, recover, move, hostOf } =
        await setUp(template, is_running);
      const knobs = new Knobs(seed);
      const [unmoved, original = ''] = instance().disks;
      const begun_ms: number[] = [];
      const undisturbed = await move();
      await until('the first move', () => {
        while (begun_ms.length < state().count('steps')) begun_ms.push(cluster.time.now_ms);
        assert.notEqual(disk().mirror?.in_sync.length, 1);
        return Boolean(undisturbed()?.end_timestamp);
      });
      assert.equal(undisturbed()?.status, 'success', JSON.stringify(undisturbed()?.ops));
      const outcomes = new Set<string>();

      async function strike(step: number, role: string, fault: 'power-off' | 'kill-agent'): Promise<void> {
        const [before, host, primary] = [disk().uuid, hostOf(role), hostOf('primary')];
        const what = `${fault} of the ${role} in step ${step}`;
        const job = await move();
        await until(what, () => state().count('steps') > step || Boolean(job()?.end_timestamp));
        await wait(knobs.random() * ((begun_ms[step + 1] ?? begun_ms[step]!) - begun_ms[step]!));
        acts.perform({ do: fault, host });
        await until(`the job after the ${what}`, () => Boolean(job()?.end_timestamp));
        if (fault === 'power-off') {
          if (is_running && (template !== 'file' || host !== primary))
            await until(`the guest after the ${what}`, () =>
              cluster.hosts.some(({ kernel }) => kernel?.guests.get(`guest/${instance_name}`)?.running),
            );
          await wait(0);
          acts.perform({ do: 'power-on', host });
        }
        await recover();
        outcomes.add(job()!.status);
        assert.equal(disk().uuid !== before, job()!.status === 'success', what);
        assert.ok(cluster.moved_data.hasAllOf(disk().uuid, original), what);
      }

      for (const step of begun_ms.keys())
        for (const role of ['leader', 'primary', ...(template === 'mirror' ? ['secondary'] : [])])
          for (const fault of ['kill-agent', 'power-off'] as const) await strike(step, role, fault);
      assert.deepEqual([...outcomes].sort(), ['error', 'success']);
      assert.equal(instance().disks[0], unmoved);
      await submit(op('INSTANCE_STARTUP', { instance_name }));
      await recover();
    });

test('a mirrored guest migrates to the node without a replica', async () => {
  const { cluster, acts, state, instance, disk, until, wait, submit, recover, hostOf } = await setUp(
    'mirror',
    true,
  );
  const knobs = new Knobs(seed);
  const originals = instance().disks;
  const third = (): string =>
    state()
      .list('nodes')
      .find(({ uuid }) => !disk().mirror!.nodes.includes(uuid))!.name;
  const migrate = () =>
    submit(op('INSTANCE_MIGRATE', { instance_name, target_node: third(), allow_new_replica: true }));
  const begun_ms: number[] = [];
  const undisturbed = await migrate();
  await until('the first migration', () => {
    while (begun_ms.length < state().count('steps')) begun_ms.push(cluster.time.now_ms);
    assert.equal(disk().mirror!.in_sync.length, 2);
    return Boolean(undisturbed()?.end_timestamp);
  });
  assert.equal(undisturbed()?.status, 'success', JSON.stringify(undisturbed()?.ops));
  const outcomes = new Set<string>();

  async function strike(step: number, role: string, fault: 'power-off' | 'kill-agent'): Promise<void> {
    const [target, host] = [third(), role === 'target' ? third() : hostOf(role)];
    const what = `${fault} of the ${role} in step ${step}`;
    const job = await migrate();
    await until(what, () => state().count('steps') > step || Boolean(job()?.end_timestamp));
    await wait(knobs.random() * ((begun_ms[step + 1] ?? begun_ms[step]!) - begun_ms[step]!));
    acts.perform({ do: fault, host });
    await until(`the job after the ${what}`, () => Boolean(job()?.end_timestamp));
    if (fault === 'kill-agent' && job()!.status === 'success') assert.equal(hostOf('primary'), target, what);
    if (fault === 'power-off') {
      await until(`the guest after the ${what}`, () =>
        cluster.hosts.some(({ kernel }) => kernel?.guests.get(`guest/${instance_name}`)?.running),
      );
      await wait(0);
      acts.perform({ do: 'power-on', host });
    }
    await recover();
    outcomes.add(job()!.status);
    for (const [at, uuid] of instance().disks.entries())
      assert.ok(cluster.moved_data.hasAllOf(uuid, originals[at]!), what);
  }

  for (const step of begun_ms.keys())
    for (const role of ['leader', 'primary', 'secondary', 'target'])
      await strike(step, role, role === 'leader' ? 'kill-agent' : 'power-off');
  assert.deepEqual([...outcomes].sort(), ['error', 'success']);
});
