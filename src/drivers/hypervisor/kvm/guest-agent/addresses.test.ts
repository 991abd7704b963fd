import assert from 'node:assert/strict';
import { test } from 'node:test';
import { guestAddresses, max_addresses } from './addresses.ts';

const nic = (mac: string, ...addresses: readonly unknown[]) => ({
  'hardware-address': mac,
  'ip-addresses': addresses.map((address) => ({ 'ip-address': address })),
});

test("the instance's NICs come first, and loopback and link-local addresses are left out", () => {
  const reply = [
    nic('00:00:00:00:00:00', '127.0.0.1', '::1'),
    nic('02:42:00:00:00:01', '172.17.0.1', '169.254.3.4'),
    nic('AA:00:00:12:34:56', '192.0.2.9', 'fe80::1', 'FE80::2%4', '2001:DB8::9', '0.0.0.0', '::'),
  ];
  assert.deepEqual(guestAddresses(reply, ['aa:00:00:12:34:56']), ['192.0.2.9', '2001:db8::9', '172.17.0.1']);
});

test('only addresses get through, and only a limited number', () => {
  const odd = ['\u001b[2J', '192.0.2.9\n', '2001:db8::1%text', 7, null, {}, ['192.0.2.1']];
  for (const reply of [null, 'text', {}, [null, 7, { 'ip-addresses': 7 }], [nic('', ...odd)]])
    assert.deepEqual(guestAddresses(reply, ['aa:00:00:12:34:56']), []);
  const many = Array.from({ length: 200 }, (_, index) => `192.0.2.${index}`);
  assert.deepEqual(guestAddresses([nic('', ...many)], []), many.slice(0, max_addresses));
});
