import assert from 'node:assert/strict';
import { test } from 'node:test';
import { host_facts } from '../../host/host-facts.ts';
import { inNamespaces } from '../../testing/in-namespace.ts';
import { host_network } from '../namespace.ts';
import { setForwarding } from './host-forwarding.ts';

await inNamespaces(import.meta.url, [], () => {
  test('forwarding that only serves NAT does not count for routed guests', async () => {
    await host_network.sysctl({ 'net/ipv4/ip_forward': 0 });
    await host_network.batch('ip', ['link add br0 up type bridge', 'address add 192.0.2.1/24 dev br0']);
    await setForwarding(host_network, true);
    assert.equal(await host_facts.forwards(4), false);
    await setForwarding(host_network, false);
    await host_network.sysctl({ 'net/ipv4/conf/br0/forwarding': 1 });
    await setForwarding(host_network, true);
    assert.equal(await host_facts.forwards(4), true);
  });
});
