import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { JobFilter, OpInput } from '../../config/model.ts';
import { createFakeWorld, type FakeWorld, type Hooks } from '../testing/fake-world.ts';
import { ended, lead, settle } from '../testing/harness.ts';
import { startArchiver } from './archiver.ts';

const delay: OpInput = { OP_ID: 'OP_TEST_DELAY', duration: 0, on_nodes: ['n1'] };

function setFilter(world: FakeWorld, uuid: string, rule: Partial<JobFilter>): void {
  const filter = {
    uuid,
    priority: 0,
    predicates: [],
    action: 'CONTINUE' as const,
    reason_trail: [],
    ...rule,
  };
  world.apply({ type: 'filter-set', time: 1, filter });
}

/** Submits `count` jobs with `text` as their reason, and returns their IDs. */
function submit(world: FakeWorld, count: number, text: string): readonly number[] {
  return Array.from({ length: count }, () => {
    const reason = [['gnt:user', text, 1] as const];
    const jobs = [{ ops: [delay], priority: 0, depends: [], reason }];
    const request_id = `request-${world.state.index}`;
    return (world.apply({ type: 'job-submit', time: 1, request_id, jobs }) as readonly number[])[0]!;
  });
}

/** Returns hooks that make every call to a node wait until the test calls `letGo` for its job. */
function gate(): { readonly hooks: Hooks; readonly inside: Set<number>; letGo(job: number): void } {
  const waiting = new Map<number, () => void>();
  const inside = new Set<number>();
  return {
    hooks: {
      call: ({ key }) =>
        new Promise((resolve) => {
          inside.add(key.job);
          waiting.set(key.job, resolve);
        }),
    },
    inside,
    letGo(job) {
      inside.delete(job);
      waiting.get(job)!();
    },
  };
}

const idle = async (): Promise<void> => {
  for (let turn = 0; turn < 50; turn++) await new Promise((resolve) => setImmediate(resolve));
};

test('the first rule that is about a job decides: it is held, canceled or let through', async () => {
  const world = createFakeWorld();
  const about = (text: string) => [['reason', ['==', 'reason', text]]] as const;
  setFilter(world, 'f-reject', { priority: 1, predicates: about('no'), action: 'REJECT' });
  setFilter(world, 'f-pause', { priority: 3, action: 'PAUSE' });
  setFilter(world, 'f-accept', { priority: 2, predicates: about('yes'), action: 'ACCEPT' });
  const [yes, no, other] = ['yes', 'no', 'other'].map((text) => submit(world, 1, text)[0]!);
  const engine = lead(world, 1);
  await settle(world, () => ended(world, yes!) && ended(world, no!));
  assert.deepEqual(
    [yes, no, other].map((id) => world.job(id!).status),
    ['success', 'canceled', 'queued'],
  );
  assert.equal(world.job(no!).ops[0]!.result, 'rejected by job filter f-reject');
  assert.equal(engine.why(other!), 'is held by job filter f-pause');
  world.apply({ type: 'filter-remove', time: 1, uuid: 'f-pause' });
  await settle(world, () => ended(world, other!));
  engine.stop();
});

test('a job that waits for its locks is held by a rule that comes meanwhile; one that runs is not', async () => {
  const world = createFakeWorld();
  const { hooks, inside, letGo } = gate();
  const locked = { ...delay, no_locks: false };
  const [first, second] = world.submit([locked], [locked]);
  const engine = lead(world, 1, hooks);
  await settle(world, () => inside.has(first!));
  assert.match(engine.why(second!) ?? '', /node\/n1/);
  setFilter(world, 'f-pause', { action: 'PAUSE' });
  letGo(first!);
  await settle(world, () => ended(world, first!));
  await idle();
  assert.equal(engine.why(second!), 'is held by job filter f-pause');
  assert.equal(world.job(second!).status, 'queued');
  engine.stop();
});

for (const [title, text, rule] of [
  ['a reason', 'rate-limit:2:backup', null],
  ['a rule', 'backup', { action: ['RATE_LIMIT', 2] }],
] as const) {
  test(`of jobs that ${title} limits no more run at a time, under the next leader, too`, async () => {
    const world = createFakeWorld();
    if (rule !== null) setFilter(world, 'f-limit', rule);
    const jobs = submit(world, 5, text);
    const before = gate();
    const first = lead(world, 1, before.hooks);
    await settle(world, () => before.inside.size === 2);
    await idle();
    assert.deepEqual([...before.inside], jobs.slice(0, 2));
    assert.match(first.why(jobs[4]!) ?? '', /waits for a rate limit: .* allows 2 at a time \(now: 1, 2\)/);
    before.letGo(jobs[0]!);
    await settle(world, () => before.inside.has(jobs[2]!));
    first.stop();

    const after = gate();
    const second = lead(world, 2, after.hooks);
    let most = 0;
    await settle(world, () => {
      most = Math.max(most, world.state.list('jobs').filter(({ status }) => status === 'running').length);
      for (const job of after.inside) after.letGo(job);
      return jobs.every((id) => ended(world, id));
    });
    assert.equal(most, 2);
    assert.ok(jobs.every((id) => world.job(id).status === 'success'));
    second.stop();
  });
}

test('the more urgent of limited jobs goes first; repairs pass every rule', async () => {
  const world = createFakeWorld();
  setFilter(world, 'f-limit', { action: ['RATE_LIMIT', 1] });
  const { hooks, inside, letGo } = gate();
  const low = world.submitWith({ priority: 10 }, delay);
  const high = world.submitWith({ priority: -10 }, delay);
  const engine = lead(world, 1, hooks);
  await settle(world, () => inside.size === 1);
  assert.deepEqual([...inside], [high]);
  world.addInstance('web', { up: false });
  const startup = { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web', skein_repair: true };
  const repair = world.submitWith({ priority: -10 }, startup);
  await settle(world, () => inside.has(repair));
  assert.ok(!inside.has(low));
  letGo(high);
  await settle(world, () => inside.has(low));
  engine.stop();
});

test('jobs that ended six hours ago leave the queue, unless one that waits depends on them', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1);
  const [gone, needed] = world.submit([delay], [delay]);
  await settle(world, () => ended(world, gone!) && ended(world, needed!));
  setFilter(world, 'f-pause', { action: 'PAUSE' });
  const waits = world.submitWith({ depends: [{ job: needed!, states: [] }] }, delay);
  const stop = startArchiver(world.ports());
  world.advance(5 * 3600_000);
  await idle();
  assert.equal(world.state.count('jobs'), 3);
  for (let minutes = 0; minutes < 90; minutes += 10) {
    world.advance(600_000);
    await idle();
  }
  assert.deepEqual(
    world.state.list('jobs').map(({ id }) => id),
    [needed, waits],
  );
  stop();
  engine.stop();
});

test('costly rules are tried on a few jobs in each turn, and all jobs get theirs', async () => {
  const world = createFakeWorld();
  const parts = Array.from({ length: 999 }, (_, at) => ['==', 'reason', `other ${at}`]);
  setFilter(world, 'f-costly', { predicates: [['reason', ['|', ...parts]]], action: 'ACCEPT' });
  setFilter(world, 'f-reject', { priority: 1, action: 'REJECT' });
  const jobs = submit(world, 250, 'mine');
  const engine = lead(world, 1);
  assert.equal(engine.why(jobs[0]!), 'rejected by job filter f-reject');
  assert.equal(engine.why(jobs.at(-1)!), 'waits for the job filters');
  await settle(world, () => jobs.every((id) => world.job(id).status === 'canceled'));
  engine.stop();
});
