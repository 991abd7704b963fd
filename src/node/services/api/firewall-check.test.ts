import assert from 'node:assert/strict';
import { test } from 'node:test';
import { accept, now } from '../../../config/testing/fixtures.ts';
import {
  clusterSet,
  forwardAdd,
  groupAdd,
  guestAdd,
  level4With,
  master_ip,
  nic,
  overlayAdd,
} from '../../../config/testing/guest-networks.ts';
import { checkConnection } from './firewall-check.ts';

const state = level4With(
  groupAdd('admin', [], ['out tcp 25', 'out udp']),
  groupAdd('web', ['in tcp 80', 'in tcp 22 from group:admin', 'in 58']),
  overlayAdd('inner', { network6: 'fd00::/64', nat: true, dhcp: true }),
  clusterSet({ nat_blocked: ['172.16.0.0/12'] }),
  overlayAdd('twin'),
  guestAdd('client', nic({ firewall: 'admin' }, 'inner', '10.10.0.2', 'fd00::2')),
  guestAdd(
    'web',
    nic({ firewall: 'web' }, null, '198.51.100.3'),
    nic({ firewall: 'web' }, 'inner', '10.10.0.3', 'fd00::3'),
  ),
  guestAdd('stranger', nic({}, 'twin', '10.10.0.2')),
  guestAdd('unknown', nic({ firewall: 'admin' })),
  forwardAdd('inner', 8080, '10.10.0.3'),
);

function check(line: string) {
  const [from = '', to = '', protocol = '', port] = line.split(' ');
  return checkConnection(state, { from, to, protocol, ...(port && { port: Number(port) }) });
}

test('each shared address family gets a verdict with its reason', () => {
  for (const [line, verdicts, reason] of [
    ['client web tcp 22', [true, true], /web:1 allows it by the rule "in tcp 22 from group:admin" of web/],
    ['client web tcp 25', [false, false], /client:0 drops it by the rule "out tcp 25" of admin/],
    ['client web icmp', [false, true], /no "in" rule of web/],
    ['10.10.0.2 web:1 tcp 22', [true], /client:0 allows/],
    ['client 10.10.0.3 tcp 23', [false], /web:1 drops/],
    ['client web:0 tcp 80', [true], /NAT gives it/],
    ['client web:0 tcp 22', [false], /web:0 drops/],
    ['client 2001:db8::1 tcp 80', [false], /only for IPv4/],
    ['client 10.10.0.1 udp 53', [true], /name server/],
    [`client ${master_ip} tcp 8080`, [false], /never reaches/],
    ['client 172.16.0.1 icmp', [false], /nat_blocked/],
    ['stranger web:1 tcp 80', [false], /isolated/],
    ['stranger 198.51.100.9 tcp 80', [false], /has no NAT/],
    ['198.51.100.9 10.10.0.3 tcp 80', [false], /isolated/],
    [`198.51.100.9 ${master_ip} tcp 8080`, [true], /port forward.*web:1 allows it by the rule "in tcp 80"/],
    ['unknown web tcp 22', [false], /web:0 drops/],
  ] as const) {
    const { paths } = check(line);
    assert.deepEqual(
      paths.map(({ allowed }) => allowed),
      verdicts,
      line,
    );
    assert.match(paths[0]!.steps.map((step) => step.reason).join(), reason);
  }
});

test('a question that has no answer is refused', () => {
  for (const [line, message] of Object.entries({
    'nobody web icmp': /neither an instance nor/,
    'client web:2 icmp': /has no NIC "2"/,
    'client web tcp': /needs a port/,
    'client web icmp 8': /only tcp and udp/,
    'client web any': /one protocol/,
    'stranger 2001:db8::1 icmp': /no address family in common/,
    '10.10.0.2 10.10.0.3 icmp': /several NICs/,
  }))
    assert.throws(() => check(line), message);
});

test('an extra address, and one that a guest keeps until it restarts, are judged by its groups', () => {
  const own = level4With(
    groupAdd('web', []),
    guestAdd('web', nic({ firewall: 'web', extra_sources: '198.51.100.99' }, null, '198.51.100.3')),
  );
  const allows = (to: string) => checkConnection(own, { from: '198.51.100.9', to, protocol: 'icmp' }).allowed;
  assert.deepEqual(['198.51.100.98', '198.51.100.99'].map(allows), [true, false]);
  const [{ uuid, nics }] = own.list('instances');
  accept(own, { type: 'devices-retire', time: now, uuid, if_epoch: 1, disks: [], nics: [nics[0].uuid] });
  accept(own, { type: 'instance-nics', time: now, uuid, nics: [] });
  assert.equal(allows('198.51.100.3'), false);
});
