import assert from 'node:assert/strict';
import { test } from 'node:test';
import { complete, validate } from '../model/attributes.ts';
import { refreshValues } from '../model/compare.ts';
import { instance } from '../resources/instance/instance.ts';
import { changes, creation } from '../resources/instance/opcodes.ts';
import { deviceBlocks } from '../resources/instance/passed-devices.ts';
import { project } from '../resources/project.ts';
import { planChange } from './plan.ts';
import { refresh } from './read.ts';

const { attributes } = instance;
const disk = (name, size_mib = 10, previous_name = null) => ({ name, previous_name, size_mib });
const vm = (values = {}) =>
  complete(attributes, { id: 'u', name: 'vm', image: 'one', disk: [disk('a'), disk('b')], ...values });

function opsFor(wanted, is_named = true, present = {}, reported = {}) {
  const slots = { nic: [], disk: ['a', 'b'].map((name) => ({ name, uuid: `uuid-${name}`, is_named })) };
  return changes({ ...vm(present), slots, ...reported }, vm(wanted));
}

test('the image is the only attribute that replaces an instance', () => {
  assert.deepEqual(
    Object.keys(attributes).filter((key) => attributes[key].replaces),
    ['image'],
  );
});

test('an image that is left out, unknown or different after an import replaces nothing', () => {
  const replaced = (image, memo = {}) =>
    planChange(instance, { state: vm(), memo }, { ...vm(), image }, () => undefined).replace;
  assert.deepEqual(replaced('two'), ['image']);
  assert.deepEqual(replaced(null), []);
  assert.deepEqual(replaced('two', { imported: true }), []);
  assert.throws(() => replaced(undefined), /image is unknown until the apply/);
});

test('a refresh keeps a rounded size, the order of disks and the image, but shows real changes', () => {
  const before = vm({ disk: [disk('b', 12), disk('a', 12)] });
  const now = vm({ image: 'reinstalled', disk: [disk('c'), disk('b', 20), disk('a', 12)] });
  assert.deepEqual(
    refreshValues(attributes, vm(), before, now),
    vm({ disk: [disk('a'), disk('b', 20), disk('c')] }),
  );
});

test('the order of disks changes nothing, and a disk grows before its position shifts', () => {
  assert.deepEqual(opsFor({ disk: [disk('b'), disk('a')] }), []);
  const [grow, modify] = opsFor({ disk: [disk('b', 20)], delete_disks: ['a'] }, false);
  assert.deepEqual([grow.disk, grow.amount], [1, 20]);
  assert.deepEqual(modify.disks, [
    ['remove', 'uuid-a', {}],
    ['modify', 'uuid-b', { name: 'b' }],
  ]);
});

test('a disk is deleted only if it has no block and is listed', () => {
  assert.deepEqual(opsFor({ delete_disks: ['a'] }), []);
  assert.throws(() => opsFor({ disk: [disk('a'), disk('c')] }), /disk b of vm has no disk block/);
  assert.throws(() => opsFor({ disk: [disk('b', 10, 'a')] }), /disk a of vm has no disk block/);
});

test('an old entry of delete_disks does not delete a later disk with the same name', () => {
  const listed = { delete_disks: ['b'] };
  assert.throws(() => opsFor({ disk: [disk('a')], ...listed }, false, listed), /from an earlier apply/);
});

test('ambiguous names and fractions are refused', () => {
  assert.throws(() => validate(attributes, vm({ disk: [disk('a'), disk('b', 10, 'a')] })), /name a twice/);
  assert.throws(() => validate(attributes, vm({ disk: [disk('a', 0.5)] })), /whole number/);
});

test('an instance counts as deleted only in its own cluster, and if the token sees all', async () => {
  const read = (cluster_name, right) =>
    refresh({ caller: { cluster_name, rights: [right] }, request: async () => ({ data: [] }) }, instance, {
      state: vm(),
      memo: { cluster_name: 'home' },
    });
  assert.equal(await read('home', 'instance:read'), null);
  await assert.rejects(read('other', 'instance:read'), /the endpoints belong to other/);
  await assert.rejects(read('home', 'instance:read:v*'), /may be hidden/);
});

test('a changed pool moves the disk, and one that is left out changes nothing', () => {
  const inPools = (a, b) => ({
    disk_template: 'file',
    disk: [
      { ...disk('a'), pool: a },
      { ...disk('b'), pool: b },
    ],
  });
  const present = inPools('fast', 'fast');
  assert.deepEqual(opsFor(inPools('fast', 'bulk'), true, present), [
    { OP_ID: 'OP_INSTANCE_MOVE_DISK', instance_name: 'u', pool: 'bulk', disks: [1] },
  ]);
  const plan = (state, config) => planChange(instance, { state, memo: {} }, config, () => undefined);
  // The state of 0.2.0 has no pools until it is refreshed.
  const released = vm({ disk_template: 'file' });
  for (const state of [released, refreshValues(attributes, released, released, vm(present))])
    assert.deepEqual(plan(state, released), { planned: state, replace: [] });
  assert.equal(plan(vm(present), vm({ disk_template: 'plain' })).planned.disk[0].pool, undefined);
});

test('each job checks the role of its instance, if all nodes know the parameter', async () => {
  // Release 0.2.0 does not report its feature level.
  for (const [feature_level, expected] of [
    [undefined, undefined],
    [5, undefined],
    [6, true],
  ]) {
    const conditions = [];
    async function request(_method, _path, { ops }) {
      conditions.push(...ops.map((op) => op.skein_if_primary));
      throw new Error('submitted');
    }
    const context = { session: { caller: { feature_level }, request } };
    const present = { ...vm({ disk: [] }), slots: { nic: [], disk: [] } };
    await assert.rejects(
      instance.update(context, present, { ...present, vcpus: 3, tags: ['a'] }),
      /submitted/,
    );
    await assert.rejects(instance.remove(context, present), /submitted/);
    assert.deepEqual(conditions, [expected, expected, expected]);
  }
});

const tie = (slot) => ({ pool: 'nvme', address: `n1:0000:0${slot}:00.0` });
const gpu = { pool: 'l4', address: null };

test('device blocks change only the devices of their own pools', () => {
  const devices = [tie(2), gpu, { pool: 'by-hand', address: null }, tie(3), { ...gpu }];
  const [nvme, l4] = deviceBlocks(devices, { device: [{ name: 'nvme' }, { name: 'l4' }] });
  const changed = (...device) =>
    opsFor({ device }, true, { device: [nvme, l4] }, { devices })[0]?.skein_devices;
  const removed = (...indexes) => indexes.map((at) => ['remove', at, {}]);
  assert.equal(changed(l4, nvme, { name: 'by-hand' }), undefined);
  assert.deepEqual(changed(), removed(4, 3, 1, 0));
  assert.deepEqual(changed(nvme, { name: 'l4' }), removed(4));
  assert.deepEqual(changed(nvme, { name: 'l4', count: 5 }), [['add', -1, { pool: 'l4', count: 3 }]]);
  assert.deepEqual(changed({ ...nvme, addresses: ['n1:03:00.0', tie(4).address] }, l4), [
    ...removed(0),
    ['add', -1, tie(4)],
  ]);
  assert.throws(() => changed({ ...nvme, count: 1 }), /count = 1, so it needs that many addresses/);
  assert.throws(() => changed({ name: 'l4', count: 0 }), /remove its block/);
});

test('a state without devices plans no change, and an earlier release is sent nothing about them', async () => {
  // A cluster that does not know a field answers with the status 1.
  const sessionWith = (row, unknown) => ({
    caller: {},
    managed: new Set(),
    request: async (_method, _path, { fields }) => ({
      data: [fields.map((name) => (unknown.includes(name) ? [1, null] : [0, row[name] ?? []]))],
    }),
  });
  const row = { uuid: 'u', name: 'vm', devices: [gpu], device_pools: { l4: 1 } };
  for (const unknown of [[], ['devices', 'device_pools']])
    for (const [resource, key] of [
      [instance, 'device'],
      [project, 'device_pools'],
    ]) {
      const config = complete(resource.attributes, { id: 'u', name: 'vm' });
      const { state, memo } = await refresh(sessionWith(row, unknown), resource, { state: config, memo: {} });
      const { planned } = planChange(resource, { state, memo }, config, () => undefined);
      assert.deepEqual(planned[key], state[key]);
    }
  assert.ok(!('skein_devices' in creation(vm())));
  assert.ok(!('skein_devices' in opsFor({ description: 'new' })[0]));
});
