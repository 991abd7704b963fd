/**
 * Planned moves: another target when one refuses, several moves at a time, and instances with local disks.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, leftovers, node_uuid } from '../../testing/fake-world.ts';
import { ended, lead, runOp, settle } from '../../testing/harness.ts';

type World = ReturnType<typeof createFakeWorld>;

const guests = (world: World) => [...world.nodes].map(([, node]) => [...node.guests.keys()].sort());
const instance = (world: World, name: string) => world.state.get('instances', `inst-${name}`)!;

for (const lacking of [2, 3]) {
  const other = 5 - lacking;
  function setUp(nodes: number, ...names: string[]) {
    const world = createFakeWorld(nodes);
    for (const name of names) world.addInstance(name);
    world.nodes.get(node_uuid(lacking))!.problems = ['no bridge'];
    lead(world, 1);
    return world;
  }

  test(`balancing passes over n${lacking}, which refuses`, async () => {
    const world = setUp(3, 'a', 'b', 'c', 'd');
    assert.deepEqual(await runOp(world, { OP_ID: 'OP_BALANCE_RUN', min_gain: 0 }), { moves: 4 });
    assert.deepEqual(guests(world)[other - 1], ['a', 'b', 'c', 'd']);
  });

  test(`a maintenance passes over n${lacking}, which refuses`, async () => {
    const world = setUp(3, 'web');
    const [job = 0] = world.submit([{ OP_ID: 'OP_MAINTENANCE_RUN', nodes: ['n1'] }]);
    await settle(world, () => ended(world, job) || Boolean(world.job(job).hold));
    assert.equal(world.job(job).status, 'success');
    const received = world.calls.filter(({ verb }) => verb === 'instance.receive').map(({ node }) => node);
    assert.deepEqual(received, [node_uuid(other), node_uuid(1)]);
  });

  test(`a change of group passes over n${lacking}, which refuses`, async () => {
    const world = setUp(3, 'web');
    const { serial_no: _serial, ctime: _born, mtime: _changed, ...group } = world.state.list('groups')[0]!;
    world.apply({ type: 'group-add', time: 1, group: { ...group, uuid: 'group-2', name: 'other' } });
    for (const node of [2, 3])
      world.apply({ type: 'node-set', time: 1, uuid: node_uuid(node), changes: { group: 'group-2' } });
    await runOp(world, { OP_ID: 'OP_INSTANCE_CHANGE_GROUP', instance_name: 'web' });
    await settle(world, () => world.state.find('jobs', 'open').length === 0);
    assert.deepEqual(guests(world)[other - 1], ['web']);
  });
}

for (const [feature_level, expected] of [
  [4, 4],
  [3, 1],
] as const)
  test(`at feature level ${feature_level}, a host that shuts down moves ${expected} of its guests at a time`, async () => {
    const world = createFakeWorld();
    world.apply({ type: 'cluster-set', time: 1, changes: { feature_level } });
    for (const name of 'abcdef') world.addInstance(name);
    let [sending, most] = [0, 0];
    lead(world, 1, {
      async call({ verb }) {
        if (verb !== 'instance.send') return;
        most = Math.max(most, ++sending);
        for (let turn = 0; turn < 100; turn += 1) await new Promise((resolve) => setImmediate(resolve));
        sending -= 1;
      },
    });
    assert.deepEqual(await runOp(world, { OP_ID: 'OP_NODE_GO_DOWN', node_name: 'n1' }), {
      moved: 6,
      stopped: 0,
    });
    assert.equal(most, expected);
    assert.ok(world.state.list('instances').every(({ home }) => home === node_uuid(1)));
  });

async function drained(skein_local_disks?: string) {
  const world = createFakeWorld();
  world.addInstance('shared');
  world.addInstance('local', { template: 'file' });
  world.addInstance('off', { template: 'file', up: false });
  lead(world, 1);
  const drain = { OP_ID: 'OP_NODE_EVACUATE', node_name: 'n1', mode: 'primary-only', skein_drain: true };
  const result = await runOp(world, { ...drain, ...(skein_local_disks && { skein_local_disks }) });
  const here = () =>
    world.state
      .find('instances', `owner ${node_uuid(1)}`)
      .map(({ name }) => name)
      .sort();
  async function undrain() {
    await runOp(world, { OP_ID: 'OP_NODE_UNDRAIN', node_name: 'n1' });
    assert.deepEqual(
      [here(), guests(world)],
      [
        ['local', 'off', 'shared'],
        [['local', 'shared'], [], []],
      ],
    );
    assert.deepEqual([instance(world, 'local').tags, leftovers(world)], [[], []]);
  }
  return { world, result, here, undrain };
}

test('without a choice for local disks, a drain changes nothing', async () => {
  const { result, here } = await drained();
  assert.match(String(result), /Unable to evacuate instances local/);
  assert.deepEqual(here(), ['local', 'off', 'shared']);
});

test('a drain moves instances with their local disks, and an undrain brings them back', async () => {
  const { world, here, undrain } = await drained('move');
  assert.deepEqual([here(), guests(world).flat().sort()], [[], ['local', 'shared']]);
  await undrain();
});

test('a drain stops instances with local disks, and an undrain starts only those', async () => {
  const { world, here, undrain } = await drained('stop');
  assert.deepEqual([here(), guests(world)[0]], [['local', 'off'], []]);
  assert.deepEqual(instance(world, 'local').tags, ['skein:stopped-by-drain']);
  await undrain();
});

test('a drain skips instances with local disks', async () => {
  const { world, here, undrain } = await drained('skip');
  assert.deepEqual([here(), guests(world)[0]], [['local', 'off'], ['local']]);
  await undrain();
});
