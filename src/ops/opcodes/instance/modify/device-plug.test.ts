/**
 * Tests changes to the disks and NICs of a running instance. They apply at once (hotplug), at the next start,
 * or are refused.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  createFakeWorld,
  type FakeWorld,
  type Hooks,
  leftovers,
  node_uuid,
} from '../../../testing/fake-world.ts';
import { lead, runOp } from '../../../testing/harness.ts';
import { NodeCallError } from '../../../types.ts';

const web = (world: FakeWorld) => world.state.get('instances', 'inst-web')!;
const modify = (world: FakeWorld, given: Record<string, unknown>) =>
  runOp(world, { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', ...given });
const verbs = (world: FakeWorld) => world.calls.map(({ verb, key }) => (key.undo ? `undo: ${verb}` : verb));
const add = ['add', -1, { size: 64 }];

function led(options: Parameters<FakeWorld['addInstance']>[1] = {}, hooks: Hooks = {}): FakeWorld {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'file', ...options });
  lead(world, 1, hooks);
  return world;
}

const fails =
  (verb: string): Hooks['call'] =>
  (call) => {
    if (call.verb === verb && !call.key.undo) throw new NodeCallError('failed', 'the guest did not');
  };

test('the guest lets go of a disk before the log takes it, which is before it is removed', async () => {
  const world = led();
  await modify(world, { disks: [add, ['remove', 0, {}]] });
  assert.deepEqual(verbs(world), [
    'instance.may-plug',
    'node.check',
    'disk.make',
    'disk.discard',
    'instance.unplug',
    'disk.discard',
    'instance.plug',
  ]);
  const node = world.nodes.get(node_uuid(1))!;
  assert.deepEqual([[...node.plugged], [...node.disks]], [web(world).disks, web(world).disks]);
});

test('a NIC with another address goes and comes; with another link it stays, with another name it hears nothing', async () => {
  const world = led();
  await modify(world, { nics: [['add', -1, { link: 'br0' }]] });
  const [nic] = web(world).nics;
  const before = world.calls.length;
  await modify(world, { nics: [['modify', 0, { name: 'front' }]] });
  assert.deepEqual(
    verbs(world)
      .slice(before)
      .filter((verb) => verb.startsWith('instance.')),
    [],
  );
  await modify(world, { nics: [['modify', 0, { link: 'br1' }]] });
  await modify(world, { nics: [['modify', 0, { mac: 'aa:00:00:00:00:09' }]] });
  const told = world.calls
    .slice(before)
    .flatMap(({ verb, args }) => (args.devices ? [[verb, args.devices, args.cables]] : []));
  const { uuid } = nic!;
  assert.deepEqual(told, [
    ['instance.unplug', [], [uuid]],
    ['instance.plug', [uuid], undefined],
    ['instance.unplug', [uuid], undefined],
    ['instance.plug', [uuid], undefined],
  ]);
});

test('a guest that does not let go keeps all that it has, and so does the log', async () => {
  const world = led({}, { call: fails('instance.unplug')! });
  const before = web(world);
  const said = await modify(world, { disks: [add, ['remove', 0, {}]] });
  assert.match(String(said), /the guest did not/);
  assert.ok(verbs(world).includes('undo: instance.plug'));
  assert.deepEqual(web(world), before);
  assert.deepEqual([...world.nodes.get(node_uuid(1))!.disks], ['disk-web']);
  assert.deepEqual(leftovers(world), []);
});

test("what could not be plugged after all is the instance's, and the job says from when on", async () => {
  const world = led({}, { call: fails('instance.plug')! });
  assert.match(
    String(await modify(world, { disks: [add] })),
    /was modified, but hotplug failed, so the change takes effect at the next start .*the guest did not/,
  );
  assert.equal(web(world).disks.length, 2);
  assert.deepEqual(leftovers(world), []);
});

test('where nothing can be plugged: refused, or at the next start; below feature level 3 nothing is taken then', async () => {
  const world = led({ hypervisor: 'lxc' });
  world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 2 } });
  const before = world.state.tableHashes();
  const table: readonly (readonly [Record<string, unknown>, RegExp])[] = [
    [{ disks: [add] }, /web is running: hotplug is not possible .*\(nothing is .* container\).*shutdown web/],
    [{ disks: [add], hotplug: true, hotplug_if_possible: true }, /hotplug is not possible/],
    [{ disks: [add, ['remove', 0, {}]], hotplug_if_possible: true }, /cannot be hot-unplugged or changed/],
    [{ disks: [['remove', 0, {}]], hotplug: false }, /cannot be hot-unplugged .*\(hotplug is turned off\)/],
  ];
  for (const [given, why] of table) assert.match(String(await modify(world, given)), why);
  for (const name of ['instances', 'disks'] as const)
    assert.equal(world.state.tableHashes()[name], before[name]);
  await modify(world, { disks: [add], nics: [['add', -1, {}]], hotplug_if_possible: true });
  await modify(world, { disks: [add], hotplug: false });
  await modify(world, { disks: [['modify', 0, { mode: 'ro' }]] });
  assert.deepEqual([web(world).disks.length, web(world).nics.length], [3, 1]);
  assert.ok(!verbs(world).includes('instance.plug'));
  const { log } = world.job(7).ops[0]!;
  assert.match(JSON.stringify(log), /at the next start/);
});

test('a mirrored disk comes while the guest runs, on both nodes, or not at all; it does not go', async () => {
  const world = led({ template: 'mirror' });
  const refused: readonly (readonly [Record<string, unknown>, RegExp])[] = [
    [{ disks: [add, ['remove', 0, {}]] }, /a mirrored disk cannot be hot-unplugged; .*instance shutdown/],
    [
      { disks: [add], hotplug: false },
      /only be added by hotplug, which is not possible \(hotplug is turned off\)/,
    ],
  ];
  for (const [given, why] of refused) assert.match(String(await modify(world, given)), why);
  assert.deepEqual(verbs(world), []);
  await modify(world, { disks: [add], nics: [['add', -1, {}]], wait_for_sync: false });
  const [, disk = ''] = web(world).disks;
  const { plugged } = world.nodes.get(node_uuid(1))!;
  assert.deepEqual([...plugged], ['disk-web', disk, web(world).nics[0]!.uuid]);
  const { mirror } = world.state.get('disks', disk)!;
  // The new replicas are marked as identical (`even`). A real node would clear that mark before the guest
  // gets the disk.
  assert.deepEqual([mirror?.in_sync, mirror?.even], [[node_uuid(1), node_uuid(2)], true]);
  for (const node of mirror!.nodes) assert.ok(world.nodes.get(node)?.disks.has(disk), node);
});

test('a disk that goes at the next start is kept until the guest has stopped', async () => {
  for (const OP_ID of ['OP_INSTANCE_SHUTDOWN', 'OP_INSTANCE_REMOVE']) {
    const world = led();
    await modify(world, { disks: [add, add] });
    const [first = '', second = '', third = ''] = web(world).disks;
    const disks = [
      ['remove', 2, {}],
      ['detach', 1, {}],
    ];
    await modify(world, { disks, hotplug: false });
    const files = world.nodes.get(node_uuid(1))!.disks;
    assert.deepEqual([web(world).disks, [...files]], [[first], [first, second, third]]);
    assert.ok(!verbs(world).includes('instance.unplug'));
    assert.match(String(await runOp(world, { OP_ID: 'OP_DISK_REMOVE', disk: second })), /no detached disk/);
    assert.throws(
      () => world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 2 } }),
      /wait for the next start/,
    );
    await runOp(world, { OP_ID, instance_name: 'web' });
    assert.deepEqual([files.has(second), files.has(third)], [true, false]);
    assert.equal(world.state.get('disks', second)?.detached?.node, node_uuid(1));
    assert.equal(world.state.get('disks', third), undefined);
    assert.deepEqual(leftovers(world), []);
  }
});
