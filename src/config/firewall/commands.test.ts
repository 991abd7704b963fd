import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from '../commands.ts';
import { accept, instanceAdd, refuses, now as time } from '../testing/fixtures.ts';
import {
  clusterSet,
  connect,
  groupAdd,
  guestAdd,
  level4With,
  networkAdd,
  networkSet,
  nic,
  overlayAdd,
} from '../testing/guest-networks.ts';

const remove: Command = { type: 'security-group-remove', time, name: 'web' };

test('every group that is named exists', () => {
  for (const [user, message] of [
    [guestAdd('a', nic({ firewall: 'web' })), /instance a/],
    [networkAdd('lan', { firewall: ['web'] }), /network lan/],
    [groupAdd('db', [], ['in any from group:web,group:web2']), /a rule of db$/],
  ] as const) {
    const state = level4With(groupAdd('web2', ['in any from group:web2']));
    refuses(state, user, 'not-found', /no security group "web"/);
    for (const command of [groupAdd('web', ['in any from group:web']), remove, groupAdd('web'), user])
      accept(state, command);
    refuses(state, remove, 'in-use', message);
  }
});

test('a NIC that only the running guest still has keeps its group in use', () => {
  const [old, uuid] = [nic({ firewall: 'web' }), 'instance-a'];
  const state = level4With(
    groupAdd('web'),
    guestAdd('a', old),
    { type: 'devices-retire', time, uuid, if_epoch: 1, disks: [], nics: [old.uuid] },
    { type: 'instance-nics', time, uuid, nics: [] },
  );
  refuses(state, remove, 'in-use', /instance a/);
  accept(state, { type: 'devices-release', time, uuid });
  accept(state, remove);
});

test('rules are bounded, and only stored spellings enter the state', () => {
  const rules = Array.from({ length: 257 }, (_, at) => `IN tcp ${at + 1}`);
  const state = level4With(groupAdd('web', rules.slice(1)));
  assert.equal(state.get('security_groups', 'web')?.allow[0], 'in tcp 2');
  refuses(state, groupAdd('big', rules), 'invalid', /256/);
  refuses(state, groupAdd('bad', ['in web']), 'invalid', /invalid rule "in web"/);
  refuses(state, guestAdd('a', nic({ source_check: 'no' })), 'invalid', /must be spelled/);
});

test('each new setting needs feature level 4 and blocks a downgrade', () => {
  const level3 = clusterSet({ feature_level: 3 });
  for (const command of [
    groupAdd('web'),
    guestAdd('a', nic({ max_connections: 256 })),
    overlayAdd('inner'),
    networkAdd('other', { dhcp: true }),
    networkSet('lan', { changes: { mtu: 9000 } }),
  ]) {
    refuses(level4With(networkAdd('lan'), level3), command, 'invalid', /needs feature level 4/);
    refuses(level4With(networkAdd('lan'), command), level3, 'in-use', /level 3 does not support/);
  }
  const off = networkSet('lan', { changes: { dhcp: false, mtu: 0, dns_domain: '', dns_servers: [] } });
  accept(
    level4With(networkAdd('lan', { dhcp: true, mtu: 9000, dns_domain: 'a', dns_servers: ['::1'] }), off),
    level3,
  );
});

test('a filter and a mode that cannot have one exclude each other, in either order', () => {
  const group = {
    uuid: 'rack',
    name: 'rack',
    tags: [],
    alloc_policy: 'preferred',
    ndparams: {},
    diskparams: {},
  } as const;
  const base = [networkAdd('lan'), connect('lan'), { type: 'group-add', time, group } as const];
  const elsewhere = connect('lan', { mode: 'openvswitch' }, 'rack');
  for (const [one, other] of [
    [guestAdd('a', nic({ source_check: true })), clusterSet({ nicparams: { mode: 'user' } })],
    [guestAdd('a', nic({ source_check: true }, 'lan')), elsewhere],
    [networkSet('lan', { changes: { dhcp: true } }), elsewhere],
  ] as const) {
    refuses(level4With(...base, one), other, 'invalid', /need the mode bridged or routed/);
    refuses(level4With(...base, other), one, 'invalid', /need the mode bridged or routed/);
  }
});

test('Xen gets no filter, and filters and the mode overlay are never defaults', () => {
  const xen = (network: string) =>
    instanceAdd(network, 'diskless', { hypervisor: 'xen-pvm', nics: [nic({}, network)] });
  const state = level4With(
    clusterSet({ enabled_hypervisors: ['xen-pvm'] }),
    overlayAdd('inner'),
    networkAdd('lan'),
    connect('lan'),
    xen('lan'),
  );
  for (const command of [xen('inner'), networkSet('lan', { changes: { source_check: true } })])
    refuses(state, command, 'invalid', /hypervisor xen-pvm/);
  for (const nicparams of [{ source_check: true }, { mode: 'overlay' }])
    for (const command of [clusterSet({ nicparams }), connect('lan', nicparams)])
      refuses(state, command, 'invalid', /cannot be (a default|set)/);
});

test('a rule with an ICMP type needs feature level 5, and prevents a downgrade', () => {
  const state = level4With(groupAdd('plain', ['in icmp']));
  const typed = groupAdd('web', ['in icmp echo-request']);
  refuses(state, typed, 'invalid', /ICMP type needs feature level 5/);
  accept(state, clusterSet({ feature_level: 5 }));
  accept(state, typed);
  assert.match(JSON.stringify(state.foresee(clusterSet({ feature_level: 4 }))), /ICMP types.*group web/);
});
