import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from './commands.ts';
import { known_levels, needKnownLevel, UnknownLevel } from './levels.ts';
import { accept, init, refuses, stateWith, now as time } from './testing/fixtures.ts';

const toLevel = (feature_level: number): Command => ({
  type: 'cluster-set',
  time,
  changes: { feature_level },
});
const none = { gateway: null, network6: null, gateway6: null, mac_prefix: null, reserved: [], tags: [] };
const lan: Command = {
  type: 'network-add',
  time,
  network: { uuid: 'lan', name: 'lan', network: '10.0.0.0/24', ...none },
};

test('a feature is refused below its level, and blocks a downgrade while it is in use', () => {
  const state = stateWith(init, toLevel(1));
  refuses(
    state,
    lan,
    'invalid',
    /network-add needs feature level 2, but the cluster is at level 1; run skein cluster upgrade/,
  );
  accept(state, toLevel(2));
  accept(state, lan);
  refuses(state, toLevel(1), 'in-use', /feature level 1 does not support networks; remove them first/);
  accept(state, { type: 'network-remove', time, uuid: 'lan' });
  accept(state, toLevel(1));
});

test('an agent refuses a feature level that it does not support, and says what to install', () => {
  needKnownLevel(undefined);
  needKnownLevel(known_levels.newest);
  assert.throws(() => needKnownLevel(known_levels.newest + 1), /supports 1 to 7; install a newer version/);
  assert.throws(() => needKnownLevel(1, { oldest: 2, newest: 3 }), UnknownLevel);
  assert.throws(
    () => needKnownLevel(2, { oldest: 1, newest: 1 }),
    /at feature level 2, but this version supports 1;/,
  );
});

test('a custom API certificate needs level 2, and blocks a downgrade until it is removed', () => {
  const state = stateWith(init, toLevel(1));
  const give = (rapi_pem: string): Command => ({ type: 'cluster-set', time, changes: { rapi_pem } });
  refuses(state, give('sealed'), 'invalid', /needs feature level 2/);
  accept(state, toLevel(2));
  accept(state, give('sealed'));
  refuses(state, toLevel(1), 'in-use', /--rapi-certificate/);
  accept(state, give(''));
  accept(state, toLevel(1));
});

test('a link-local gateway needs level 3, and blocks a downgrade', () => {
  const state = stateWith(init, toLevel(2));
  const network = { ...none, uuid: 'six', name: 'six', network: null, network6: '2001:db8::/64' };
  const add = (gateway6: string): Command => ({
    type: 'network-add',
    time,
    network: { ...network, gateway6 },
  });
  refuses(state, add('FE80::1'), 'invalid', /needs feature level 3/);
  accept(state, toLevel(3));
  refuses(state, add('2001:db9::1'), 'invalid', /expected an address in 2001:db8::\/64/);
  accept(state, add('FE80::1'));
  assert.equal(state.get('networks', 'six')?.gateway6, 'fe80::1');
  refuses(state, toLevel(2), 'in-use', /does not support link-local IPv6 gateways/);
});
