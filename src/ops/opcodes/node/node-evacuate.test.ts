/**
 * Tests the evacuation job: its refusals, its plan, failing moves and cancellation. Leader failures are
 * tested in ../../engine/resume.test.ts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Job, OpInput } from '../../../config/model.ts';
import { recordedChoices } from '../../planning/choices.ts';
import {
  createFakeWorld,
  type FakeWorld,
  type Hooks,
  leftovers,
  node_uuid,
} from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';
import { NodeCallError } from '../../types.ts';

const evacuate = (extra: Partial<OpInput> = {}): OpInput => ({
  OP_ID: 'OP_NODE_EVACUATE',
  node_name: 'n1',
  mode: 'all',
  ...extra,
});
const [n1, n2, n3] = [1, 2, 3].map(node_uuid) as [string, string, string];
const ownerOf = (world: FakeWorld, name: string) =>
  world.state.list('instances').find((instance) => instance.name === name)?.owner.node;
const on = (world: FakeWorld, node: string) =>
  world.state
    .list('instances')
    .flatMap(({ name, owner }) => (owner.node === node ? [name] : []))
    .sort();
const opOf = ({ ops }: Job): OpInput => ops[0]!.input;
/** Returns the failover and migration jobs in the order of their submission. */
const moves = (world: FakeWorld): readonly Job[] =>
  world.state
    .list('jobs')
    .filter((job) => ['OP_INSTANCE_FAILOVER', 'OP_INSTANCE_MIGRATE'].includes(opOf(job).OP_ID))
    .toSorted((a, b) => a.id - b.id);
const logOf = (world: FakeWorld, job: number) =>
  world.job(job).ops[0]!.log.map(([, , , text]) => String(text));

function begin(extra: Partial<OpInput>, prepare: (world: FakeWorld) => void, hooks: Hooks = {}) {
  const world = createFakeWorld();
  prepare(world);
  const engine = lead(world, 1, hooks);
  const [job] = world.submit([evacuate(extra)]);
  return { world, engine, job: job! };
}

/** Delays only the calls of the first move (job 2), so that a test can act before the second move. */
const unhurried: Hooks = {
  call: ({ key }) => (key.job === 2 ? new Promise((resolve) => setImmediate(resolve)) : undefined),
};

async function outcome(extra: Partial<OpInput>, prepare: (world: FakeWorld) => void) {
  const { world, engine, job } = begin(extra, prepare);
  await settle(world, () => ended(world, job));
  engine.stop();
  const { status, ops } = world.job(job);
  return { world, job, status, result: ops[0]!.result };
}

function message(result: unknown): string {
  return String((result as [string, [string, string]])[1][0]);
}

const web = (world: FakeWorld) => void world.addInstance('web');
const idle = (world: FakeWorld) => void world.addInstance('idle', { up: false });
const fixed = (world: FakeWorld) => void world.addInstance('fixed', { hypervisor: 'lxc' });

test('all leave, one job each, what ran runs on and what stood still does so; the node is not drained', async () => {
  const { world, status, result, job } = await outcome({}, (w) => {
    web(w);
    idle(w);
    w.addInstance('other', { node: n2, template: 'file' });
  });
  assert.equal(status, 'success', JSON.stringify(result));
  assert.deepEqual(on(world, n1), []);
  const children = moves(world);
  assert.deepEqual(result, { jobs: children.map(({ id }) => [true, id]), moved: 2 });
  assert.ok(children.every(({ status: ended_as }) => ended_as === 'success'));
  assert.deepEqual(
    children.map(({ reason }) => reason.at(-1)?.[1]),
    Array(2).fill(`evacuation ${job} of node n1`),
  );
  assert.deepEqual(
    children.map((child) => [
      opOf(child).OP_ID,
      opOf(child)['allow_failover'] ?? opOf(child)['allow_restart'],
    ]),
    [
      ['OP_INSTANCE_MIGRATE', false],
      ['OP_INSTANCE_FAILOVER', false],
    ],
  );
  assert.ok(!world.calls.some(({ verb }) => verb === 'instance.start'), 'nothing is started anew');
  assert.ok(world.nodes.get(ownerOf(world, 'web')!)!.guests.has('web'));
  assert.equal([...world.nodes.values()].filter(({ guests }) => guests.has('idle')).length, 0);
  assert.equal(world.state.get('nodes', n1)!.drained, false);
  assert.deepEqual(leftovers(world), []);
});

test('what cannot be migrated is stopped and started there, if that is allowed', async () => {
  const { world, status, job } = await outcome({ allow_restart: true }, (w) => {
    web(w);
    fixed(w);
  });
  assert.equal(status, 'success');
  assert.deepEqual(
    moves(world).map((child) => [
      opOf(child).OP_ID,
      opOf(child)['instance_name'],
      opOf(child)['allow_failover'],
    ]),
    [
      ['OP_INSTANCE_FAILOVER', 'fixed', undefined],
      ['OP_INSTANCE_MIGRATE', 'web', true],
    ],
  );
  const log = logOf(world, job).join('\n');
  assert.match(log, /moving instance fixed .* \(stop and restart\)\n/);
  assert.match(log, /moving instance web .* \(live migration\)/);
  assert.ok(world.nodes.get(ownerOf(world, 'fixed')!)!.guests.has('fixed'));
});

test('from a lost node nothing is migrated: that is said before anything happens', async () => {
  const { world, status, result } = await outcome({}, (w) => {
    web(w);
    w.apply({ type: 'node-health', time: 1, uuid: n1, health: 'lost', reason: 'silent', if_boot: 1 });
  });
  assert.equal(status, 'error');
  assert.match(message(result), /cannot be migrated: web; .*--allow-restart/);
  assert.deepEqual(moves(world), []);
});

test('each sees where the others go, and a drained node is left as well', async () => {
  const { world, status } = await outcome({}, (w) => {
    w.apply({ type: 'node-set', time: 1, uuid: n1, changes: { drained: true } });
    for (const name of ['a', 'b', 'c', 'd']) w.addInstance(name);
  });
  assert.equal(status, 'success');
  assert.deepEqual([on(world, n2).length, on(world, n3).length], [2, 2]);
});

test('second copies are made anew elsewhere, one after the other, and each is waited for', async () => {
  const world = createFakeWorld(4);
  for (const name of ['db', 'shop']) world.addInstance(name, { template: 'mirror' });
  world.addInstance('idle', { template: 'mirror', up: false });
  const mirrorOf = (name: string) => world.state.get('disks', `disk-${name}`)!.mirror!;
  const engine = lead(world, 1);
  const [job] = world.submit([evacuate({ node_name: 'n2', mode: 'secondary-only' })]);
  const replaced = () =>
    world.state
      .list('jobs')
      .filter((each) => opOf(each).OP_ID === 'OP_INSTANCE_REPLACE_DISKS' && each.status === 'success');
  const names = ['db', 'idle', 'shop'];
  const synced: string[] = [];
  const sync = () => {
    for (const name of names) {
      const { nodes, in_sync, epoch } = mirrorOf(name);
      if (nodes.includes(n2) || in_sync.length > 1) continue;
      // The other replicas are not moved until this one is in sync.
      const waiting = names.filter((other) => mirrorOf(other).nodes.includes(n2));
      assert.equal(waiting.length, names.length - synced.length - 1);
      assert.deepEqual(
        mirrorOf(name).kept?.map(({ node }) => node),
        [n2],
      );
      const uuid = `inst-${name}`;
      world.apply({
        type: 'mirror-in-sync',
        time: 1,
        uuid,
        if_epoch: 1,
        disk: `disk-${name}`,
        if_disk_epoch: epoch,
      });
      synced.push(name);
    }
  };
  await settle(world, () => replaced().length > 0);
  for (let turn = 0; turn < 3; turn++) await settle(world, () => true);
  sync();
  await settle(world, () => {
    sync();
    return ended(world, job!);
  });
  engine.stop();
  const { status, ops } = world.job(job!);
  assert.equal(status, 'success', JSON.stringify(ops[0]!.result));
  assert.deepEqual(synced.toSorted(), names);
  for (const name of ['db', 'shop', 'idle']) assert.ok(!mirrorOf(name).nodes.includes(n2), name);
  assert.deepEqual(leftovers(world), []);
});

test('everything goes to the node that was named, by name or uuid', async () => {
  for (const to of [{ remote_node: 'n2' }, { remote_node: 'n3', remote_node_uuid: n2 }]) {
    const { world, status } = await outcome(to, (w) => {
      web(w);
      idle(w);
    });
    assert.equal(status, 'success');
    assert.deepEqual(on(world, n2), ['idle', 'web']);
  }
});

test('what it refuses, it refuses before anything happens', async () => {
  const table: readonly (readonly [string, Partial<OpInput>, (w: FakeWorld) => void, RegExp])[] = [
    [
      'what runs and cannot be migrated, without leave',
      {},
      (w) => {
        web(w);
        fixed(w);
      },
      /these running instances cannot be migrated: fixed;.*--allow-restart/,
    ],
    [
      'local disks',
      { allow_restart: true },
      (w) => {
        web(w);
        w.addInstance('db', { template: 'file', up: false });
      },
      /^Unable to evacuate instances db \(Instances of type file cannot be relocated\)$/,
    ],
    [
      'no room where it is to go',
      { remote_node: 'n2' },
      (w) => {
        const uuid = w.addInstance('idle');
        w.apply({
          type: 'instance-set',
          time: 1,
          uuid,
          if_epoch: null,
          changes: { beparams: { maxmem: 7000 } },
        });
      },
      /^Unable to evacuate instances idle \(n2: needs 7000 MiB of memory, has \d+ MiB free/,
    ],
    [
      'a rule by tags',
      { allow_restart: true },
      (w) => {
        const uuid = w.addInstance('web');
        w.apply({ type: 'tags', time: 1, kind: 'instance', uuid, add: ['skein:node:must:n1'], remove: [] });
      },
      /^Unable to evacuate instances web \(n2: .*; n3: .*\)$/,
    ],
    ['to itself', { remote_node: 'n1' }, idle, /node n1 is the node being evacuated/],
    [
      'to a drained node',
      { remote_node: 'n2' },
      (w) => {
        idle(w);
        w.apply({ type: 'node-set', time: 1, uuid: n2, changes: { drained: true } });
      },
      /node n2 is drained/,
    ],
    ['to nowhere', { remote_node: 'n9' }, idle, /there is no node "n9"/],
    ['of nothing', { node_name: 'n9' }, idle, /there is no node "n9"/],
  ];
  for (const [what, extra, prepare, text] of table) {
    const { world, status, result } = await outcome(extra, prepare);
    assert.equal(status, 'error', what);
    assert.match(message(result), text, what);
    assert.deepEqual([moves(world).length, world.calls.length], [0, 0], what);
  }
});

test('another allocator is refused by name, the built-in one is not; what else Ganeti sends is taken', async () => {
  const other = createFakeWorld();
  const engine = lead(other, 1);
  const [job] = other.submit([evacuate({ iallocator: 'mine' })]);
  await settle(other, () => ended(other, job!));
  engine.stop();
  assert.match(message(other.job(job!).ops[0]!.result), /invalid iallocator "mine": expected hail/);
  const ganetis = { early_release: true, ignore_soft_errors: null, iallocator: 'hail', dry_run: false };
  assert.equal((await outcome(ganetis, idle)).status, 'success');
  assert.equal(
    (await outcome({ ...ganetis, iallocator: null, mode: 'primary-only' }, idle)).status,
    'success',
  );
});

test('secondaries: there are none, and it says so', async () => {
  const { world, status, result, job } = await outcome({ mode: 'secondary-only' }, web);
  assert.deepEqual([status, result], ['success', { jobs: [], moved: 0 }]);
  assert.deepEqual(on(world, n1), ['web']);
  assert.match(logOf(world, job).join('\n'), /node n1 has no secondary replicas/);
  const empty = await outcome({}, () => undefined);
  assert.deepEqual(empty.result, { jobs: [], moved: 0 });
});

test('it ends at the first move that fails, and says how far it came', async () => {
  const { world, engine, job } = begin(
    {},
    (w) => {
      for (const name of ['a', 'b', 'c']) w.addInstance(name);
    },
    {
      call: ({ verb, args }) => {
        if (verb === 'instance.send' && args.instance === 'inst-b')
          throw new NodeCallError('failed', 'no room in the cellar');
      },
    },
  );
  await settle(world, () => ended(world, job));
  engine.stop();
  assert.equal(world.job(job).status, 'error');
  assert.match(
    message(world.job(job).ops[0]!.result),
    /^job \d+ failed to move instance b from n1 to n\d: .*no room in the cellar.*; moved 1 of 3 instances$/,
  );
  assert.deepEqual(on(world, n1), ['b', 'c']);
  assert.equal(moves(world).length, 2);
});

test('canceled, it ends before the next move, and what was moved stays', async () => {
  const { world, engine, job } = begin(
    {},
    (w) => {
      for (const name of ['a', 'b', 'c']) w.addInstance(name);
    },
    unhurried,
  );
  await settle(world, () => moves(world).length === 1);
  world.apply({ type: 'job-cancel', time: 3, job });
  await settle(world, () => ended(world, job));
  engine.stop();
  assert.equal(world.job(job).status, 'canceled');
  assert.deepEqual(on(world, n1), ['b', 'c']);
  assert.deepEqual(
    moves(world).map(({ status }) => status),
    ['success'],
  );
  assert.match(logOf(world, job).join('\n'), /canceled: moved 1 of 3 instances/);
});

test('what is gone when its turn comes is left out; what was started meanwhile is migrated or not moved', async () => {
  const first = (hypervisor: 'fake' | 'lxc') => (world: FakeWorld) => {
    for (const name of ['a', 'b']) world.addInstance(name, { up: false, hypervisor });
  };
  const gone = begin({}, first('fake'), unhurried);
  await settle(gone.world, () => moves(gone.world).length === 1);
  const [removal] = gone.world.submit([{ OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'b' }]);
  await settle(gone.world, () => ended(gone.world, gone.job) && ended(gone.world, removal!));
  gone.engine.stop();
  assert.deepEqual(
    [gone.world.job(gone.job).status, (gone.world.job(gone.job).ops[0]!.result as { moved: number }).moved],
    ['success', 1],
  );

  const started = async (hypervisor: 'fake' | 'lxc') => {
    const { world, engine, job } = begin({}, first(hypervisor), unhurried);
    await settle(world, () => moves(world).length === 1);
    world.submit([{ OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'b' }]);
    await settle(world, () => ended(world, job));
    engine.stop();
    return { world, result: world.job(job).ops[0]!.result };
  };
  const kept = await started('lxc');
  assert.match(
    message(kept.result),
    /an instance was started during the evacuation: .*these running instances cannot be migrated: b;.*; moved 1 of 2 instances/,
  );
  assert.deepEqual(on(kept.world, n1), ['b']);
  const live = await started('fake');
  assert.deepEqual(on(live.world, n1), []);
  assert.equal(opOf(moves(live.world)[1]!).OP_ID, 'OP_INSTANCE_MIGRATE');
});

test('a second one of the same node waits for the first; one job at a time is enough for both', async () => {
  const { world, engine, job } = begin({}, (w) => {
    idle(w);
    w.apply({ type: 'cluster-set', time: 1, changes: { max_running_jobs: 1 } });
  });
  const [second] = world.submit([evacuate()]);
  await settle(world, () => ended(world, second!));
  engine.stop();
  assert.deepEqual([world.job(job).status, world.job(second!).status], ['success', 'success']);
  assert.deepEqual(world.job(second!).ops[0]!.result, { jobs: [], moved: 0 });
});

test('while it is under way its plan counts as chosen, for each instance until that has gone', async () => {
  const { world, engine, job } = begin({ remote_node: 'n2' }, (w) => {
    for (const name of ['a', 'b']) w.addInstance(name, { up: false });
  });
  const seen: string[] = [];
  world.onApplied(() => {
    const chosen = recordedChoices(world.state)
      .flatMap((choice) => (choice.kind === 'move' && choice.job === job ? [choice.instance] : []))
      .sort()
      .join(' ');
    if (seen.at(-1) !== chosen) seen.push(chosen);
  });
  await settle(world, () => ended(world, job));
  engine.stop();
  assert.deepEqual(seen, ['', 'inst-a inst-b', 'inst-b', '']);
});

test('drained: what left comes back, where it can; what could not is named, and tried again', async () => {
  const { world, status } = await outcome({ mode: 'primary-only', skein_drain: true }, (w) => {
    web(w);
    idle(w);
  });
  assert.equal(status, 'success');
  assert.equal(world.state.get('nodes', n1)!.drained, true);
  // Draining the instance's new node does not change the node to which it will return.
  const next = ownerOf(world, 'web')!;
  const name = world.state.get('nodes', next)!.name;
  const run = async (term: number, op: OpInput) => {
    const engine = lead(world, term, {
      call: ({ verb, node }) => {
        if (term === 4 && verb === 'instance.receive' && node === n1)
          throw new NodeCallError('failed', 'no bridge');
      },
    });
    const [job] = world.submit([op]);
    await settle(world, () => ended(world, job!));
    engine.stop();
    return world.job(job!);
  };
  await run(2, { OP_ID: 'OP_NODE_EVACUATE', node_name: name, mode: 'all', skein_drain: true });
  assert.notEqual(ownerOf(world, 'web'), next);
  assert.deepEqual((await run(3, { OP_ID: 'OP_NODE_UNDRAIN', node_name: name })).ops[0]!.result, {
    moved: 0,
  });

  const undrain = { OP_ID: 'OP_NODE_UNDRAIN', node_name: 'n1' };
  const failed = await run(4, undrain);
  assert.match(
    message(failed.ops[0]!.result),
    /^could not move 1 of 2 instances back to node n1: web \(job \d+: .*no bridge/,
  );
  assert.equal(world.state.get('nodes', n1)!.drained, false);
  assert.deepEqual(on(world, n1), ['idle']);
  assert.deepEqual((await run(5, undrain)).ops[0]!.result, { moved: 1 });
  assert.deepEqual(on(world, n1), ['idle', 'web']);
  assert.deepEqual(leftovers(world), []);
});

for (const [what, op, told] of [
  [
    'fills',
    { OP_ID: 'OP_NODE_UNDRAIN' },
    /^interrupted because node n1 is shutting down.* moved back 0 of 2 instances/,
  ],
  ['empties', { OP_ID: 'OP_NODE_EVACUATE', mode: 'all' }, /failed to move instance api .*: it was canceled/],
] as const)
  test(`who ${what} a node gives way when its host is shut down`, async () => {
    const { world } = await outcome({ skein_drain: true }, (w) => {
      w.addInstance('api');
      w.addInstance('web');
    });
    if (what === 'empties') {
      const engine = lead(world, 2);
      const [back] = world.submit([{ OP_ID: 'OP_NODE_UNDRAIN', node_name: 'n1' }]);
      await settle(world, () => ended(world, back!));
      engine.stop();
    }
    let down = 0;
    const engine = lead(world, 3, {
      async call({ verb }) {
        if (verb !== 'instance.send' || down !== 0) return;
        [down = 0] = world.submit([{ OP_ID: 'OP_NODE_GO_DOWN', node_name: 'n1', time_limit: 0 }]);
        // The migration hangs until its job is canceled.
        while (!world.state.list('jobs').some((job) => job.cancel_requested))
          await new Promise((resolve) => setImmediate(resolve));
      },
    });
    const [job] = world.submit([{ ...op, node_name: 'n1' }]);
    await settle(world, () => down !== 0 && ended(world, down) && ended(world, job!));
    engine.stop();
    assert.match(message(world.job(job!).ops[0]!.result), told);
    assert.equal(world.job(down).status, 'success');
    assert.deepEqual([...world.nodes.get(n1)!.guests], []);
    assert.deepEqual(leftovers(world), []);
  });

test('undrained after a long absence: a guest is left alone until its copy there is up to date', async () => {
  const world = createFakeWorld();
  const { now_ms } = world.ports();
  const uuid = world.addInstance('twin', { template: 'mirror' });
  const there = node_uuid(2);
  const disk = 'disk-twin';
  world.apply({ type: 'instance-set', time: 1, uuid, if_epoch: null, changes: { home: there } });
  world.apply({ type: 'mirror-alone', time: 1, uuid, if_epoch: 1, disks: [{ uuid: disk, if_epoch: 1 }] });
  const engine = lead(world, 1);
  const [job] = world.submit([{ OP_ID: 'OP_NODE_UNDRAIN', node_name: 'n2' }]);
  await settle(world, () => now_ms() > 60_000);
  const begun = world.state.list('jobs').flatMap(({ ops }) => ops.map(({ input }) => input.OP_ID));
  assert.ok(!begun.includes('OP_INSTANCE_MIGRATE'), 'its job would keep the instance to itself meanwhile');
  const if_disk_epoch = world.state.get('disks', disk)!.mirror!.epoch;
  world.apply({ type: 'mirror-in-sync', time: 1, uuid, if_epoch: 1, disk, if_disk_epoch });
  await settle(world, () => ended(world, job!));
  engine.stop();
  assert.deepEqual([world.job(job!).ops[0]!.result, ownerOf(world, 'twin')], [{ moved: 1 }, there]);
});

test('an undrain waits for the resync of a stopped instance too', async () => {
  const world = createFakeWorld();
  const uuid = world.addInstance('twin', { template: 'mirror', up: false });
  const [there, disk] = [node_uuid(2), 'disk-twin'];
  world.apply({ type: 'instance-set', time: 1, uuid, if_epoch: null, changes: { home: there } });
  world.apply({ type: 'mirror-alone', time: 1, uuid, if_epoch: 1, disks: [{ uuid: disk, if_epoch: 1 }] });
  const engine = lead(world, 1);
  const [job] = world.submit([{ OP_ID: 'OP_NODE_UNDRAIN', node_name: 'n2' }]);
  await settle(world, () => world.ports().now_ms() > 5_000 || ended(world, job!));
  assert.equal(world.job(job!).status, 'running');
  const if_disk_epoch = world.state.get('disks', disk)!.mirror!.epoch;
  world.apply({ type: 'mirror-in-sync', time: 1, uuid, if_epoch: 1, disk, if_disk_epoch });
  await settle(world, () => ended(world, job!));
  engine.stop();
  assert.deepEqual([world.job(job!).ops[0]!.result, ownerOf(world, 'twin')], [{ moved: 1 }, there]);
});

test('undrained without a return: what left belongs where it is', async () => {
  const { world } = await outcome({ skein_drain: true }, web);
  const engine = lead(world, 2);
  const undrain = (extra: object) =>
    world.submit([{ OP_ID: 'OP_NODE_UNDRAIN', node_name: 'n1', ...extra }])[0]!;
  const stays = undrain({ move_back: false });
  await settle(world, () => ended(world, stays));
  const later = undrain({});
  await settle(world, () => ended(world, later));
  engine.stop();
  assert.deepEqual(world.job(later).ops[0]!.result, { moved: 0 });
  assert.deepEqual(on(world, n1), []);
});

test('a drain that cannot be done whole changes nothing', async () => {
  const { world, status } = await outcome({ skein_drain: true }, (w) => {
    web(w);
    fixed(w);
  });
  assert.equal(status, 'error');
  assert.equal(world.state.get('nodes', n1)!.drained, false);
  assert.deepEqual(on(world, n1), ['fixed', 'web']);
});

test('what has mirrored disks is migrated to its second copy, if that is up to date', async () => {
  const mirrored = (in_sync: boolean) => (w: FakeWorld) => {
    w.addInstance('twin', { template: 'mirror' });
    const disks = [{ uuid: 'disk-twin', if_epoch: 1 }];
    if (!in_sync) w.apply({ type: 'mirror-alone', time: 1, uuid: 'inst-twin', if_epoch: 1, disks });
  };
  const good = await outcome({ mode: 'primary-only' }, mirrored(true));
  assert.equal(good.status, 'success', JSON.stringify(good.result));
  assert.equal(ownerOf(good.world, 'twin'), n2);
  assert.deepEqual(
    moves(good.world).map((job) => opOf(job).OP_ID),
    ['OP_INSTANCE_MIGRATE'],
  );
  const behind = await outcome({ mode: 'primary-only' }, mirrored(false));
  assert.equal(behind.status, 'error');
  assert.match(message(behind.result), /twin \(its replica on node n2 is out of sync\)/);
});

test('who waits for the whole cluster meanwhile does not keep its moves from beginning', async () => {
  const { world, engine, job } = begin({}, web);
  const [destroy] = world.submit([{ OP_ID: 'OP_CLUSTER_DESTROY' }]);
  await settle(world, () => ended(world, job) && ended(world, destroy!));
  engine.stop();
  assert.deepEqual([world.job(job).status, world.job(destroy!).status], ['success', 'error']);
});

test('a drain and a rebalance make the moves that they are given, and stop if those are out of date', async () => {
  for (const op of [evacuate(), { OP_ID: 'OP_BALANCE_RUN' }]) {
    for (const to of ['n2', 'n3']) {
      const world = createFakeWorld();
      web(world);
      const engine = lead(world, 1);
      const jobs = [];
      for (const target of [to, 'n9']) {
        const [job] = world.submit([{ ...op, skein_moves: [['web', 'n1', target]] }]);
        await settle(world, () => ended(world, job!));
        jobs.push(world.job(job!));
      }
      engine.stop();
      assert.deepEqual(
        [jobs[0]!.status, moves(world).map((child) => opOf(child)['target_node'])],
        ['success', [to]],
      );
      assert.match(message(jobs[1]!.ops[0]!.result), op.OP_ID === 'OP_BALANCE_RUN' ? /out of date/ : /n9/);
    }
  }
});
