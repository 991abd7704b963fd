import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../config/model.ts';
import { opcodes } from '../opcodes/registry.ts';
import { createFakeWorld, leftovers, node_uuid } from '../testing/fake-world.ts';
import { ended, lead, settle } from '../testing/harness.ts';
import { NodeCallError } from '../types.ts';
import { createJobEngine } from './engine.ts';
import { most_starts_on_node } from './repair-session.ts';
import { repair_slots } from './scheduler.ts';
import { repairPriority } from './urgent-repairs.ts';

const create: OpInput = {
  OP_ID: 'OP_INSTANCE_CREATE',
  instance_name: 'web',
  mode: 'create',
  disk_template: 'sharedfile',
  os_type: 'noop',
  disks: [{ size: 128 }, { size: '1g' }],
  nics: [{}],
  pnode: 'n2',
};

test('a no-op job costs two commits after its submission, also when a hundred run at once', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1);
  const op: OpInput = { OP_ID: 'OP_TEST_DELAY', duration: 0 };
  const [one] = world.submit([op]);
  await settle(world, () => ended(world, one!));
  assert.equal(world.proposals.length, 2);
  const ids = world.submit(...Array.from({ length: 100 }, () => [op]));
  await settle(world, () => ids.every((id) => ended(world, id)), 0);
  assert.equal(world.proposals.length, 202);
  assert.ok(ids.every((id) => world.job(id).status === 'success'));
  engine.stop();
});

test('a large submission is read in several turns, and a held job is not read again', async () => {
  const world = createFakeWorld();
  const delay = opcodes.get('OP_TEST_DELAY')!;
  let parsed = 0;
  const counting = {
    ...delay,
    parse(input) {
      parsed += 1;
      return delay.parse(input);
    },
  };
  const filter = { uuid: 'all', priority: 0, predicates: [], action: 'PAUSE', reason_trail: [] };
  world.apply({ type: 'filter-set', time: 1, filter });
  const engine = createJobEngine(world.ports({}), new Map([['OP_TEST_DELAY', counting]]));
  const ops = Array.from({ length: 100 }, () => ({ OP_ID: 'OP_TEST_DELAY', duration: 0 }));
  const ids = world.submit(...Array.from({ length: 40 }, () => ops));
  engine.start(1);
  const at_first = parsed;
  await settle(world, () => /held by job filter/.test(engine.why(ids.at(-1)) ?? ''));
  const in_all = parsed;
  assert.equal(at_first, in_all / 4);
  engine.wake();
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(parsed, in_all);
  engine.stop();
});

test('jobs start by priority and then by ID, and `why` says what a job waits for', async () => {
  const world = createFakeWorld();
  world.apply({ type: 'cluster-set', time: 1, changes: { max_running_jobs: 1 } });
  const delay: OpInput = { OP_ID: 'OP_TEST_DELAY', duration: 0, on_nodes: ['n1'], no_locks: false };
  const low = world.submitWith({ priority: 10 }, delay);
  const normal = world.submitWith({}, delay);
  const high = world.submitWith({ priority: -10 }, delay);
  const later = world.submitWith({ depends: [{ job: low, states: ['success'] }] }, delay);
  const order: number[] = [];
  let release: () => void = () => undefined;
  const hold = new Promise<void>((resolve) => {
    release = resolve;
  });
  const engine = lead(world, 1, {
    call: (call) => {
      order.push(call.key.job);
      return hold;
    },
  });
  await settle(world, () => order.length === 1);
  assert.match(engine.why(normal) ?? '', new RegExp(`node/n1 \\(job ${high}\\)`));
  assert.equal(engine.why(later), `waits for job ${low} to end`);
  assert.equal(engine.why(high), null);
  release();
  await settle(world, () => ended(world, later));
  assert.deepEqual(order, [high, normal, low, later]);
  engine.stop();
});

test('a job that lacks only locks is `waiting`; one that waits for another job is `queued`', async () => {
  const world = createFakeWorld();
  const delay: OpInput = { OP_ID: 'OP_TEST_DELAY', duration: 0, on_nodes: ['n1'], no_locks: false };
  const [first, second] = world.submit([delay], [delay, delay]);
  const later = world.submitWith({ depends: [{ job: first!, states: [] }] }, delay);
  const hold = Promise.withResolvers<void>();
  const engine = lead(world, 1, { call: () => hold.promise });
  await settle(world, () => world.job(second!).status === 'waiting');
  assert.deepEqual(
    world.job(second!).ops.map(({ status }) => status),
    ['waiting', 'queued'],
  );
  assert.equal(world.job(later).status, 'queued');
  hold.resolve();
  await settle(world, () => ended(world, later));
  assert.equal(world.job(second!).status, 'success');
  engine.stop();
});

test('node tags and power queries neither wait for an instance job nor block other jobs', async () => {
  const world = createFakeWorld();
  for (const name of ['slow', 'quick']) world.addInstance(name, { up: false });
  const hold = Promise.withResolvers<void>();
  const node = world.state.list('instances')[0]!.owner.node;
  const tag = { kind: 'node', name: node, tags: ['a'] };
  const [slow, ...others] = world.submit(
    [{ OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'slow' }],
    [{ OP_ID: 'OP_TAGS_SET', ...tag }],
    [{ OP_ID: 'OP_TAGS_DEL', ...tag }],
    [{ OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'quick' }],
  );
  const engine = lead(world, 1, { call: ({ key }) => (key.job === slow ? hold.promise : undefined) });
  await settle(world, () => others.every((id) => world.job(id).status === 'success'));
  const [, asks] = world.submit(
    [{ OP_ID: 'OP_NODE_SET_PARAMS', node_name: node, drained: true }],
    [{ OP_ID: 'OP_OOB_COMMAND', command: 'power-status', node_names: [node] }],
  );
  await settle(world, () => ended(world, asks!));
  assert.equal(world.job(slow!).status, 'running');
  engine.stop();
});

test('an installation keeps the lock of only its chosen node, also under a new leader', async () => {
  const world = createFakeWorld();
  const { pnode: _named, ...placed } = create;
  const [install] = world.submit([placed]);
  const hold = Promise.withResolvers<void>();
  const hooks = {
    call: ({ verb }: { verb: string }) =>
      ['os.create', 'test.delay'].includes(verb) ? hold.promise : undefined,
  };
  const first = lead(world, 1, hooks);
  await settle(world, () => world.state.count('instances') === 1);
  const chosen = world.state.list('instances')[0]!.primary_node;
  const other = world.state.list('nodes').find(({ uuid }) => uuid !== chosen)!.uuid;
  const alone = (node: string) => [
    { OP_ID: 'OP_TEST_DELAY', duration: 0, on_nodes: [node], no_locks: false },
  ];
  const [elsewhere, there] = world.submit(alone(other), alone(chosen));
  await settle(world, () => world.job(elsewhere!).status === 'running');
  first.stop();
  const second = lead(world, 2, hooks);
  assert.match(second.why(there!) ?? '', new RegExp(`node/n\\d \\(job ${install}\\)`));
  hold.resolve();
  await settle(world, () => [install, elsewhere, there].every((id) => world.job(id!).status === 'success'));
  second.stop();
});

for (const [template, up, ...ops] of [
  ['sharedfile', true, { OP_ID: 'OP_INSTANCE_MIGRATE' }],
  ['sharedfile', true, { OP_ID: 'OP_INSTANCE_FAILOVER' }],
  ['file', false, { OP_ID: 'OP_INSTANCE_SET_PARAMS', disk_template: 'mirror' }],
  [
    'mirror',
    true,
    { OP_ID: 'OP_INSTANCE_REPLACE_DISKS', mode: 'replace_new_secondary' },
    { OP_ID: 'OP_INSTANCE_AWAIT_SYNC' },
  ],
] as const) {
  test(`${ops[0].OP_ID} keeps the locks of only two of its candidate nodes`, async () => {
    const world = createFakeWorld(4);
    world.addInstance('web', { template, up });
    const hold = Promise.withResolvers<void>();
    const slow = ['instance.send', 'instance.stop', 'disk.make'];
    const engine = lead(world, 1, { call: ({ verb }) => (slow.includes(verb) ? hold.promise : undefined) });
    const [id = 0] = world.submit(ops.map((op) => ({ ...op, instance_name: 'web' })));
    await settle(world, () => world.job(id).ops.at(-1)!.status === 'running');
    const alone = world.state
      .list('nodes')
      .flatMap(({ uuid }) =>
        world.submit([{ OP_ID: 'OP_TEST_DELAY', duration: 0, on_nodes: [uuid], no_locks: false }]),
      );
    const waiting = () => alone.filter((job) => !ended(world, job));
    await settle(world, () => waiting().length <= 2, 5_000);
    assert.deepEqual([world.job(id).status, waiting().length, waiting()[0]], ['running', 2, alone[0]]);
    engine.stop();
  });
}

test('a limited number of repairs run even when max_running_jobs is reached', async () => {
  const world = createFakeWorld();
  world.apply({
    type: 'cluster-set',
    time: 1,
    changes: { max_running_jobs: 1, ha: { max_repairs: repair_slots } },
  });
  for (let n = 0; n < repair_slots + 2; n++) world.addInstance(`web${n}`, { up: false });
  const busy = world.submitWith({ priority: -20 }, { OP_ID: 'OP_TEST_DELAY', duration: 0, on_nodes: ['n1'] });
  const waiting = world.submitWith(
    { priority: -20 },
    { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web0' },
  );
  const repairs = Array.from({ length: repair_slots + 1 }, (_, n) =>
    world.submitWith(
      { priority: -10 },
      { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: `web${n}`, skein_repair: true },
    ),
  );
  const seen: number[] = [];
  let release: () => void = () => undefined;
  const hold = new Promise<void>((resolve) => {
    release = resolve;
  });
  const engine = lead(world, 1, {
    call: (call) => {
      seen.push(call.key.job);
      return hold;
    },
  });
  await settle(world, () => seen.length > repair_slots);
  assert.deepEqual([...new Set(seen)].sort(), [busy, ...repairs.slice(0, repair_slots)].sort());
  release();
  await settle(world, () => [waiting, ...repairs].every((id) => ended(world, id)));
  engine.stop();
});

test('repairs start only a few guests at a time on one node', async () => {
  const world = createFakeWorld();
  const repairs = Array.from({ length: most_starts_on_node + 3 }, (_, n) => {
    world.addInstance(`web${n}`, { up: false });
    return world.submitWith(
      {},
      { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: `web${n}`, skein_repair: true },
    );
  });
  const hold = Promise.withResolvers<void>();
  let starts = 0;
  const engine = lead(world, 1, {
    call: async ({ verb }) => {
      if (verb !== 'instance.start') return;
      starts += 1;
      await hold.promise;
    },
  });
  const begun = () => world.state.list('steps').filter(({ verb }) => verb === 'instance.start').length;
  await settle(world, () => begun() === repairs.length && starts >= most_starts_on_node);
  assert.equal(starts, most_starts_on_node);
  hold.resolve();
  await settle(world, () => repairs.every((id) => world.job(id).status === 'success'));
  engine.stop();
});

test('many repairs slow down while the cluster is overloaded, but they finish', async () => {
  async function duration(is_overloaded: boolean): Promise<number> {
    const world = createFakeWorld();
    const repairs = Array.from({ length: 5 }, (_, n) => {
      world.addInstance(`web${n}`, { up: false });
      return world.submitWith(
        {},
        { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: `web${n}`, skein_repair: true },
      );
    });
    const ports = { ...world.ports({}), isOverloaded: () => is_overloaded };
    const engine = createJobEngine(ports, opcodes);
    const begun_ms = ports.now_ms();
    world.onApplied(() => engine.wake());
    engine.start(1);
    await settle(world, () => repairs.every((id) => world.job(id).status === 'success'));
    engine.stop();
    return ports.now_ms() - begun_ms;
  }
  assert.ok((await duration(true)) > (await duration(false)) + 6_000);
});

test('no more than max_repairs repairs run at a time', async () => {
  const world = createFakeWorld();
  world.apply({ type: 'cluster-set', time: 1, changes: { ha: { max_repairs: 2 } } });
  const repairs = Array.from({ length: 5 }, (_, n) => {
    world.addInstance(`web${n}`, { up: false });
    return world.submitWith(
      { priority: -10 },
      { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: `web${n}`, skein_repair: true },
    );
  });
  const running = () => world.state.list('jobs').filter(({ status }) => status === 'running').length;
  let most = 0;
  const engine = lead(world, 1, {
    call: async () => {
      most = Math.max(most, running());
    },
  });
  await settle(world, () => repairs.every((id) => ended(world, id)));
  assert.equal(most, 2);
  engine.stop();
});

test('an unmet dependency and bad parameters end a job as error, and nothing is done', async () => {
  const world = createFakeWorld();
  const bad = world.submitWith(
    {},
    { OP_ID: 'OP_TEST_DELAY', duration: 0 },
    { OP_ID: 'OP_TEST_DELAY', duration: -1 },
  );
  const follow = world.submitWith(
    { depends: [{ job: bad, states: ['success'] }] },
    { OP_ID: 'OP_TEST_DELAY', duration: 0 },
  );
  const unknown = world.submitWith({}, { OP_ID: 'OP_NO_SUCH' });
  const engine = lead(world, 1);
  await settle(world, () => [bad, follow, unknown].every((id) => ended(world, id)));
  const resultOf = (id: number) => JSON.stringify(world.job(id).ops[0]!.result);
  assert.deepEqual(
    [bad, follow, unknown].map((id) => world.job(id).status),
    ['error', 'error', 'error'],
  );
  assert.match(resultOf(bad), /operation 2: invalid duration -1: expected a number/);
  assert.match(resultOf(follow), /depends on job 1 ending as success; it ended as error/);
  assert.match(resultOf(unknown), /OP_NO_SUCH/);
  assert.deepEqual(leftovers(world), []);
  engine.stop();
});

test('a job succeeds if the outcome of a proposal is lost while the leader stays the same', async () => {
  const world = createFakeWorld();
  let lost = 0;
  const engine = lead(world, 1, {
    proposal: (_command, count) => (count === 3 && lost++ === 0 ? 'apply-then-lose' : 'apply'),
  });
  const [id] = world.submit([create]);
  await settle(world, () => ended(world, id!));
  assert.equal(lost, 1);
  assert.equal(world.job(id!).status, 'success');
  assert.deepEqual(leftovers(world), []);
  engine.stop();
});

test('a replay with another opcode version or other steps fails, and is rolled back', async () => {
  const world = createFakeWorld();
  let dead = false;
  const first = lead(world, 1, {
    call: (call) => {
      if (call.verb !== 'os.create') return;
      dead = true;
      first.stop();
    },
  });
  const [id] = world.submit([create]);
  await settle(world, () => dead);
  const changed = new Map(opcodes);
  changed.set(create.OP_ID, { ...opcodes.get(create.OP_ID)!, version: 99 });
  const second = createJobEngine(world.ports(), changed);
  second.start(2);
  await settle(world, () => ended(world, id!));
  assert.match(
    JSON.stringify(world.job(id!).ops[0]!.result),
    /started by version \d of the operation, and this node has version 99/,
  );
  assert.deepEqual(leftovers(world), []);
  second.stop();

  const other = createFakeWorld();
  dead = false;
  const begun = lead(other, 1, {
    call: (call) => {
      if (call.verb !== 'os.create') return;
      dead = true;
      begun.stop();
    },
  });
  const [other_id] = other.submit([create]);
  await settle(other, () => dead);
  const swapped = new Map(opcodes);
  swapped.set(create.OP_ID, {
    ...opcodes.get(create.OP_ID)!,
    run: async (ctx) => ctx.learn('something else', () => 1),
  });
  const third = createJobEngine(other.ports(), swapped);
  third.start(2);
  await settle(other, () => ended(other, other_id!));
  assert.match(
    JSON.stringify(other.job(other_id!).ops[0]!.result),
    /asks for learn .*something else.* but the recorded step is learn .*plan/,
  );
  assert.deepEqual(leftovers(other), []);
  third.stop();
});

test('a new leader gives a running job its locks back before anybody else gets any', async () => {
  const world = createFakeWorld();
  world.addInstance('web');
  const cut = world.submitWith({ priority: 10 }, { OP_ID: 'OP_INSTANCE_SHUTDOWN', instance_name: 'web' });
  let dead = false;
  const first = lead(world, 1, {
    call: () => {
      dead = true;
      first.stop();
    },
  });
  await settle(world, () => dead);
  const urgent = world.submitWith({ priority: -10 }, { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web' });
  const order: number[] = [];
  const second = lead(world, 2, {
    call: (call) => {
      order.push(call.key.job);
    },
  });
  assert.match(second.why(urgent) ?? '', new RegExp(`instance/web \\(job ${cut}\\)`));
  await settle(world, () => ended(world, urgent));
  assert.deepEqual(order, [cut, urgent]);
  assert.deepEqual(leftovers(world), []);
  second.stop();
});

test('a rollback undoes the steps in reverse order, including the step that failed', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1, {
    call: (call) => {
      if (call.verb === 'instance.start') throw new NodeCallError('failed', 'no such kernel');
    },
  });
  const [id] = world.submit([create]);
  await settle(world, () => ended(world, id!));
  const undone = world.calls.filter((call) => call.key.undo);
  assert.deepEqual(
    undone.map((call) => call.verb),
    ['instance.cleanup', 'disk.remove', 'disk.remove'],
  );
  const disks = undone.slice(1).map((call) => (call.args.disk as { index: number }).index);
  assert.deepEqual(disks, [1, 0]);
  assert.equal(world.state.count('instances'), 0);
  engine.stop();
});

test('undo on a lost node is skipped with a warning in the log of the op, and the job ends', async () => {
  const world = createFakeWorld();
  const engine = lead(world, 1, {
    call: (call) => {
      if (call.verb === 'os.create') world.evidence.set(node_uuid(2), { kind: 'power', text: 'off' });
    },
  });
  const [id] = world.submit([{ ...create, disk_template: 'file' }]);
  await settle(world, () => ended(world, id!));
  assert.equal(world.job(id!).status, 'error');
  assert.match(
    JSON.stringify(world.job(id!).ops[0]!.log),
    /create-disk-0.*was not rolled back: node n2 is lost/,
  );
  assert.equal(world.state.count('instances'), 0);
  assert.equal(world.state.count('steps'), 0);
  engine.stop();
});

/** Returns a cluster in which the instance web is held by a job that waits for ever. */
async function withHeldInstance(is_past_no_return: boolean) {
  const world = createFakeWorld();
  const endless = {
    ...opcodes.get('OP_TEST_DELAY'),
    locks: () => [{ name: 'instance/web', exclusive: true }],
    async run(ctx) {
      if (is_past_no_return) ctx.pointOfNoReturn();
      await ctx.until(() => false);
    },
  };
  const engine = createJobEngine(world.ports({}), new Map(opcodes).set('OP_TEST_DELAY', endless));
  world.onApplied(() => engine.wake());
  engine.start(1);
  const [created] = world.submit([create]);
  await settle(world, () => ended(world, created));
  const [holder] = world.submit([{ OP_ID: 'OP_TEST_DELAY', duration: 0 }]);
  await settle(world, () => world.job(holder).status === 'running');
  return { world, engine, holder };
}

test('the migration of a guest that is not working cancels the job that holds it', async () => {
  const { world, engine, holder } = await withHeldInstance(false);
  const op = { OP_ID: 'OP_INSTANCE_MIGRATE', instance_name: 'web', skein_repair: true };
  const repair = world.submitWith({ priority: repairPriority(op, true) }, op);
  await settle(world, () => ended(world, repair));
  assert.equal(world.job(holder).status, 'canceled');
  engine.stop();
});

test('a job that is past its point of no return holds a repair back only for a limited time', async () => {
  const { world, engine, holder } = await withHeldInstance(true);
  const repair = world.submitWith(
    {},
    { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web', skein_repair: true },
  );
  await settle(world, () => ended(world, repair));
  assert.equal(world.job(repair).status, 'success');
  assert.match(JSON.stringify(world.job(holder).ops[0].result), /has stopped waiting/);
  assert.ok(world.job(holder).end_timestamp - world.job(repair).received_timestamp >= 30);
  engine.stop();
});
