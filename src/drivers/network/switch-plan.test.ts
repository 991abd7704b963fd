import assert from 'node:assert/strict';
import test from 'node:test';
import { type HostInterface, planSwitch, type SwitchPort } from './switch-plan.ts';

const host: readonly HostInterface[] = [
  { name: 'eth0', addresses: ['10.0.0.1'], is_wired: true },
  { name: 'eth9', addresses: [], is_wired: true, use: 'is a port of br0' },
  ...['eth1', 'eth2', 'eth3'].map((name) => ({ name, addresses: [], is_wired: true })),
];
const port = (name: string, is_uplink: boolean, interfaces = [name]): SwitchPort => ({
  bridge: 'sw',
  name,
  interfaces,
  is_uplink,
});
const bare = [port('sw', false), port('tap0', false)];
const single = [...bare, port('eth1', true)];
const bonded = [...bare, port('sw-bond', true, ['eth1', 'eth2'])];
const by_hand = [...bare, port('bond0', false, ['eth1', 'eth2'])];

function plan(links: string, ports: readonly SwitchPort[], on = host, name = 'sw'): string {
  return planSwitch({ name, links: links.split('+').filter(Boolean) }, ports, on)
    .map((command) => command.filter((word) => !word.includes('=')).join(' '))
    .join('; ');
}

test('a switch gets the uplink that is asked for, with the least change', () => {
  assert.equal(plan('', []), 'add-br sw');
  assert.equal(plan('eth1+eth2', []), 'add-br sw; add-bond sw sw-bond eth1 eth2');
  assert.equal(plan('eth1+eth2', single), 'del-port eth1; add-bond sw sw-bond eth1 eth2');
  assert.equal(plan('eth2+eth3', bonded), 'add-bond-iface sw-bond eth3; del-bond-iface sw-bond eth1');
  assert.equal(plan('eth2', bonded), 'del-port sw-bond; add-port sw eth2');
  assert.equal(plan('', single), 'del-port eth1');
  assert.equal(plan('eth1', single, host, 'new'), 'add-br new; del-port eth1; add-port new eth1');
  assert.equal(plan('eth2+eth1', bonded), '');
});

test('an uplink that the administrator has added is accepted, and never changed or doubled', () => {
  assert.equal(plan('eth1+eth2', by_hand), '');
  assert.equal(plan('', by_hand), '');
  assert.throws(() => plan('eth1+eth3', by_hand), /eth1 already belongs to the port bond0/);
  assert.throws(() => plan('eth3', by_hand), /could form a loop/);
});

test('nothing is done that could cut the host off', () => {
  assert.throws(() => plan('eth1+eth0', []), /eth0 has the address 10.0.0.1/);
  assert.throws(() => plan('eth9', []), /eth9 is a port of br0/);
  assert.throws(() => plan('eth7', single), /eth7 does not exist/);
  assert.throws(() => plan('', [], host, 'eth1'), /eth1 exists and is not an Open vSwitch bridge/);
  const addressed = [...host, { name: 'sw', addresses: ['10.0.1.1'] }];
  for (const links of ['', 'eth2', 'eth1+eth2'])
    assert.throws(() => plan(links, single, addressed), /address 10.0.1.1 on the switch sw/);
  assert.throws(() => plan('eth1', single, addressed, 'new'), /address 10.0.1.1 on the switch sw/);
  assert.equal(plan('eth1', single, addressed), '');
});
