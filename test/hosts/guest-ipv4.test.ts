/**
 * Tests the network services that guests get over IPv4, in each NIC mode. without-ipv6.test.ts also runs this
 * file.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { after, before, test } from 'node:test';
import { createBridgedNetworkDriver } from '../../src/drivers/network/bridged.ts';
import { GuestNetworks, no_plans } from '../../src/drivers/network/guest-networks.ts';
import { host_network } from '../../src/drivers/network/namespace.ts';
import { createRoutedNetworkDriver } from '../../src/drivers/network/routed.ts';
import { createNetworkServices } from '../../src/drivers/network/services/registry.ts';
import { type NetworkPlan, service_ipv4 } from '../../src/drivers/network/services/types.ts';
import { tapName } from '../../src/drivers/network/tap.ts';
import { createLocalProcessKeeper } from '../../src/drivers/process/testing/local-process-keeper.ts';
import { nicSpec } from '../../src/drivers/testing/guest-spec.ts';
import { inNamespaces } from '../../src/drivers/testing/in-namespace.ts';
import { DhcpGuest, isolateFiles, scratch } from './support/dhcp-guests.ts';

const [ip, gateway, endpoint] = ['10.1.0.5', '10.1.0.1', '192.0.2.1'];
const overlay = {
  vni: 1,
  nat: true,
  node: 'n1',
  endpoints: { n1: endpoint },
  forwarder: null,
  forwards: [],
  blocked: [],
  storage_hosts: [],
};

await inNamespaces(import.meta.url, ['dnsmasq', 'busybox', 'dig', 'nft', 'python3'], () => {
  isolateFiles();
  const keeper = createLocalProcessKeeper();
  const options = '-d -C/dev/null -R -h -z -a127.0.0.53 --address=/example/192.0.2.53';
  const upstream = spawn('dnsmasq', options.split(' '), { stdio: 'ignore' });
  after(() => Promise.all([upstream.kill(), keeper.close()]));
  before(() =>
    host_network.batch('ip', ['link add br0 up type bridge', `address add ${endpoint}/24 dev br0`]),
  );

  test('a NIC with rate limits and no filter is connected', async () => {
    const nic = nicSpec({ mode: 'bridged', link: 'br0', rates: { in_bit_s: 1e6, out_bit_s: 1e6 } });
    const { ifname } = await createBridgedNetworkDriver().up('web', nic, []);
    assert.match(await host_network.run(['ip', 'link', 'show', ifname!]), /master br0/);
  });

  for (const [index, mode] of ['bridged', 'routed', 'overlay'].entries())
    test(`in the mode ${mode}, an offer has a complete checksum behind vhost-net, and names are resolved`, async (t) => {
      const guest = new DhcpGuest(index + 1);
      t.after(() => guest.stopClient());
      const [link, is_private] = [mode === 'bridged' ? 'br0' : '', mode === 'overlay'];
      const plan: NetworkPlan = {
        uuid: randomUUID(),
        name: mode,
        mode,
        link,
        mtu: 1450,
        network: '10.1.0.0/24',
        gateway,
        network6: 'fd00::/64',
        gateway6: 'fd00::1',
        members: [{ instance_name: 'web', mac: guest.mac, addresses: [ip], node: 'n1', is_local: true }],
        dhcp: { dns_servers: [], dns_domain: 'internal' },
        ...(is_private && { overlay }),
      };
      const server = is_private ? gateway : service_ipv4;
      const rules = { rules: [], allows_by_default: false };
      const host = new GuestNetworks({
        run_dir: `${scratch}/${mode}`,
        modes: [createBridgedNetworkDriver(), createRoutedNetworkDriver()],
        services: createNetworkServices(keeper),
        onWarning: assert.fail,
      });
      host.follow({
        ...no_plans,
        host: () => ({
          endpoint,
          endpoints: [endpoint],
          translation: { node_addresses: [endpoint], master_ip: null, forwards: [] },
        }),
        network: () => plan,
        filter: () => ({
          groups: ['closed'],
          policy: { in: rules, out: rules },
          max_connections: 256,
          overlay: is_private,
          sources: { macs: [guest.mac], addresses: [ip], tagged: false, gateway6: plan.gateway6 },
          dhcp: { ipv4: true, ipv6: false, servers: [server] },
        }),
      });
      const network = { ...plan, mac_prefix: null, tags: [] };
      const nic = nicSpec({ uuid: randomUUID(), mac: guest.mac, ip, mode, link, network });
      const driver = host.modes.get(mode)!;
      await driver.up('web', nic, []);
      const script = `${import.meta.dirname}/support/vhost-dhcp.py`;
      assert.equal(
        await host_network.run(['python3', script, tapName(nic.uuid), nic.mac], { timeout_ms: 30_000 }),
        'complete\n',
      );
      await driver.down('web', nic);

      await guest.plug(tapName(nic.uuid));
      await driver.up('web', nic, []);
      assert.equal((await guest.lease4()).ip, ip);
      assert.equal(await guest.dig(server, 'udp.example'), '192.0.2.53');
      assert.equal(await guest.dig(server, '+tcp', 'tcp.example'), '192.0.2.53');
    });
});
