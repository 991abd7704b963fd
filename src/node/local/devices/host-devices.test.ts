import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accept, stateWith, three_nodes } from '../../../config/testing/fixtures.ts';
import { createTestEnv, settled } from '../../../runtime/testing/env.ts';
import { HostDevices } from './host-devices.ts';
import { findMembers } from './members.ts';

const identity = (address, serial) => ({
  address,
  functions: [{ address, id: '10de:27b8' }],
  model: 'GPU',
  ...(serial && { serial }),
});
const [first, second] = ['0000:41:00.0', '0000:42:00.0'];
const instance = (uuid) => ({
  uuid,
  hypervisor: 'fake',
  owner: { epoch: 1 },
  devices: [{ pool: 'l4', kind: 'pci', ordinal: 0 }],
});

function host(t, changes = {}) {
  const members = [first, second].map((address, at) => ({
    ...identity(address),
    uuid: `gpu-${at}`,
    node: 'node-1',
  }));
  const pool = { uuid: 'pool-1', name: 'l4', kind: 'pci', is_tied: false, members };
  const state = stateWith(...three_nodes, { type: 'device-pool-add', time: 1, pool });
  const present = [first, second].map((address) => ({
    ...identity(address),
    is_bound: false,
    file: `/dev/${address}`,
  }));
  const [guests, acts, broken, needed] = [[], [], new Set(), new Set()];
  const act =
    (verb, is_bound) =>
    async ({ address }) => {
      acts.push(`${verb} ${address}`);
      if (broken.has(address) && verb === 'reset') throw new Error('no answer');
      present.find((one) => one.address === address).is_bound = is_bound;
    };
  const driver = {
    list: async () => structuredClone(present),
    whyNeeded: async ({ address }) => (needed.has(address) ? 'it is an uplink' : null),
    isBusy: async () => false,
    answers: async ({ address }) => !broken.has(address),
    bind: act('bind', true),
    reset: act('reset', true),
    release: act('release', false),
  };
  const env = createTestEnv();
  const devices = new HostDevices({
    env,
    state,
    node_uuid: 'node-1',
    boot: 1,
    keeper_fences_devices: true,
    hypervisors: new Map([['fake', { list: async () => [...guests] }]]),
    driver,
    isCurrent: () => true,
    propose: async (command) => void accept(state, command),
    changed: () => undefined,
    ...changes,
  });
  t.after(() => devices.stop());
  const start = (uuid) =>
    devices.lend(instance(uuid), async (passed) => {
      await settled();
      if (passed === null) return 'exists';
      guests.push({ uuid, epoch: 1, devices: passed });
      return passed[0].functions[0];
    });
  async function tend() {
    devices.wake();
    await env.advance(10_000);
    return devices.report().devices;
  }
  return { state, devices, driver, present, guests, acts, broken, needed, start, tend };
}

test('guests that start at the same time get different devices, and a third gets none', async (t) => {
  const { start } = host(t);
  const results = await Promise.allSettled(['a', 'b', 'c'].map(start));
  assert.deepEqual(
    results.map(({ value }) => value),
    [first, second, undefined],
  );
  assert.match(results[2].reason.message, /no device of pool l4 is free .*another guest has it/);
});

test('a repeated start does not reset the device of the running guest', async (t) => {
  const { start, acts, tend } = host(t);
  await start('a');
  await tend();
  acts.length = 0;
  assert.equal(await start('a'), 'exists');
  await tend();
  assert.deepEqual(acts, []);
});

test('a start does not take the device that an earlier process of the same instance still has', async (t) => {
  const { start, guests } = host(t);
  await start('a');
  guests[0].epoch = 0;
  assert.equal(await start('a'), second);
});

test('a device whose reset fails is withdrawn until the host boots again, and the guest gets another', async (t) => {
  const { state, start, broken, tend } = host(t);
  broken.add(first);
  assert.equal(await start('a'), second);
  broken.clear();
  assert.match((await tend())['gpu-0'], /its reset has failed \(no answer\)/);
  assert.equal(state.get('device_pools', 'l4').members[0].withdrawn.boot, 1);
  accept(state, { type: 'node-boot', time: 2, uuid: 'node-1', boot: 2 });
  assert.equal((await tend())['gpu-0'], null);
});

test('a host does not bind an address that has another device now, or that it has come to need', async (t) => {
  const { present, needed, acts, tend, start } = host(t);
  present[0].functions[0].id = '8086:1572';
  needed.add(second);
  const report = await tend();
  assert.match(report['gpu-0'], /now has 8086:1572 instead of 10de:27b8/);
  assert.equal(report['gpu-1'], 'it is an uplink');
  await assert.rejects(start('a'), /no device of pool l4 is free/);
  assert.deepEqual(acts, []);
});

test('a host with an older keeper refuses guests with devices', async (t) => {
  const { devices, start } = host(t, { keeper_fences_devices: false });
  await assert.rejects(devices.check('a', instance('a').devices), /keeper is from a release/);
  await assert.rejects(start('a'), /keeper is from a release/);
});

test('a device that has left its pool goes back to the host only after its guest has ended', async (t) => {
  const { state, start, guests, acts, tend } = host(t);
  await start('a');
  accept(state, { type: 'device-pool-set', time: 2, name: 'l4', add: [], remove: ['gpu-0'] });
  await tend();
  assert.ok(!acts.includes(`release ${first}`));
  guests.length = 0;
  await tend();
  assert.ok(acts.includes(`release ${first}`));
});

test('a host reports the device of a running guest that no longer answers', async (t) => {
  const { start, broken, tend } = host(t);
  await start('a');
  broken.add(first);
  assert.match((await tend())['gpu-0'], /no longer answers/);
});

test('a USB device is followed to another port only by a serial number that no other device has', () => {
  const members = [
    { ...identity('usb-1-1', 'A'), uuid: 'a' },
    { ...identity('usb-1-2', 'B'), uuid: 'b' },
  ];
  const portsOf = (some, ...devices) =>
    [...findMembers(some, devices).values()].map(({ address }) => address);
  assert.deepEqual(portsOf(members, identity('usb-1-1', 'B'), identity('usb-1-2', 'A')), [
    'usb-1-2',
    'usb-1-1',
  ]);
  assert.deepEqual(portsOf(members, identity('usb-1-3', 'A'), identity('usb-1-4', 'A')), [
    undefined,
    undefined,
  ]);
  const twins = [members[0], { ...members[1], serial: 'A' }];
  assert.deepEqual(portsOf(twins, identity('usb-1-2', 'A')), [undefined, 'usb-1-2']);
});

test('two NVMe drives of one model that have swapped their addresses are both refused', () => {
  const members = [
    { ...identity(first, 'A'), uuid: 'a' },
    { ...identity(second, 'B'), uuid: 'b' },
  ];
  const found = findMembers(members, [identity(first, 'B'), identity(second, 'A')]);
  assert.match(found.get('a'), /serial number B instead of A/);
  assert.match(found.get('b'), /serial number A instead of B/);
});

test('a controller without a serial number is refused if its address has shifted to another slot', () => {
  const member = { ...identity(second), path: '00/1c.4/00.0', uuid: 'b' };
  const found = (path) => findMembers([member], [{ ...identity(second), path }]).get('b');
  assert.equal(found('00/1c.4/00.0').address, second);
  assert.match(found('00/1c.0/00.0'), /belongs to another slot/);
});

test('a drive is refused if its host has bound it before Skein could compare its serial number', () => {
  const member = { ...identity(first, 'A'), uuid: 'a' };
  const found = (more) => findMembers([member], [{ ...identity(first), is_bound: true, ...more }]).get('a');
  assert.equal(found({}).address, first);
  assert.match(found({ is_bound_by_host: true }), /serial number cannot be read/);
});

test('a USB device joins a pool without its serial number if another device has the same one', async (t) => {
  const { devices, present } = host(t);
  present.push(identity('usb-1-1', 'A'), identity('usb-1-2', 'A'), identity('usb-1-3', 'B'));
  const listed = await devices.list(['usb-1-1', 'usb-1-3']);
  assert.deepEqual(
    listed.map(({ serial }) => serial),
    [undefined, 'B'],
  );
});

test('a host remembers that a start found no device, until one is free', async (t) => {
  const { devices, guests, start } = host(t);
  await Promise.allSettled(['a', 'b', 'c'].map(start));
  const refused = () => ['a', 'c'].map((uuid) => devices.wasRefused(instance(uuid)));
  await assert.rejects(devices.checkAgain(instance('c')), /no device of pool l4 is free/);
  assert.deepEqual(refused(), [false, true]);
  guests.pop();
  await devices.checkAgain(instance('c'));
  assert.deepEqual(refused(), [false, false]);
});

test('a host tells its driver the port to which a USB device of a pool has moved', async (t) => {
  const ports = [];
  const driver = {
    list: async () => [identity('usb-1-2', 'A'), identity(first)],
    whyNeeded: async (_device, { usb_devices }) => {
      ports.push(...usb_devices);
      return null;
    },
  };
  const { state, devices } = host(t, { driver });
  const members = [{ ...identity('usb-1-1', 'A'), uuid: 'stick', node: 'node-1' }];
  const pool = { uuid: 'pool-2', name: 'stick', kind: 'usb', is_tied: true, members };
  accept(state, { type: 'device-pool-add', time: 1, pool });
  await devices.list([first]);
  assert.deepEqual([ports.includes('usb-1-2'), ports.includes('usb-1-1')], [true, false]);
});

/** Makes the driver's next call of `verb` hang until the returned function is called. */
function hang(driver, verb) {
  const { promise, resolve } = Promise.withResolvers();
  const act = driver[verb];
  driver[verb] = async (...args) => {
    driver[verb] = act;
    await promise;
    return act(...args);
  };
  return resolve;
}

test('a device is not bound if the host has come to need it while another one was being reset', async (t) => {
  for (const how of ['check', 'start']) {
    const { devices, driver, needed, acts, tend } = host(t);
    const resume = hang(driver, 'reset');
    const [one] = instance('a').devices;
    const two = { ...instance('a'), devices: [one, { ...one, ordinal: 1 }] };
    const done = how === 'check' ? tend() : assert.rejects(devices.lend(two, assert.fail), /it is an uplink/);
    await settled();
    needed.add(second);
    resume();
    await done;
    await settled();
    assert.ok(!acts.includes(`bind ${second}`), how);
  }
});

test('a start does not wait until all other devices of the host are reset', async (t) => {
  const { driver, acts, start, tend } = host(t);
  const resume = hang(driver, 'reset');
  await tend();
  const started = start('a');
  resume();
  assert.equal(await started, first);
  assert.deepEqual(acts.slice(0, 3), [`bind ${first}`, `reset ${first}`, `reset ${first}`]);
});

test('a start does not wait until the cluster has recorded the withdrawal of a device', async (t) => {
  const { broken, start, tend, guests } = host(t, { propose: () => new Promise(() => undefined) });
  broken.add(first);
  await tend();
  void start('a');
  for (let turn = 0; turn < 3; turn++) await settled();
  assert.equal(guests.length, 1);
});

test('a start goes before waiting requests for the list of devices, whose number is limited', async (t) => {
  const { devices, driver } = host(t);
  const resume = hang(driver, 'list');
  let listed = 0;
  const lists = Array.from({ length: 16 }, () => devices.list().then(() => listed++));
  const one_more = assert.rejects(devices.list(), /try again/);
  await settled();
  const started = devices.lend(instance('a'), async () => listed);
  resume();
  assert.equal(await started, 1);
  await Promise.all([...lists, one_more]);
});

test('a host forgets the refused start of an instance that was removed', async (t) => {
  const { devices, start } = host(t, { keeper_fences_devices: false });
  for (const uuid of ['a', 'b']) await assert.rejects(start(uuid));
  assert.equal(devices.wasRefused(instance('a')), false);
});

test('a host that loses its lease during a check neither binds nor releases a device', async (t) => {
  for (const [during, act] of [
    ['whyNeeded', 'bind'],
    ['isBusy', 'release'],
  ]) {
    let is_current = true;
    const { state, driver, acts, tend } = host(t, { isCurrent: () => is_current });
    if (act === 'release') {
      await tend();
      accept(state, { type: 'device-pool-set', time: 2, name: 'l4', add: [], remove: ['gpu-0'] });
    }
    // The first device is examined twice before the check that precedes its binding.
    let calls_left = act === 'bind' ? 3 : 1;
    const ask = driver[during];
    driver[during] = (device) => {
      if (device.address === first && --calls_left === 0) is_current = false;
      return ask(device);
    };
    await tend();
    assert.deepEqual([is_current, acts.includes(`${act} ${first}`)], [false, false], act);
    is_current = true;
    await tend();
    assert.ok(acts.includes(`${act} ${first}`), act);
  }
});
