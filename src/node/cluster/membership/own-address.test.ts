import assert from 'node:assert/strict';
import { test } from 'node:test';
import { hostAddresses } from '../../../drivers/host/addresses.ts';
import { chooseAddress } from './own-address.ts';

const everywhere = ['/ip4/0.0.0.0/tcp/1820', '/ip6/::/tcp/1820'];
const host = (devices: Record<string, string[]>) =>
  hostAddresses(
    Object.fromEntries(
      Object.entries(devices).map(([device, cidrs]) => [
        device,
        cidrs.map((cidr) => ({ address: cidr.split('/')[0]!, cidr, internal: device === 'lo' })),
      ]),
    ),
  );
const usual = host({
  lo: ['127.0.0.1/8'],
  br0: ['192.0.2.11/24', '2001:db8::11/64', 'fe80::1/64'],
  docker0: ['172.17.0.1/16'],
});
const two_networks = host({ br0: ['192.0.2.11/24'], eth1: ['198.51.100.11/24'] });

test('a host with one obvious address needs no option', () => {
  assert.deepEqual(chooseAddress(everywhere, usual, {}), {
    primary_ip: '192.0.2.11',
    addresses: ['/ip4/192.0.2.11/tcp/1820'],
  });
});

test('with several addresses the administrator chooses, except when joining a neighbour', () => {
  assert.throws(
    () => chooseAddress(everywhere, two_networks, {}),
    /192.0.2.11 \(br0\), 198.51.100.11 \(eth1\)/,
  );
  assert.equal(chooseAddress(everywhere, two_networks, { wanted: '192.0.2.11' }).primary_ip, '192.0.2.11');
  assert.equal(
    chooseAddress(everywhere, two_networks, { peers: ['198.51.100.7'] }).primary_ip,
    '198.51.100.11',
  );
  assert.deepEqual(chooseAddress(everywhere, usual, { peers: ['2001:db8:1::7'] }).addresses, [
    '/ip6/2001:db8::11/tcp/1820',
  ]);
});

test('an address that the host lacks is refused, and so is a host without any', () => {
  assert.throws(
    () => chooseAddress(everywhere, usual, { wanted: '192.0.2.12' }),
    /"192.0.2.12" is not an address/,
  );
  assert.throws(() => chooseAddress(everywhere, host({ lo: ['127.0.0.1/8'] }), {}), /has no address/);
  assert.equal(chooseAddress(everywhere, [], { wanted: '127.0.0.1' }).primary_ip, '127.0.0.1');
});

test('--listen with an address decides', () => {
  assert.equal(chooseAddress(['/ip4/198.51.100.11/tcp/1830'], two_networks, {}).primary_ip, '198.51.100.11');
});
