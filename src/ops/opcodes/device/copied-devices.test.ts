import assert from 'node:assert/strict';
import { test } from 'node:test';
import { saveMachine } from '../../../config/instances/machine/saved.ts';
import { createFakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { devicesOfNew, devicesOfStandby, leftOutDevices } from './copied-devices.ts';

function withPools(t) {
  const world = createFakeWorld(3);
  const engine = lead(world, 1);
  t.after(() => engine.stop());
  for (const [name, is_tied, buses] of [
    ['l4', false, [41, 42]],
    ['nvme', true, [11, 12]],
  ]) {
    const members = buses.map((bus) => {
      const address = `0000:${bus}:00.0`;
      return {
        uuid: `device-${bus}`,
        node: node_uuid(1),
        address,
        functions: [{ address, id: '10de:27b8' }],
        model: '',
      };
    });
    world.apply({
      type: 'device-pool-add',
      time: 1,
      pool: { uuid: name, name, kind: 'pci', is_tied, members },
    });
  }
  world.addInstance('web', { template: 'file', up: false });
  const named = (name) => world.state.find('instances', `name ${name}`)[0];
  const change = (...skein_devices) =>
    runOp(world, { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', skein_devices });
  return { world, named, change };
}

const add = (pool, more = {}) => ['add', -1, { pool, ...more }];

test('removing a device leaves the others at their addresses in the guest, and with their ties', async (t) => {
  const { named, change } = withPools(t);
  await change(add('l4'), add('nvme', { address: '12:00.0' }));
  await change(['remove', 0]);
  assert.deepEqual(named('web').devices, [{ pool: 'nvme', kind: 'pci', ordinal: 1, member: 'device-12' }]);
  assert.match(
    await change(add('l4', { address: '41:00.0' })),
    /any free device of pool l4, so leave out the address/,
  );
  assert.match(
    await change(add('l4', { count: 3 })),
    /needs 3 devices of pool l4, but node \S+ has 2 for it/,
  );
  assert.match(await change(add('t4')), /there is no device pool "t4"/);
  assert.match(await change(['remove', 5]), /has no device 5/);
});

test('a clone gets a free device of the same pool, but no tied one, and is made even if none is free', async (t) => {
  const { world, named, change } = withPools(t);
  await change(add('nvme'), add('l4'));
  for (const new_name of ['first', 'second'])
    await runOp(world, { OP_ID: 'OP_INSTANCE_CLONE', instance_name: 'web', new_name, pnode: node_uuid(1) });
  assert.deepEqual(named('first').devices, [{ pool: 'l4', kind: 'pci', ordinal: 1 }]);
  assert.equal(named('second').devices, undefined);
  const warnings = leftOutDevices(
    world.state,
    saveMachine(world.state, named('web')).devices,
    named('second'),
  );
  assert.match(warnings.join('\n'), /pool nvme .* tied.*\n.*pool l4 .* too few/);
});

test('a backup records pools and no device, and its test gets none', async (t) => {
  const { world, named, change } = withPools(t);
  const devices = { 'device-41': null, 'device-42': null };
  const ports = { live: () => ({ guests: [], devices }) };
  await change(add('nvme'), add('l4'));
  const machine = saveMachine(world.state, named('web'));
  assert.doesNotMatch(JSON.stringify(machine), /device-\d/);
  const restored = (more) =>
    devicesOfNew({ state: world.state, ports }, { machine, pnode: null, ...more }).map(({ pool }) => pool);
  assert.deepEqual([restored({}), restored({ is_test_copy: true })], [['l4'], []]);
  devices['device-42'] = 'it is missing';
  assert.deepEqual(restored({}), []);
});

test('a standby follows the pools of its original, and keeps the tie that it had as the primary', async (t) => {
  const { world, named, change } = withPools(t);
  await change(add('nvme'));
  const saved = ['other-site', 'l4', 'missing'].map((pool, ordinal) => ({ pool, kind: 'pci', ordinal }));
  const devices = devicesOfStandby(world.state, named('web'), saved);
  assert.deepEqual(
    devices.map(({ pool, member }) => [pool, member]),
    [
      ['nvme', 'device-11'],
      ['l4', undefined],
    ],
  );
});
