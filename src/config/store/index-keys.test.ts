/**
 * Tests the indexes of the state. If one command adds many objects, conflicts among those objects must be
 * detected too.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands.ts';
import type { Nic } from '../model.ts';
import { accept, apply, init, instanceAdd, now, stateWith } from '../testing/fixtures.ts';

const network = 'u-lan';
const none = { gateway: null, network6: null, gateway6: null, mac_prefix: null, reserved: [], tags: [] };
const networks: readonly Command[] = [
  {
    type: 'network-add',
    time: now,
    network: { uuid: network, name: 'lan', network: '10.0.0.0/24', ...none },
  },
  {
    type: 'network-connect',
    time: now,
    uuid: network,
    group: 'group-1',
    nicparams: { mode: 'bridged', link: 'br0', vlan: '' },
  },
];

function withNic(name: string, mac: string, ip: string, uuid_too = name): Command {
  const nicparams = {};
  const nic: Nic = { uuid: `nic-${name}`, name: null, mac: `aa:00:00:00:00:${mac}`, ip, network, nicparams };
  return instanceAdd(name, 'diskless', { uuid: `instance-${uuid_too}`, nics: [nic] });
}

test('a name, a MAC address and an address are one instance’s, in a batch as in the state', () => {
  const first = withNic('a', '01', '10.0.0.1');
  const others: readonly (readonly [Command, RegExp])[] = [
    [withNic('a', '02', '10.0.0.2'), /instance a already exists/],
    [withNic('b', '01', '10.0.0.2'), /the MAC address aa:00:00:00:00:01 is already used by instance a/],
    [withNic('b', '02', '10.0.0.1'), /the address 10.0.0.1 of network lan is already used by instance a/],
  ];
  for (const [other, message] of others) {
    const batch = (...commands: readonly Command[]): Command => ({ type: 'batch', time: now, commands });
    for (const [before, command] of [
      [[], batch(first, other)],
      [[], batch(first, withNic('c', '03', '10.0.0.3'), withNic('d', '04', '10.0.0.4'), other)],
      [[first], batch(withNic('c', '03', '10.0.0.3'), withNic('d', '04', '10.0.0.4'), other)],
      [[first], other],
    ] as const) {
      const result = apply(stateWith(init, ...networks, ...before), command);
      assert.ok(!result.ok, String(message));
      assert.match(result.error.message, message);
    }
  }
});

test('what a command has taken away is free for the rest of it', () => {
  const state = stateWith(init, ...networks, withNic('a', '01', '10.0.0.1'), withNic('b', '02', '10.0.0.2'));
  const remove: Command = { type: 'instance-remove', time: now, uuid: 'instance-a', if_epoch: 1 };
  const rename: Command = { type: 'instance-rename', time: now, uuid: 'instance-b', if_epoch: 1, name: 'c' };
  const commands = [remove, rename, withNic('a', '01', '10.0.0.1')];
  accept(state, { type: 'batch', time: now, commands });
  accept(state, withNic('b', '05', '10.0.0.5', 'd'));
  assert.deepEqual(
    state.list('instances').map(({ name }) => name),
    ['a', 'c', 'b'],
  );
});

test('a network knows who is in it: once with two NICs, and in the command that enters them', () => {
  const nics = [1, 2].map(
    (at): Nic => ({
      uuid: `nic-${at}`,
      name: null,
      mac: `aa:00:00:00:00:0${at}`,
      ip: null,
      network,
      nicparams: {},
    }),
  );
  const add = instanceAdd('a', 'diskless', { nics });
  const disconnect: Command = { type: 'network-disconnect', time: now, uuid: network, group: 'group-1' };
  const state = stateWith(init, ...networks);
  const result = apply(state, { type: 'batch', time: now, commands: [add, disconnect] });
  assert.match(result.ok ? '' : result.error.message, /instance a uses this network/);
  accept(state, add);
  assert.equal(state.find('instances', `network ${network}`).length, 1);
});

test('what is found follows renames, removals and snapshots', () => {
  const state = stateWith(
    init,
    ...networks,
    withNic('w.b', '01', '10.0.0.1'),
    withNic('w.a', '02', '10.0.0.2'),
  );
  const found = () =>
    (['short w', 'name w.b', 'mac aa:00:00:00:00:01'] as const).map((term) =>
      state
        .find('instances', term)
        .map(({ name }) => name)
        .join(),
    );
  const snapshot = state.entries();
  assert.deepEqual(found(), ['w.a,w.b', 'w.b', 'w.b']);
  accept(state, { type: 'instance-rename', time: now, uuid: 'instance-w.b', if_epoch: 1, name: 'c' });
  assert.deepEqual(found(), ['w.a', '', 'c']);
  accept(state, { type: 'instance-remove', time: now, uuid: 'instance-w.b', if_epoch: 1 });
  assert.deepEqual(found(), ['w.a', '', '']);
  state.load(state.index, snapshot);
  assert.deepEqual(found(), ['w.a,w.b', 'w.b', 'w.b']);
});

test('what a term finds is the same array until one of those instances changes, or a disk of one', () => {
  const state = stateWith(init, instanceAdd('web', 'sharedfile'), instanceAdd('db', 'sharedfile'));
  const terms = ['name web', 'name db', 'owner node-1'] as const;
  function renewedBy(command: Command): string {
    const before = terms.map((term) => state.find('instances', term));
    accept(state, command);
    return terms.filter((term, at) => state.find('instances', term) !== before[at]).join();
  }
  const web = { time: now, uuid: 'instance-web', if_epoch: 1 };
  const disk = state.get('instances', web.uuid)!.disks[0]!;
  assert.equal(renewedBy(networks[0]!), '');
  assert.equal(renewedBy(instanceAdd('mail', 'sharedfile')), 'owner node-1');
  assert.equal(renewedBy({ type: 'disk-grow', ...web, disk, size: 1_000_000 }), 'name web,owner node-1');
  assert.equal(renewedBy({ type: 'instance-remove', ...web }), 'name web,owner node-1');
});
