import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands.ts';
import { accept, refuses, now as time } from '../testing/fixtures.ts';
import {
  clusterSet,
  connect,
  forwardAdd,
  guestAdd,
  level4With,
  networkAdd,
  networkSet,
  nic,
  overlayAdd,
} from '../testing/guest-networks.ts';

const uuid = 'instance-a';
const remove_guest: Command = { type: 'instance-remove', time, uuid, if_epoch: null };

test('a private network has defaults, and is connected to every node group until it is removed', () => {
  const group = {
    uuid: 'rack',
    name: 'rack',
    tags: [],
    alloc_policy: 'preferred',
    ndparams: {},
    diskparams: {},
  } as const;
  const state = level4With(
    overlayAdd('inner', { network6: 'fd00::/64' }),
    { type: 'group-add', time, group },
    guestAdd('a', nic({}, 'inner')),
  );
  const { gateway, gateway6, mtu, source_check, vni } = state.get('networks', 'inner')!;
  assert.deepEqual([gateway, gateway6, mtu, source_check], ['10.10.0.1', 'fd00::1', 1450, true]);
  const inner = { mode: 'overlay', link: String(vni), vlan: '' };
  const connections = () => state.list('groups').map(({ networks }) => networks);
  assert.deepEqual(connections(), [{ inner }, { inner }]);
  accept(state, connect('inner', { ...inner, rate_in: '1mbit' }));
  refuses(state, connect('inner'), 'invalid', /is private/);
  refuses(state, { type: 'network-disconnect', time, uuid: 'inner', group: 'rack' }, 'invalid', /is private/);
  const remove: Command = { type: 'network-remove', time, uuid: 'inner' };
  refuses(state, remove, 'in-use', /instance a/);
  for (const command of [remove_guest, remove]) accept(state, command);
  assert.deepEqual(connections(), [undefined, undefined]);
  for (const command of [networkAdd('taken', { vni: vni! }), overlayAdd('inner')]) accept(state, command);
  assert.equal(state.get('networks', 'inner')?.vni, vni! + 1);
});

test('nodes with IPv6 addresses leave a smaller MTU', () => {
  const state = level4With(
    { type: 'node-set', time, uuid: 'node-2', changes: { primary_ip: '2001:db8::2' } },
    overlayAdd('inner'),
  );
  assert.equal(state.get('networks', 'inner')?.mtu, 1430);
});

test('NAT and forwards are refused where they cannot work or would take a port', () => {
  const reserved = ['10.10.0.9'];
  const base = [overlayAdd('inner', { reserved }), overlayAdd('other', { reserved })];
  const forward = forwardAdd('inner', 8080, '10.10.0.9');
  refuses(level4With(...base, clusterSet({ master_ip: '' })), forward, 'invalid', /needs a master IP/);
  const state = level4With(...base, forward);
  refuses(state, clusterSet({ master_ip: '' }), 'in-use', /master IP/);
  refuses(state, networkAdd('lan', { nat: true }), 'invalid', /need a private network/);
  refuses(
    state,
    overlayAdd('six', { network: null, network6: 'fd00::/64', nat: true }),
    'invalid',
    /IPv4 subnet/,
  );
  refuses(state, overlayAdd('local', { network: '169.254.0.0/24' }), 'invalid', /cannot overlap/);
  refuses(state, forwardAdd('other', 8080, '10.10.0.9'), 'exists', /already forwarded to network inner/);
  for (const port of [22, 1821, 1823, 5080, 8102, 14_789])
    refuses(state, forwardAdd('inner', port, '10.10.0.9'), 'invalid', /the hosts use it/);
  for (const command of [forwardAdd('inner', 81, '10.10.0.8'), networkSet('inner', { release: reserved })])
    refuses(state, command, 'invalid', /must belong to an instance/);
});

test('a forward is removed exactly when its address becomes free', () => {
  const old = nic({}, 'inner', '10.10.0.5');
  const readdress: Command = { type: 'instance-nics', time, uuid, nics: [{ ...old, ip: '10.10.0.6' }] };
  const ways: Command[][] = [
    [remove_guest],
    [{ ...readdress, nics: [{ ...old, name: 'front' }] }, readdress],
    [
      { type: 'devices-retire', time, uuid, if_epoch: 1, disks: [], nics: [old.uuid] },
      readdress,
      { type: 'devices-release', time, uuid },
    ],
  ];
  for (const commands of ways) {
    const state = level4With(overlayAdd('inner'), guestAdd('a', old), forwardAdd('inner', 8080, '10.10.0.5'));
    for (const command of commands) {
      assert.equal(state.get('networks', 'inner')?.forwards?.length, 1);
      accept(state, command);
    }
    assert.equal(state.get('networks', 'inner')?.forwards, undefined);
  }
});
