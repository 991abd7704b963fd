/**
 * The forms for security groups, private networks and the filters of NICs do what the commands that they show
 * do.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { startFakeAgent } from '../../cli/testing/fake-agent.ts';
import { opcodes } from '../../src/ops/opcodes/registry.ts';
import * as firewall from '../../ui/firewall/actions.ts';
import { addNicAction, editNicAction } from '../../ui/instances/hardware-actions.ts';
import { blank_nic, nicChanges } from '../../ui/instances/settings/nic-settings.ts';
import * as networks from '../../ui/networks/actions.ts';
import { no_services } from '../../ui/networks/services.ts';
import { assertEquivalent } from './equivalence.ts';

const agent = await startFakeAgent();
after(() => agent.close());

const web = {
  name: 'web',
  description: "Bob's shop",
  allow: ['in tcp 80,443', 'in icmp'],
  drop: ['out tcp 25'],
};
const subnets = {
  name: 'lan',
  network: '10.10.0.0/24',
  gateway: '',
  network6: '',
  gateway6: '',
  reserved: '',
};
const services = {
  firewall: ['admin', 'web'],
  source_check: false,
  dhcp: true,
  dns_servers: ['192.0.2.53', '2001:db8::53'],
  dns_domain: 'shop.test',
  mtu: 1400,
  nat: true,
};
const nic = {
  ...blank_nic,
  firewall: 'admin+web',
  source_check: 'no',
  extra_sources: '10.0.0.0/8+fd00::1',
  max_connections: '1000',
};

for (const action of [
  firewall.addSecurityGroup(web),
  firewall.editSecurityGroup(web, {
    ...web,
    description: '',
    allow: ['in icmp', 'in udp'],
    drop: ['in gre'],
  }),
  firewall.removeSecurityGroup('web'),
  networks.addNetwork({ ...subnets, overlay: true, services }),
  networks.editNetwork('lan', services, { ...no_services, source_check: true }),
  networks.addForward('lan', 'tcp:8080:web1:80'),
  networks.removeForward('lan', 'tcp:8080:10.10.0.2:80'),
  addNicAction('web1', '', nic),
  editNicAction('web1', { index: 0, uuid: crypto.randomUUID() }, nicChanges(nic, blank_nic)),
])
  test(action.title, () => assertEquivalent(agent, action, (op) => opcodes.get(op.OP_ID).parse(op)));

test('an edit sends only what the user has changed', () => {
  assert.deepEqual(nicChanges(nic, { ...nic, network: 'lan' }), { network: 'lan', ip: 'pool' });
  assert.deepEqual(nicChanges(nic, { ...nic, firewall: '' }), { firewall: 'none' });
  assert.deepEqual(networks.editNetwork('lan', services, { ...services, nat: false }).jobs, [
    [{ OP_ID: 'OP_NETWORK_SET_PARAMS', network_name: 'lan', skein_nat: false }],
  ]);
  const rules = firewall.readRules('in icmp\n\n in tcp 80,443\n');
  assert.deepEqual(firewall.editSecurityGroup(web, { ...web, allow: rules }).jobs, []);
});
