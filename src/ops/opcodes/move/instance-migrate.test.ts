/**
 * Tests that a live migration which fails at any step leaves the guest running. Leader failures are tested in
 * ../../engine/resume.test.ts.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../../config/model.ts';
import {
  createFakeWorld,
  type FakeWorld,
  type Hooks,
  leftovers,
  node_uuid,
} from '../../testing/fake-world.ts';
import { ended, lead, runOp, settle } from '../../testing/harness.ts';
import { NodeCallError } from '../../types.ts';

const migrate = (extra: Partial<OpInput> = {}): OpInput => ({
  OP_ID: 'OP_INSTANCE_MIGRATE',
  instance_name: 'web',
  target_node: 'n3',
  ...extra,
});
const [n1, n2, n3] = [1, 2, 3].map(node_uuid) as [string, string, string];
const web = (world: FakeWorld) => world.state.list('instances').find(({ name }) => name === 'web')!;
const runsOn = (world: FakeWorld) =>
  [...world.nodes].filter(([, node]) => node.guests.has('web')).map(([uuid]) => uuid);

async function outcome(extra: Partial<OpInput>, hooks: Hooks = {}, prepare?: (world: FakeWorld) => void) {
  const world = createFakeWorld();
  world.addInstance('web');
  prepare?.(world);
  const engine = lead(world, 1, hooks);
  const [job] = world.submit([migrate(extra)]);
  await settle(world, () => ended(world, job!));
  engine.stop();
  const { status, ops } = world.job(job!);
  const { result, log } = ops[0]!;
  return { world, status, text: JSON.stringify(result), log: log.map(([, , , text]) => String(text)) };
}

const failing =
  (verb: string): NonNullable<Hooks['call']> =>
  (call) => {
    if (call.verb === verb && !call.key.undo) throw new NodeCallError('failed', 'the wire is cut');
  };

for (const verb of ['instance.describe', 'node.check', 'instance.receive', 'instance.send']) {
  test(`when ${verb} fails the guest runs on where it was, and nothing is left elsewhere`, async () => {
    const { world, status, text } = await outcome({}, { call: failing(verb) });
    assert.equal(status, 'error');
    assert.match(text, /the wire is cut/);
    assert.deepEqual(runsOn(world), [n1]);
    assert.deepEqual([web(world).owner.epoch, web(world).migration], [1, undefined]);
    assert.deepEqual(leftovers(world), []);
  });
}

test('a target that restarts while the state is sent gets nothing; the next epoch was never named before', async () => {
  let restart: () => void = () => undefined;
  const { world, status, text } = await outcome(
    {},
    {
      proposal: (command) => {
        if (command.type === 'step-end' && command.commands.some(({ type }) => type === 'instance-owner'))
          restart();
        return 'apply';
      },
    },
    (made) => {
      restart = () => void made.apply({ type: 'node-boot', time: 2, uuid: n3, boot: 2 });
    },
  );
  assert.equal(status, 'error');
  assert.match(text, /boot 2: expected 1/);
  assert.deepEqual(runsOn(world), [n1]);
  assert.equal(web(world).migration, undefined);
  // The failed attempt may have left a process with epoch 2 behind, so the next attempt uses epoch 3.
  const engine = lead(world, 2);
  const [again] = world.submit([migrate({ target_node: 'n2' })]);
  await settle(world, () => ended(world, again!));
  engine.stop();
  assert.deepEqual(web(world).owner, { node: n2, boot: 1, epoch: 3 });
  assert.deepEqual(runsOn(world), [n2]);
});

test('a copy that does not go on is restarted on its node, and the job fails', async () => {
  const { world, status, text } = await outcome({}, { call: failing('instance.arrive') });
  assert.equal(status, 'error');
  assert.deepEqual(runsOn(world), [n3]);
  assert.match(text, /could not resume on node n3 and was restarted there/);
  assert.deepEqual(leftovers(world), []);
});

test('what does not run is refused, or fails over where that is allowed', async () => {
  const stop = (world: FakeWorld) => void world.nodes.get(n1)!.guests.clear();
  const refused = await outcome({}, {}, stop);
  assert.match(refused.text, /is not running on node n1; use skein instance failover/);
  const allowed = await outcome({ allow_failover: true }, {}, stop);
  assert.equal(allowed.status, 'success', allowed.text);
  assert.deepEqual(runsOn(allowed.world), [n3]);
  assert.equal(web(allowed.world).owner_log.at(-1)?.evidence.kind, 'stopped');
});

test('a guest that has just arrived, and is in no report yet, is neither refused nor restarted', async () => {
  const world = createFakeWorld();
  world.addInstance('web');
  const reports = new Map([n1, n2, n3].map((node) => [node, world.ports({}).live(node)]));
  const engine = lead(world, 1, { live: (node) => reports.get(node) });
  for (const move of [{}, { target_node: 'n2', allow_failover: true }, { target_node: 'n1' }]) {
    assert.equal(await runOp(world, migrate(move)), null);
    assert.equal(web(world).owner_log.at(-1)?.evidence.kind, 'migrated');
  }
  engine.stop();
  assert.deepEqual(runsOn(world), [n1]);
});

test('what a dead job has left behind is cleaned up on demand, and does not keep others from migrating', async () => {
  const left = (world: FakeWorld) => {
    const { uuid } = web(world);
    world.apply({ type: 'migration-begin', time: 1, uuid, if_epoch: 1, node: n2, boot: 1, job: 99 });
  };
  const cleaned = await outcome({ cleanup: true }, {}, left);
  assert.equal(cleaned.status, 'success', cleaned.text);
  assert.equal(web(cleaned.world).migration, undefined);
  assert.deepEqual(runsOn(cleaned.world), [n1]);
  const moved = await outcome({}, {}, left);
  assert.deepEqual(runsOn(moved.world), [n3]);
  assert.equal(web(moved.world).owner.epoch, 3);
  const nothing = await outcome({ cleanup: true });
  assert.ok(nothing.log.some((line) => /instance web has no unfinished migration/.test(line)));
});

test('bad parameters are refused before anything happens', async () => {
  const table: readonly (readonly [Partial<OpInput>, RegExp])[] = [
    [{ live: true, mode: 'live' }, /live=true and mode=live cannot be combined/],
    [{ mode: 'quick' }, /mode.*quick.*live/],
    [{ target_node: 'n9' }, /there is no node .*n9/],
    [{ target_node: 'n1' }, /is already on node n1/],
  ];
  for (const [extra, message] of table) {
    const { world, text } = await outcome(extra);
    assert.match(text, message);
    assert.deepEqual(runsOn(world), [n1]);
  }
});

test('disks of its node go along, and are on one node in the end', async () => {
  const local = (verb: string | null) => {
    const world = createFakeWorld();
    world.addInstance('web', { template: 'file' });
    const engine = lead(world, 1, verb === null ? {} : { call: failing(verb) });
    const [job] = world.submit([migrate({ target_node: null })]);
    return { world, engine, job: job! };
  };
  const disksOf = (world: FakeWorld) =>
    [...world.nodes].filter(([, node]) => node.disks.size > 0).map(([uuid]) => uuid);
  const moved = local(null);
  await settle(moved.world, () => ended(moved.world, moved.job));
  moved.engine.stop();
  const { owner } = web(moved.world);
  assert.notEqual(owner.node, n1);
  assert.deepEqual([runsOn(moved.world), disksOf(moved.world)], [[owner.node], [owner.node]]);
  for (const verb of ['instance.receive', 'instance.send']) {
    const failed = local(verb);
    await settle(failed.world, () => ended(failed.world, failed.job));
    failed.engine.stop();
    assert.deepEqual([runsOn(failed.world), disksOf(failed.world)], [[n1], [n1]]);
    assert.deepEqual(leftovers(failed.world), []);
  }
});

test('of disks whose own copies have answered errors only the other copies count from then on', async () => {
  for (const disks_failed of [false, true]) {
    const { status, world } = await outcome({}, {}, (w) => Object.assign(w.nodes.get(n1)!, { disks_failed }));
    assert.equal(status, 'success');
    // `alone` is part of the command that is proposed together with the end of the step.
    assert.equal(JSON.stringify(world.proposals).includes('"alone":true'), disks_failed);
  }
});

test('always_failover: it is stopped and started there, whoever asks', async () => {
  const { status, world, log } = await outcome({}, {}, (w) =>
    w.apply({
      type: 'instance-set',
      time: 1,
      uuid: 'inst-web',
      if_epoch: null,
      changes: { beparams: { always_failover: true } },
    }),
  );
  assert.equal(status, 'success');
  assert.match(log.join('\n'), /has always_failover set; failing over instead/);
  assert.match(JSON.stringify(world.job(1).ops[0]!.result), /^{"restarted":".*always_failover/);
  assert.deepEqual(runsOn(world), [n3]);
  assert.ok(!world.calls.some(({ verb }) => verb === 'instance.send'));
});

const with_postcopy = (world: FakeWorld) =>
  world.apply({
    type: 'instance-set',
    time: 1,
    uuid: 'inst-web',
    if_epoch: null,
    changes: { hvparams: { migration_caps: 'xbzrle:postcopy-ram' } },
  });
const capabilitiesOf = (world: FakeWorld) => {
  const { limits } = world.calls.find(({ verb }) => verb === 'instance.send')!.args as {
    limits: { capabilities: readonly string[] };
  };
  return limits.capabilities;
};

test('post-copy: its former process is needed until all of its memory has come', async () => {
  let needed: unknown;
  let seen: FakeWorld;
  const call: NonNullable<Hooks['call']> = ({ verb }) => {
    if (verb === 'instance.send-rest') needed = web(seen).memory_from;
  };
  const { status, world, text } = await outcome({}, { call }, (made) => {
    seen = made;
    with_postcopy(made);
  });
  assert.equal(status, 'success', text);
  assert.deepEqual(needed, { node: n1, boot: 1, epoch: 1, job: 1 });
  assert.deepEqual([runsOn(world), web(world).owner.epoch, web(world).memory_from], [[n3], 2, undefined]);
  assert.deepEqual(leftovers(world), []);
});

test('post-copy: without the rest of its memory it is started anew under another epoch, and the job fails', async () => {
  const { status, world, text, log } = await outcome({}, { call: failing('instance.send-rest') }, (made) => {
    with_postcopy(made);
    Object.assign(made.nodes.get(n3)!, { torn: true });
  });
  assert.equal(status, 'error');
  assert.match(
    text,
    /memory transfer from node n1 failed .*the wire is cut.*restart(ed|ing it) from its disks/,
  );
  assert.ok(log.some((line) => /restart(ed|ing it) from its disks/.test(line)));
  assert.deepEqual([runsOn(world), web(world).owner.epoch, web(world).memory_from], [[n3], 3, undefined]);
});

test('post-copy: a rollback ends the transfer before it kills the target', async () => {
  const { status, world } = await outcome({}, { call: failing('instance.send') }, with_postcopy);
  assert.equal(status, 'error');
  assert.deepEqual(world.calls.map(({ verb }) => verb).slice(-3), [
    'instance.stay',
    'instance.unreceive',
    'instance.stay',
  ]);
  assert.deepEqual([runsOn(world), leftovers(world)], [[n1], []]);
});

test('post-copy: one that does not go on is started anew, and needs no memory', async () => {
  const { status, world } = await outcome({}, { call: failing('instance.arrive') }, with_postcopy);
  assert.equal(status, 'error');
  assert.deepEqual([runsOn(world), web(world).memory_from], [[n3], undefined]);
  assert.ok(!world.calls.some(({ verb }) => verb === 'instance.send-rest'));
});

test('post-copy: what was sent is there, whether its new host answers or not; if neither does, that is said', async () => {
  const { status } = await outcome({}, { call: failing('instance.is-whole') }, with_postcopy);
  assert.equal(status, 'success');
  const neither: NonNullable<Hooks['call']> = (call, count) => {
    failing('instance.send-rest')(call, count);
    failing('instance.is-whole')(call, count);
  };
  const unknown = await outcome({}, { call: neither }, with_postcopy);
  assert.match(unknown.text, /from node n1 may be incomplete .* reboot the instance if it hangs/);
  assert.deepEqual([runsOn(unknown.world), web(unknown.world).memory_from], [[n3], undefined]);
});

test('post-copy: what has come after all is enough, whatever became of the former host', async () => {
  const { status, world } = await outcome({}, { call: failing('instance.send-rest') }, with_postcopy);
  assert.equal(status, 'success');
  assert.deepEqual([runsOn(world), web(world).owner.epoch, web(world).memory_from], [[n3], 2, undefined]);
});

test('no post-copy where the guest is to stand still, nor where its target cannot: that is said, and all is sent first', async () => {
  const still = await outcome({ mode: 'non-live' }, {}, with_postcopy);
  assert.deepEqual(capabilitiesOf(still.world), ['xbzrle']);
  const refused = await outcome({}, {}, (made) => {
    with_postcopy(made);
    Object.assign(made.nodes.get(n3)!, { no_postcopy: 'no userfaultfd' });
  });
  assert.equal(refused.status, 'success');
  assert.deepEqual(capabilitiesOf(refused.world), ['xbzrle']);
  assert.ok(refused.log.some((line) => /not using post-copy for instance web: no userfaultfd/.test(line)));
});

test('no post-copy with disks that go along: that is said before anything is sent', async () => {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'file' });
  with_postcopy(world);
  const engine = lead(world, 1);
  const [job] = world.submit([migrate({ target_node: null })]);
  await settle(world, () => ended(world, job!));
  engine.stop();
  assert.equal(world.job(job!).status, 'success');
  assert.deepEqual(capabilitiesOf(world), ['xbzrle']);
  assert.match(
    JSON.stringify(world.job(job!).ops[0]!.log),
    /not using post-copy for instance web: its disks are copied with it/,
  );
});

test('a guest that is in no report yet waits for its second copy, also under the next leader', async () => {
  const world = createFakeWorld();
  const of = { time: 1, uuid: world.addInstance('web', { template: 'mirror' }), if_epoch: 1 };
  const epoch = () => world.state.get('disks', 'disk-web')!.mirror!.epoch;
  world.apply({ type: 'mirror-alone', ...of, disks: [{ uuid: 'disk-web', if_epoch: epoch() }] });
  const { live } = world.ports({});
  const first = lead(world, 1, { live: (node) => ({ ...live(node)!, guests: [] }) });
  let waits = false;
  first.onProgress(({ progress }) => {
    waits ||= progress.text.startsWith('waits: the secondary replica');
  });
  const [job] = world.submit([migrate({ target_node: 'n2' })]);
  await settle(world, () => waits);
  first.stop();
  const second = lead(world, 2);
  world.apply({ type: 'mirror-in-sync', ...of, disk: 'disk-web', if_disk_epoch: epoch() });
  await settle(world, () => ended(world, job!));
  second.stop();
  assert.deepEqual([world.job(job!).status, runsOn(world)], ['success', [n2]]);
});
