import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

const memberOn = (node, bus) => {
  const address = `0000:${bus}:00.0`;
  const functions = [{ address, id: '10de:27b8' }];
  return { uuid: `device-${node}-${bus}`, node: node_uuid(node), address, functions, model: '' };
};

/** `web` runs on the first of four nodes, and the pool has these members. */
function withPool(t, is_tied, members, options = {}) {
  const world = createFakeWorld(4);
  const engine = lead(world, 1);
  t.after(() => engine.stop());
  const pool = { uuid: 'cards', name: 'cards', kind: 'pci', is_tied, members };
  world.apply({ type: 'device-pool-add', time: 1, pool });
  const uuid = world.addInstance('web', { template: 'sharedfile', up: true, ...options });
  const run = (OP_ID, more = {}) => runOp(world, { OP_ID, instance_name: 'web', ...more });
  return {
    world,
    run,
    web: () => world.state.get('instances', uuid),
    addDevice: () => run('OP_INSTANCE_SET_PARAMS', { skein_devices: [['add', -1, { pool: 'cards' }]] }),
    log: () => JSON.stringify(world.proposals),
  };
}

const new_secondary = { mode: 'replace_new_secondary', iallocator: 'hail' };

for (const [kind, is_tied] of [
  ['tied', true],
  ['interchangeable', false],
])
  test(`a mirrored guest gets a new secondary although no other node has its ${kind} device`, async (t) => {
    const { world, run, addDevice } = withPool(t, is_tied, [memberOn(1, 41)], { template: 'mirror' });
    await addDevice();
    await run('OP_INSTANCE_REPLACE_DISKS', new_secondary);
    assert.notEqual(world.state.get('disks', 'disk-web').mirror.nodes[1], node_uuid(2));
  });

test('the new secondary of a mirrored guest is a node with a spare device, if there is one', async (t) => {
  for (const spare of [3, 4]) {
    const members = [memberOn(1, 41), memberOn(spare, 41)];
    const { world, run, addDevice } = withPool(t, false, members, { template: 'mirror' });
    await addDevice();
    await run('OP_INSTANCE_REPLACE_DISKS', new_secondary);
    assert.equal(world.state.get('disks', 'disk-web').mirror.nodes[1], node_uuid(spare));
  }
});

test('naming a secondary without a device of the pool gives a warning', async (t) => {
  const { run, addDevice, log } = withPool(t, false, [memberOn(1, 41)], { template: 'mirror' });
  await addDevice();
  await run('OP_INSTANCE_REPLACE_DISKS', { mode: 'replace_new_secondary', remote_node: 'n3' });
  assert.match(log(), /could not fail over to that node, which lacks a device of pool cards/);
});

test('a drain stops a tied guest on shared storage if it is told to, and moves the others', async (t) => {
  const { world, web, addDevice } = withPool(t, true, [memberOn(1, 41)]);
  const other = world.addInstance('other');
  await addDevice();
  const drain = { OP_ID: 'OP_NODE_EVACUATE', node_name: 'n1', mode: 'primary-only', skein_drain: true };
  assert.match(await runOp(world, { ...drain, skein_local_disks: 'move' }), /web \(it is tied to a device/);
  await runOp(world, { ...drain, skein_local_disks: 'stop' });
  assert.deepEqual([web().admin_state, web().owner.node], ['down', node_uuid(1)]);
  assert.notEqual(world.state.get('instances', other).owner.node, node_uuid(1));
});

test('adding a device warns only if no spare is left for a failover', async (t) => {
  for (const spares of [[], [memberOn(2, 41)]]) {
    const { addDevice, log } = withPool(t, false, [memberOn(1, 41), ...spares]);
    await addDevice();
    assert.equal(
      /loses its N\+1 redundancy: if node n1 failed.*device pool cards/.test(log()),
      spares.length === 0,
    );
  }
});

test('under strict admission, a stopped guest without a spare device does not start', async (t) => {
  const { world, run, addDevice } = withPool(t, false, [memberOn(1, 41)], { up: false });
  await addDevice();
  world.apply({ type: 'cluster-set', time: 1, changes: { admission: 'refuse' } });
  assert.match(String(await run('OP_INSTANCE_STARTUP')), /device pool cards/);
});

test('an instance is tied to a working device rather than to one that was withdrawn', async (t) => {
  const broken = { ...memberOn(1, 41), withdrawn: { boot: 1, reason: 'its reset has failed' } };
  const { web, addDevice } = withPool(t, true, [broken, memberOn(1, 42)]);
  await addDevice();
  assert.equal(web().devices[0].member, 'device-1-42');
});

test('a mirrored guest does not fail over to a secondary whose devices are taken', async (t) => {
  const members = [memberOn(1, 41), memberOn(2, 41)];
  const { world, run, web, addDevice } = withPool(t, false, members, { template: 'mirror', up: false });
  const [disk, if_epoch] = ['disk-web', web().owner.epoch];
  world.apply({ type: 'mirror-in-sync', time: 1, uuid: web().uuid, if_epoch, disk, if_disk_epoch: 1 });
  await addDevice();
  const uuid = world.addInstance('other', { node: node_uuid(2) });
  const devices = [{ pool: 'cards', kind: 'pci', ordinal: 0 }];
  world.apply({ type: 'instance-devices', time: 1, uuid, devices });
  assert.match(String(await run('OP_INSTANCE_FAILOVER')), /device pool cards .*0 free of 1/);
  assert.equal(web().owner.node, node_uuid(1));
});

test('an offline instance does not come online while another one has its device', async (t) => {
  const { world, run, addDevice } = withPool(t, false, [memberOn(1, 41)], { up: false });
  await addDevice();
  await run('OP_INSTANCE_SET_PARAMS', { offline: true });
  const devices = [{ pool: 'cards', kind: 'pci', ordinal: 0 }];
  world.apply({ type: 'instance-devices', time: 1, uuid: world.addInstance('other'), devices });
  assert.match(String(await run('OP_INSTANCE_SET_PARAMS', { offline: false })), /node n1 has 0 for it/);
});

test('removing the device that a stopped instance needs gives a warning', async (t) => {
  const { world, addDevice, log } = withPool(t, false, [memberOn(1, 41), memberOn(2, 41)], { up: false });
  await addDevice();
  const remove_devices = ['n1:0000:41:00.0'];
  await runOp(world, { OP_ID: 'OP_DEVICE_POOL_SET_PARAMS', pool_name: 'cards', remove_devices });
  assert.match(log(), /instance web needs 1 device of pool cards, but node n1 has 0 for it/);
});
