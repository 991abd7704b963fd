import assert from 'node:assert/strict';
import { test } from 'node:test';
import { node } from '../testing/fixtures.ts';
import { movedTo, neededIps, whyUnfitAddress } from './node-addresses.ts';

test('the mesh keeps its port, and the secondary IP follows only if it was the primary one', () => {
  assert.deepEqual(movedTo(node, '192.0.2.31', null), {
    primary_ip: '192.0.2.31',
    secondary_ip: '192.0.2.31',
    addresses: ['/ip4/192.0.2.31/tcp/7070'],
  });
  const separate = movedTo({ ...node, secondary_ip: '203.0.113.1' }, '192.0.2.31', null);
  assert.deepEqual(neededIps(separate), ['192.0.2.31', '203.0.113.1']);
});

test('a host behind NAT does not need its primary IP', () => {
  assert.deepEqual(neededIps({ ...node, primary_ip: '198.51.100.1', secondary_ip: '198.51.100.1' }), [
    '192.0.2.11',
  ]);
});

test('addresses that cannot work are refused', () => {
  const other = { name: 'other', primary_ip: '192.0.2.12', secondary_ip: '203.0.113.2' };
  const why = (ip: string) => whyUnfitAddress({ master_ip: '192.0.2.10' }, node, ip, [other]);
  assert.equal(why('192.0.2.31'), null);
  assert.match(why('192.0.2.10')!, /master IP/);
  assert.match(why('2001:db8::1')!, /expected an IPv4 address/);
  for (const ip of ['192.0.2.12', '203.0.113.2']) assert.match(why(ip)!, /node other has it/);
  for (const ip of ['0.0.0.0', '127.0.0.2', '224.0.0.1', '255.255.255.255'])
    assert.match(why(ip)!, /could not reach/);
});
