import assert from 'node:assert/strict';
import { test } from 'node:test';
import { groupAdd, guestAdd, level4With, nic, overlayAdd } from '../testing/guest-networks.ts';
import { decide, memberAddresses, policyOf } from './policy.ts';

const state = level4With(
  groupAdd('admin'),
  groupAdd('empty'),
  groupAdd('web', [
    'in tcp 80',
    'in tcp 22 from group:admin',
    'in tcp 23 from group:empty',
    'in tcp 24 from ::/0',
  ]),
  groupAdd('ban', [], ['in any from 192.0.2.0/25', 'out tcp 25']),
  groupAdd('strict', ['out tcp 443']),
  overlayAdd('inner', { firewall: ['admin'] }),
  guestAdd('outside', nic({ firewall: 'admin', extra_sources: '0.0.0.0/0+192.0.2.9' }, null, '192.0.2.1')),
  guestAdd('inside', nic({}, 'inner', '10.10.0.5')),
);

test('a group stands for the single addresses of its members in the same scope', () => {
  assert.deepEqual(memberAddresses(state, 'admin', ''), ['192.0.2.1', '192.0.2.9']);
  assert.deepEqual(memberAddresses(state, 'admin', 'inner'), ['10.10.0.5']);
});

test('drop rules win, and the default depends on the direction', () => {
  for (const [firewall, direction, peer, port, allowed, group] of [
    ['', 'in', '192.0.2.1', 1, true],
    ['empty', 'in', '192.0.2.1', 80, false],
    ['web', 'in', null, 80, true, 'web'],
    ['web', 'in', null, 22, false],
    ['web', 'in', '192.0.2.1', 22, true, 'web'],
    ['web', 'in', '10.10.0.5', 22, false],
    ['web', 'in', '192.0.2.1', 23, false],
    ['web', 'in', '192.0.2.1', 24, false],
    ['web', 'in', 'fd00::1', 24, true, 'web'],
    ['ban+web', 'in', '192.0.2.1', 80, false, 'ban'],
    ['ban', 'out', '192.0.2.1', 25, false, 'ban'],
    ['ban', 'out', '192.0.2.1', 80, true],
    ['ban+strict', 'out', '192.0.2.1', 80, false],
  ] as const) {
    const decision = decide(policyOf(state, nic({ firewall })), { direction, peer, protocol: 6, port });
    assert.deepEqual(
      [decision.allowed, decision.rule?.group],
      [allowed, group],
      `${firewall} ${peer} ${port}`,
    );
  }
});
