import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseFilterParams } from './filter-params.ts';
import { parseRule, ruleText } from './rule.ts';

test('a rule has one spelling, which reads back as itself', () => {
  for (const [typed, stored] of Object.entries({
    ' IN  TCP 443, 80 FROM any': 'in tcp 80,443',
    'in 17 5-9,1-6,7': 'in udp 1-9',
    'out any to group:b,2001:DB8:0::/32,group:a,group:b': 'out any to 2001:db8::/32,group:a,group:b',
    'in 089 from 10.0.0.1-10.0.0.9': 'in 89 from 10.0.0.1-10.0.0.9',
    'in 58': 'in 58',
    'in ICMPv6': 'in 58',
    'in ipv6-icmp any': 'in 58',
    'in all from all': 'in any',
    'in ospf': 'in 89',
    'in tcp 8000:8100': 'in tcp 8000-8100',
    'in tcp any from ::1': 'in tcp from ::1',
    'in udp 0-65535': 'in udp',
    'in 80/tcp': 'in tcp 80',
    'out udp/53 to ::1': 'out udp 53 to ::1',
    'in tcp dport https,SSH': 'in tcp 22,443',
    'in icmp type ping,echo-reply,echo-request': 'in icmp echo-reply,echo-request',
    'in icmp 8,42': 'in icmpv4 42,echo-request',
    'in 58 128 from ::1': 'in icmpv6 echo-request from ::1',
  }))
    for (const text of [typed, stored]) assert.equal(ruleText(parseRule(text)), stored);
});

test('a malformed rule is refused with its reason', () => {
  for (const [reason, ...texts] of [
    [/expected in PROTOCOL/, '', 'in', 'tcp 80', 'in tcp 80 to 10.0.0.1', 'in tcp 80 from', 'in tcp 80 443'],
    [/not a protocol/, 'in http', 'in 256', 'in constructor'],
    [/not a port/, 'in tcp 0', 'in tcp 65536', 'in tcp 9-1', 'in tcp 80,', 'in tcp 80;accept'],
    [/only tcp and udp/, 'in gre 8', 'in any 80'],
    [/not a port/, 'in tcp port', 'in tcp port from ::1', 'in tcp constructor', 'in tcp 80,any'],
    [/not an ICMP type/, 'in icmp pink', 'in icmpv4 packet-too-big', 'in icmpv6 256', 'in icmp ping,'],
    [/ambiguous/, 'in icmp 128', 'in icmp 3,ping'],
    [/not a peer/, 'in any from 10.0.0.1/8', 'in any from web', 'in any from ::ffff:10.0.0.1'],
    [/cannot name/, 'in any from group:', 'in any from group:none', 'in any from group:a"b'],
  ] as const)
    for (const text of texts) assert.throws(() => parseRule(text), reason, text);
});

test('the filter parameters of a NIC have one spelling, and defaults are not stored', () => {
  assert.deepEqual(
    parseFilterParams({
      firewall: 'b+a+b',
      source_check: 'No',
      extra_sources: 'FD00:0::/64+00:00:5E:00:01:0A',
      max_connections: '256',
    }),
    {
      firewall: 'a+b',
      source_check: false,
      extra_sources: '00:00:5e:00:01:0a+fd00::/64',
      max_connections: 256,
    },
  );
  assert.deepEqual(parseFilterParams({ firewall: 'none', source_check: 'default', extra_sources: null }), {});
  for (const [name, ...values] of [
    ['firewall', 'a+', 'a+none', 'a b', []],
    ['source_check', 'maybe', ''],
    ['extra_sources', '10.0.0.1/8', 'ff:ff:ff:ff:ff:ff', '10.0.0.1-10.0.0.2', 'fe80::1%eth0'],
    ['max_connections', 255, 262_145, 300.5],
  ] as const)
    for (const value of values)
      assert.throws(() => parseFilterParams({ [name]: value }), new RegExp(`invalid ${name}`));
});
