import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../../commands.ts';
import { fillHvParams } from '../../params.ts';
import { accept, init, instanceAdd, now, refuses, stateWith } from '../../testing/fixtures.ts';
import { saveMachine } from './saved.ts';

const uuid = 'instance-web';
const nic = (id: number) => ({
  uuid: `nic-${id}`,
  name: null,
  mac: `aa:00:00:00:00:${String(id).padStart(2, '0')}`,
  ip: null,
  network: null,
  nicparams: {},
});
const cluster = (changes: object): Command => ({ type: 'cluster-set', time: now, changes });
const kvm = cluster({ enabled_hypervisors: ['kvm'] });
const web = (changes = {}) =>
  instanceAdd('web', 'file', { hypervisor: 'kvm', nics: [0, 1, 2].map(nic), ...changes });
const nics = (...ids: number[]): Command => ({ type: 'instance-nics', time: now, uuid, nics: ids.map(nic) });
const own = (hvparams): Command => ({
  type: 'instance-set',
  time: now,
  uuid,
  if_epoch: null,
  changes: { hvparams },
});
const observed = (seen): Command => ({ type: 'machine-observed', time: now, uuid, if_epoch: 1, seen });
const instanceIn = (state) => state.get('instances', uuid);
const ordinals = (state) => instanceIn(state).machine.nics.map(({ ordinal }) => ordinal);
const slots = (state) => instanceIn(state).machine.nics.map(({ address }) => address?.slot);
const inSlot = (id: number, slot: number) => ({ uuid: `nic-${id}`, address: { bus: 'pci', slot } });
const typeOf = (state) => fillHvParams(state.get('cluster', 'cluster'), instanceIn(state))['machine_version'];

test('a NIC keeps its name when others are removed, inserted or replaced', () => {
  const after = (...commands) => ordinals(stateWith(init, kvm, web(), ...commands));
  assert.deepEqual(after(nics(1, 2)), [1, 2]);
  assert.deepEqual(after(nics(3, 0, 1, 2)), [3, 0, 1, 2]);
  assert.deepEqual(after(nics(0, 3, 2)), [0, 1, 2]);
  assert.deepEqual(after(nics(1, 2), nics(1, 2, 3)), [1, 2, 3]);
  assert.deepEqual(after(nics(1, 2), nics(3, 1, 2)), [0, 1, 2]);
});

test('NICs never share a name, however often they are added and removed', () => {
  const state = stateWith(init, kvm, web());
  for (let id = 1; id < 80; id++) {
    const before = ordinals(state);
    accept(state, nics(id, id + 1, id + 2));
    assert.deepEqual(ordinals(state).slice(0, 2), before.slice(1));
    assert.equal(new Set(ordinals(state)).size, 3);
  }
});

test('the upgrade records the machine that was derived, and a downgrade leaves no trace', () => {
  const add = web({ original_uuid: 'first' });
  const state = stateWith(init, kvm, cluster({ feature_level: 6 }), add, nics(1, 2));
  const before = instanceIn(state);
  assert.equal(before.machine, undefined);
  accept(state, cluster({ feature_level: 7 }));
  const { machine, ...rest } = instanceIn(state);
  assert.deepEqual(rest, before);
  assert.deepEqual(saveMachine(state, instanceIn(state)), {
    system_uuid: uuid,
    cloud_init_id: 'first',
    chipset: 'pc',
    models: { disk_type: 'paravirtual', nic_type: 'paravirtual' },
    disks: [{ ordinal: 0, serial: 'diskweb' }],
    nics: [{ ordinal: 0 }, { ordinal: 1 }],
  });
  accept(state, cluster({ feature_level: 6 }));
  assert.deepEqual(instanceIn(state), before);
  refuses(
    state,
    instanceAdd('db', 'diskless', { hypervisor: 'kvm', machine }),
    'invalid',
    /needs feature level 7/,
  );
});

test('an inherited machine type gives its version but not its chipset', () => {
  const inherit = (machine_version) => cluster({ hvparams: { kvm: { machine_version } } });
  const state = stateWith(init, kvm, web(), inherit('pc-q35-6.2'));
  assert.equal(typeOf(state), 'pc-i440fx-6.2');
  accept(state, inherit('q35'));
  assert.equal(typeOf(state), 'pc');
  accept(state, own({ machine_version: 'pc-q35-7.2' }));
  accept(state, inherit(''));
  assert.deepEqual([typeOf(state), instanceIn(state).machine.chipset], ['pc-q35-7.2', 'q35']);
  accept(state, own({}));
  assert.deepEqual([typeOf(state), instanceIn(state).machine.chipset], ['', 'pc']);
});

test('a guest keeps q35 when Secure Boot is turned off', () => {
  const state = stateWith(init, kvm, web(), own({ secure_boot: true }), own({}));
  assert.equal(typeOf(state), 'q35');
});

test('a running guest corrects the record, and a prediction only fills its gaps', () => {
  const state = stateWith(
    init,
    kvm,
    web(),
    observed({ is_running: false, devices: [inSlot(0, 31), inSlot(1, 30)] }),
  );
  accept(state, observed({ is_running: false, devices: [inSlot(0, 20), inSlot(2, 30)] }));
  assert.deepEqual(slots(state), [31, 30, undefined]);
  accept(state, observed({ is_running: true, devices: [inSlot(2, 31), inSlot(9, 30)] }));
  assert.deepEqual(slots(state), [undefined, 30, 31]);
  refuses(state, { ...observed({ is_running: true, devices: [] }), if_epoch: 2 }, 'stale', /epoch/);
});

test('the names and serial numbers that a guest got from an older release are kept', () => {
  const devices = [
    { uuid: 'disk-web', serial: 'before' },
    { uuid: 'nic-0', ordinal: 1 },
    { uuid: 'nic-1', ordinal: 2 },
  ];
  const state = stateWith(init, kvm, web(), observed({ is_running: true, devices }));
  assert.deepEqual(ordinals(state), [1, 2, 3]);
  assert.equal(saveMachine(state, instanceIn(state)).disks[0].serial, 'before');
});

test('no instance gets the identity of another one', () => {
  const state = stateWith(init, kvm, web());
  const machine = { ...instanceIn(state).machine, disks: [], nics: [] };
  const twin = (given) =>
    instanceAdd('twin', 'diskless', { hypervisor: 'kvm', machine: { ...machine, ...given } });
  for (const given of [{ system_uuid: 'own' }, { cloud_init_id: 'own' }])
    refuses(state, twin(given), 'exists', /another instance has/);
  accept(state, { type: 'instance-remove', time: now, uuid, if_epoch: 1 });
  accept(state, twin({}));
});
