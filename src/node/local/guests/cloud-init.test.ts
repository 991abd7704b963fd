import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { NicSpec } from '../../../drivers/network/types.ts';
import { seedFiles } from './cloud-init.ts';

const network = {
  name: 'lan',
  uuid: 'lan',
  mac_prefix: null,
  tags: [],
  network: '192.0.2.0/24',
  gateway: '192.0.2.1',
  network6: '2001:db8::/64',
  gateway6: 'fe80::1',
};
const nic = (index: number, more: Partial<NicSpec> = {}): NicSpec => ({
  uuid: `nic${index}`,
  index,
  name: null,
  mac: `aa:00:00:00:00:0${index}`,
  ip: null,
  mode: 'bridged',
  link: 'br0',
  vlan: '',
  ...more,
});
const subnetsOf = (nics: readonly NicSpec[], osparams = {}) =>
  JSON.parse(seedFiles({ uuid: 'u', name: 'web1', nics }, osparams)['network-config']!).config.map(
    ({ subnets }: { subnets: unknown }) => subnets,
  );

test('addresses from a network are static, with one default route for each IP version', () => {
  const nics = [
    nic(0, { network, ip: '192.0.2.5', more_ips: ['2001:db8::5'] }),
    nic(1, { network, ip: '192.0.2.6' }),
  ];
  const dns_nameservers = ['192.0.2.53', '192.0.2.54'];
  assert.deepEqual(subnetsOf(nics, { 'cloud-init-dns': '192.0.2.53,192.0.2.54' }), [
    [
      { type: 'static', address: '192.0.2.5/24', gateway: '192.0.2.1', dns_nameservers },
      { type: 'static6', address: '2001:db8::5/64', gateway: 'fe80::1', dns_nameservers },
    ],
    [{ type: 'static', address: '192.0.2.6/24', dns_nameservers }],
  ]);
});

test('without such an address, only the first NIC uses DHCP', () => {
  assert.deepEqual(subnetsOf([nic(0, { ip: '198.51.100.7' }), nic(1)]), [[{ type: 'dhcp4' }], []]);
});

test('the comment of a key stays text', () => {
  const keys = ['ssh-ed25519 AAAA a: "b" #c', 'ssh-rsa AAAB'];
  const files = seedFiles({ uuid: 'u', name: 'web1', nics: [] }, { 'cloud-init-ssh-keys': keys.join('\n') });
  assert.deepEqual(JSON.parse(files['meta-data']!), {
    'instance-id': 'u',
    'local-hostname': 'web1',
    'public-keys': keys,
  });
});

const every_boot = { 'cloud-init-network': 'every-boot' };

test('a routed NIC reaches everything through its host, with or without a network', () => {
  const nics = [
    nic(0, { mode: 'routed', ip: '198.51.100.7', more_ips: ['2001:db8:1::7'] }),
    nic(1, { mode: 'routed', network, ip: '192.0.2.5', more_ips: ['2001:db8::5'] }),
  ];
  assert.deepEqual(subnetsOf(nics, every_boot), [
    [
      {
        type: 'static',
        address: '198.51.100.7/32',
        gateway: '169.254.1.1',
        routes: [{ network: '169.254.1.1/32', gateway: '0.0.0.0' }],
      },
      { type: 'static6', address: '2001:db8:1::7/128', gateway: 'fe80::1' },
    ],
    [
      { type: 'static', address: '192.0.2.5/24' },
      {
        type: 'static6',
        address: '2001:db8::5/128',
        routes: [{ network: '2001:db8::/64', gateway: 'fe80::1' }],
      },
    ],
  ]);
});

test('the communication NIC gets its address, but never the default route', () => {
  const nics = [nic(0, { mode: 'routed', link: 'communication_rt', network, ip: '192.0.2.5' })];
  assert.deepEqual(subnetsOf(nics, every_boot), [[{ type: 'static', address: '192.0.2.5/24' }]]);
});

test('a DHCP client asks by its MAC address, and has the given name servers and the MTU of its link', () => {
  const nics = [{ ...nic(0), mtu: 1450 }, nic(1, { mode: 'user', network, ip: '192.0.2.5' })];
  const files = seedFiles(
    { uuid: 'u', name: 'web1', nics },
    { ...every_boot, 'cloud-init-dns': '192.0.2.53' },
  );
  const { eth0, eth1 } = JSON.parse(files['network-config']!).ethernets;
  assert.deepEqual(eth0, {
    match: { macaddress: nics[0]!.mac },
    'set-name': 'eth0',
    mtu: 1450,
    dhcp4: true,
    'dhcp-identifier': 'mac',
    'dhcp4-overrides': { 'use-dns': false },
    nameservers: { addresses: ['192.0.2.53'] },
  });
  assert.deepEqual([eth1.dhcp4, eth1.addresses], [true, undefined]);
});

test('only an instance that asks for it has its network rewritten at every boot', () => {
  const vendorData = (osparams = {}) =>
    seedFiles({ uuid: 'u', name: 'web1', nics: [] }, osparams)['vendor-data'];
  assert.match(vendorData(every_boot)!, /"updates".*"boot"/);
  assert.doesNotMatch(vendorData({ 'cloud-init-network': 'first-boot' })!, /updates/);
  assert.equal(vendorData(), undefined);
});
