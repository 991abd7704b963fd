/**
 * Tests converting an instance to another disk template: what is refused up front, and what remains after a
 * failure at each step.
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
import { ended, lead, settle } from '../../testing/harness.ts';
import { NodeCallError } from '../../types.ts';

const modify = (more: Readonly<Record<string, unknown>>): OpInput => ({
  OP_ID: 'OP_INSTANCE_SET_PARAMS',
  instance_name: 'web',
  ...more,
});

async function run(world: FakeWorld, op: OpInput, hooks: Hooks = {}) {
  const engine = lead(world, 1, hooks);
  const [id] = world.submit([op]);
  await settle(world, () => ended(world, id!));
  engine.stop();
  const { status, ops } = world.job(id!);
  return { status, result: JSON.stringify(ops[0]!.result), log: JSON.stringify(ops[0]!.log) };
}

test('below feature level 6, a running instance does not get mirrored disks', async () => {
  const world = createFakeWorld();
  world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 5 } });
  world.addInstance('web', { template: 'file', up: true });
  const op = { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', disk_template: 'mirror' };
  assert.match((await run(world, op)).result, /web is running and must be stopped/);
});

test('a live conversion promises protection only with three hosts', async () => {
  for (const nodes of [2, 3]) {
    const world = createFakeWorld(nodes);
    world.addInstance('web', { template: 'file', up: true });
    const { log } = await run(
      world,
      modify({ disk_template: 'mirror', remote_node: 'n2', wait_for_sync: false }),
    );
    assert.deepEqual(
      [/is protected once/.test(log), /needs three hosts/.test(log)],
      [nodes === 3, nodes === 2],
      log,
    );
  }
});

test('refused, and nothing is touched', async () => {
  const cases: readonly (readonly [string, boolean, Readonly<Record<string, unknown>>, RegExp])[] = [
    ['sharedfile', true, { disk_template: 'mirror' }, /web is running and must be stopped/],
    ['mirror', true, { disk_template: 'file' }, /must be stopped.*: disk template mirror is replicated/],
    ['file', false, { disk_template: 'file' }, /already has disk template file.*wrong_input/],
    ['diskless', false, { disk_template: 'file' }, /template diskless, so it has no disks/],
    ['file', false, { disk_template: 'diskless' }, /"diskless.*expected one of file, sharedfile, mirror/],
    ['file', false, { disk_template: 'zfs' }, /"zfs.*expected one of file, sharedfile, mirror/],
    ['mirror', false, { disk_template: 'file', remote_node: 'n2' }, /n2 is only valid when/],
    ['file', false, { remote_node: 'n2' }, /n2 is only valid when converting to the disk template mirror/],
    [
      'file',
      false,
      { disk_template: 'mirror', remote_node: 'n1' },
      /n1 is the primary node .*choose another.*wrong_state/,
    ],
    ['file', false, { disk_template: 'mirror', remote_node: 'n9' }, /there is no node .*n9/],
    [
      'file',
      false,
      { disk_template: 'mirror', beparams: { vcpus: 2 } },
      /cannot be combined with other changes/,
    ],
  ];
  for (const [template, up, more, expected] of cases) {
    const world = createFakeWorld();
    world.addInstance('web', { template, up });
    const before = JSON.stringify([world.state.list('instances'), world.state.list('disks')]);
    const { status, result } = await run(world, modify(more));
    assert.equal(status, 'error', result);
    assert.match(result, expected);
    assert.equal(JSON.stringify([world.state.list('instances'), world.state.list('disks')]), before);
    assert.deepEqual(world.calls, []);
  }
});

test('a policy and the enabled templates are kept to; a policy can be set aside', async () => {
  const prepared = (): FakeWorld => {
    const world = createFakeWorld();
    world.addInstance('web', { template: 'file', up: false });
    const ipolicy = { 'disk-templates': ['file'] };
    world.apply({ type: 'group-set', time: 1, uuid: 'group-1', changes: { ipolicy } });
    return world;
  };
  const refused = await run(prepared(), modify({ disk_template: 'mirror' }));
  assert.match(refused.result, /disk template mirror is not allowed in group default/);
  const ignored = await run(prepared(), modify({ disk_template: 'mirror', ignore_ipolicy: true }));
  assert.equal(ignored.status, 'success', ignored.result);
  assert.match(ignored.log, /not allowed in group default.*ignored as requested/);
  const world = prepared();
  world.apply({ type: 'cluster-set', time: 1, changes: { enabled_disk_templates: ['file'] } });
  const disabled = await run(world, modify({ disk_template: 'sharedfile' }));
  assert.match(disabled.result, /sharedfile is not enabled: expected one of file.*wrong_state/);
});

test('N+1: told, or refused where the cluster says so; a second node without the room is refused', async () => {
  const prepared = (admission: 'warn' | 'refuse'): FakeWorld => {
    const world = createFakeWorld(2);
    world.apply({ type: 'cluster-set', time: 1, changes: { admission } });
    const beparams = { maxmem: 4_000, minmem: 4_000 };
    for (const [name, node, up] of [
      ['web', node_uuid(1), false],
      ['big', node_uuid(2), true],
    ] as const) {
      const uuid = world.addInstance(name, { template: 'file', node, up });
      world.apply({ type: 'instance-set', time: 1, uuid, if_epoch: null, changes: { beparams } });
    }
    return world;
  };
  const op = modify({ disk_template: 'mirror', remote_node: 'n2' });
  const unsafe = /if node n1 failed, web needs 4000 MiB of memory/;
  const warned = await run(prepared('warn'), op);
  assert.equal(warned.status, 'success', warned.result);
  assert.match(warned.log, unsafe);
  const refused = await run(prepared('refuse'), op);
  assert.equal(refused.status, 'error');
  assert.match(refused.result, unsafe);
  const large = prepared('warn');
  const disk = { uuid: 'inst-web', if_epoch: 1, disk: 'disk-web', size: 60_000 };
  large.apply({ type: 'disk-grow', time: 1, ...disk });
  const full = await run(large, op);
  assert.match(
    full.result,
    /no node can hold the secondary replica of instance web: n2: needs 60000 MiB of disk/,
  );
  assert.deepEqual(large.calls, []);
});

const conversions = [
  ['file', 'mirror', false],
  ['mirror', 'sharedfile', false],
  ['sharedfile', 'file', false],
  ['file', 'sharedfile', true],
  ['file', 'mirror', true],
] as const;

for (const [from, to, up] of conversions) {
  test(`${from} to ${to}: whatever fails, it has the former disks or the new ones, and nothing is left`, async () => {
    const prepared = (): FakeWorld => {
      const world = createFakeWorld();
      world.addInstance('web', { template: from, up });
      return world;
    };
    const whole = prepared();
    assert.equal((await run(whole, modify({ disk_template: to }))).status, 'success');
    for (let at = 0; at < whole.calls.length; at++) {
      const world = prepared();
      const { step } = whole.calls[at]!.key;
      const { status, result } = await run(world, modify({ disk_template: to }), {
        call: ({ key }) => {
          if (key.step === step && !key.undo) throw new NodeCallError('failed', 'I/O error');
        },
      });
      const { disk_template, disks } = world.state.get('instances', 'inst-web')!;
      assert.equal(disk_template, status === 'success' ? to : from, `call ${at}: ${result}`);
      assert.ok(disks.every((disk) => world.nodes.get(node_uuid(1))!.disks.has(disk)));
      // After a successful job, old volumes may remain for their host to delete later. So only a failed job
      // is checked for leftovers.
      if (status === 'error') assert.deepEqual(leftovers(world), [], `call ${at}`);
    }
  });

  test(`${from} to ${to}: its host may be lost at any moment`, async () => {
    const prepared = (): FakeWorld => {
      const world = createFakeWorld();
      world.addInstance('web', { template: from, up });
      return world;
    };
    const whole = prepared();
    await run(whole, modify({ disk_template: to }));
    for (let at = 0; at < whole.calls.length; at++) {
      const world = prepared();
      const { status, result } = await run(world, modify({ disk_template: to }), {
        call: (_call, count) => {
          if (count === at) world.evidence.set(node_uuid(1), { kind: 'horizon', text: 'silent for T' });
        },
      });
      const { disk_template } = world.state.get('instances', 'inst-web')!;
      assert.equal(disk_template, status === 'success' ? to : from, `call ${at}: ${result}`);
      assert.deepEqual(leftovers(world), [], `call ${at}: ${status}`);
    }
  });
}
