/**
 * Private networks with real packets. The tests share one lab, and each continues where the last one ended.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import test, { after, before } from 'node:test';
import { host_network, type NetworkNamespace } from '../../src/drivers/network/namespace.ts';
import { HostSetup } from '../../src/drivers/network/overlay/host-setup.ts';
import { tunnel_device, tunnel_port } from '../../src/drivers/network/overlay/names.ts';
import { OverlayService } from '../../src/drivers/network/overlay/overlay-service.ts';
import { max_translated_connections } from '../../src/drivers/network/overlay/translation-rules.ts';
import type { HostPlan } from '../../src/drivers/network/overlay/types.ts';
import { NetworkProblems } from '../../src/drivers/network/problems.ts';
import { service_mac } from '../../src/drivers/network/services/types.ts';
import { inNamespaces } from '../../src/drivers/testing/in-namespace.ts';
import { waitFor } from '../../src/drivers/testing/wait-for.ts';
import {
  count,
  type Guest,
  type Host,
  machine,
  master_ip,
  OverlayLab,
  outside_ip,
  sh,
  start,
  stopPrograms,
} from './support/overlay-lab.ts';

const ping = (from: NetworkNamespace, to: string): Promise<string> => sh(from, `ping -c1 -w5 ${to}`);
const send = (from: NetworkNamespace, to: string): Promise<string> =>
  sh(from, `echo x | socat -u - UDP-DATAGRAM:${to}`);

/** Returns a function that asks the server over the same connection each time. */
async function connect(from: NetworkNamespace, to: string): Promise<() => Promise<string>> {
  const child = await start(from, 'socat', '-', to);
  return async () => {
    child.stdin.write('?');
    const answer = once(child.stdout, 'data', { signal: AbortSignal.timeout(5_000) });
    return String(await answer.catch(() => assert.fail(`${from.path} got no answer from ${to}`)));
  };
}
const ask = async (from: NetworkNamespace, to: string): Promise<string> => (await connect(from, to))();

/** A VXLAN header for network 1, and a broadcast frame from aa:00:00:00:00:99. */
const tunnel_payload = `0800000000000100ffffffffffffaa000000009988b5${'00'.repeat(46)}`;
/** A frame for host 1 with that payload, which claims to come from host 2. */
function forgedFrame(tags: string): Buffer {
  const ip = Buffer.from('450000600000400040110000c6336402c6336401', 'hex');
  let sum = 0;
  for (let at = 0; at < ip.length; at += 2) sum += ip.readUInt16BE(at);
  ip.writeUInt16BE(0xffff - (sum % 0xffff), 10);
  const udp = `1234${tunnel_port.toString(16)}004c0000`;
  return Buffer.from(
    `020000000001aa0000000098${tags}0800${ip.toString('hex')}${udp}${tunnel_payload}`,
    'hex',
  );
}
const write = (from: NetworkNamespace, to: string, input: Buffer): Promise<string> =>
  from.run(['socat', '-u', '-', to], { input });

const stateful_firewall =
  'table inet own { chain input { type filter hook input priority 0; policy drop; ct state established accept; }; }\n';

await inNamespaces(import.meta.url, ['nft', 'conntrack', 'socat', 'ping'], () => {
  const lab = new OverlayLab();
  const [red, blue] = [lab.networks[0]!, lab.networks[1]!];
  let h1: Host, h2: Host, h3: Host;
  let red1: Guest, red2: Guest, blue1: Guest, blue2: Guest;
  const entries = (host: Host): Promise<string> =>
    sh(host.site(1).namespace, `bridge fdb show dev ${tunnel_device}`);

  before(async () => {
    await lab.start();
    for (const [name, text] of [
      ['hosts', '203.0.113.7 backups.test\n'],
      ['nsswitch.conf', 'hosts: files\n'],
    ] as const) {
      await writeFile(`/run/${name}`, text);
      await host_network.run(['mount', '--bind', `/run/${name}`, `/etc/${name}`]);
    }
    [h1, h2, h3] = lab.hosts as [Host, Host, Host];
    red1 = await lab.addGuest('red1', red.vni, h1, 11);
    red2 = await lab.addGuest('red2', red.vni, h2, 12);
    blue1 = await lab.addGuest('blue1', blue.vni, h1, 11);
    blue2 = await lab.addGuest('blue2', blue.vni, h3, 12);
    await lab.apply();
  });
  after(stopPrograms);

  test('networks with the same prefixes stay apart, and flood only to hosts with members', async () => {
    const flooded = await count(h3.site(1).namespace, '', 'bridge');
    assert.equal(await ask(red1.net, 'TCP:10.10.0.12:80'), 'red2 10.10.0.11');
    assert.equal(await ask(blue1.net, 'TCP:10.10.0.12:80'), 'blue2 10.10.0.11');
    await ping(red1.net, '-M do -s 1422 10.10.0.12');
    await ping(red1.net, '-M do -s 1402 fd10::12');
    assert.equal(await flooded(), 0);
    assert.equal(await h1.repair(1), null);
    assert.equal(await h1.service.repair(), null);
  });

  test("the gateway's traffic and DHCP requests stay on their host", async () => {
    const matches = [
      `ether saddr ${service_mac}`,
      'arp daddr ip 10.10.0.1',
      'ip6 daddr ff02::1:ff00:1',
      'udp dport { 67, 547 }',
      'udp dport 9',
    ];
    const counters = await Promise.all(
      matches.map((match) =>
        count(h2.site(1).namespace, match, 'netdev', `ingress device "${tunnel_device}"`),
      ),
    );
    for (const gateway of ['10.10.0.1', 'fd10::1', 'fe80::1%eth0']) await ping(red1.net, gateway);
    assert.match(await sh(red1.net, 'ip neighbour show fe80::1'), /router/);
    await send(h1.site(1).namespace, '10.10.0.99:9');
    await send(red1.net, '[ff02::1:2]:547');
    for (const port of [67, 9]) await send(red1.net, `255.255.255.255:${port},broadcast`);
    await ping(red1.net, red2.address);
    assert.deepEqual(await Promise.all(counters.map((read) => read())), [0, 0, 0, 0, 1]);
  });

  test('a connection follows a guest to any host, and a move costs a host one command', async (t) => {
    const again = await connect(red1.net, 'TCP:10.10.0.12:80');
    await again();
    for (const host of [h3, h1, h2]) {
      await lab.move(red2, host);
      assert.equal(await again(), 'red2 10.10.0.11');
    }
    assert.doesNotMatch(await entries(h1), /198.51.100.3/);
    // In a migration, the guest's old port still exists when its owner changes.
    const [site, plan] = [h1.site(1), h1.applied.get(1)!];
    const moved = { ...plan, members: plan.members.map((member) => ({ ...member, node: 'n2' })) };
    const { mock } = t.mock.method(site.namespace, 'run');
    await h1.overlay.apply(site, moved, plan);
    assert.equal(mock.callCount(), 1);
    assert.match(await entries(h1), new RegExp(`${red1.mac} .*master lan`));
    await h1.overlay.apply(site, plan, moved);
    await again();
  });

  test('only nodes can send into the tunnel', async () => {
    const injected = await count(h1.site(1).namespace, 'ether saddr aa:00:00:00:00:99', 'bridge');
    const tags = ['', '81000000', '8100000081000000', '88a800008100000081000000'];
    const payload = Buffer.from(tunnel_payload, 'hex');
    const tunnel = `UDP-DATAGRAM:198.51.100.1:${tunnel_port}`;
    // The last port is not a guest's, which shows that these packets would otherwise arrive.
    for (const [host, port, expected] of [
      [h1, 'sk0123456789ab', 0],
      [h3, 'ske123456789ab', 0],
      [h3, 'vif1.0', 0],
      [h3, 'uplink', 5],
    ] as const) {
      const guest = await machine(port);
      await sh(host.net, `ip link add ${port} up master br0 type veth peer name eth0 netns ${guest.path}`);
      await sh(guest, 'ip link set eth0 up; ip address add 192.0.2.50/24 dev eth0');
      await ping(guest, '192.0.2.1');
      for (const each of tags) await write(guest, 'INTERFACE:eth0', forgedFrame(each));
      const forged = 'bind=198.51.100.2,ip-transparent';
      await write(guest, `UDP-DATAGRAM:192.0.2.1:${tunnel_port},${forged}`, payload);
      // The same guest is now routed.
      await sh(host.net, `ip link set ${port} nomaster; ip route add 192.0.2.50 dev ${port}`);
      await host.net.sysctl({ [`net/ipv4/conf/${port}/forwarding`]: 1 });
      await sh(host.net, `ip address add 192.0.2.51 dev ${port}`);
      await sh(guest, 'ip route add default via 192.0.2.51');
      await ping(guest, '192.0.2.51');
      await write(guest, `${tunnel},${forged}`, payload);
      await write(lab.outside, tunnel, payload);
      await ping(red2.net, red1.address);
      assert.equal(await injected(), expected, port);
      await sh(host.net, `ip link del ${port}`);
    }
  });

  test("the site's own VXLAN works, even with the same identifier", async () => {
    for (const [net, own, peer] of [
      [h1.net, 1, 254],
      [lab.outside, 254, 1],
    ] as const)
      await sh(
        net,
        `ip link add own up type vxlan id 1 remote 198.51.100.${peer} dstport 4789; ip address add 10.99.0.${own}/24 dev own`,
      );
    await ping(lab.outside, '10.99.0.1');
    await sh(h1.net, 'ip link del own');
  });

  test("NAT gives a guest its host's address, also where prefixes and ports overlap", async () => {
    await assert.rejects(sh(red1.net, `ping -c1 -W0.2 ${outside_ip}`));
    red.nat = true;
    blue.nat = true;
    await lab.apply();
    assert.equal(await h1.repair(1), null);
    assert.equal(await h1.service.repair(), null);
    for (const { net, host } of lab.guests) {
      for (const protocol of ['TCP', 'UDP'])
        assert.equal(
          await ask(net, `${protocol}:${outside_ip}:80,sourceport=5000`),
          `outside 192.0.2.${host.number}`,
        );
      await ping(net, `-s 3000 ${outside_ip}`);
    }
    const privileged = await count(lab.outside, 'tcp dport 80 tcp sport < 1024');
    await ask(red1.net, `TCP:${outside_ip}:80,sourceport=700`);
    assert.equal(await privileged(), 0);
  });

  test('NAT never reaches the cluster or its storage, and the host routes nothing else, even after a flush', async () => {
    lab.blocked = ['203.0.113.64/26', '203.0.113.64/27', '192.0.2.0/30'];
    lab.storage_hosts = ['backups.test'];
    await lab.apply();
    await sh(h1.net, 'ip address add 172.16.0.1/24 dev br0');
    await waitFor("the host's new address to be blocked", 10_000, async () => {
      assert.equal(await h1.repair(1), null);
      return (await sh(h1.site(1).namespace, 'nft list ruleset')).includes('172.16.0.1');
    });
    await sh(h1.net, 'nft flush ruleset');
    const left = await count(h1.net, 'iifname "sknat*"  meta l4proto != tcp');
    const hosts = [
      '192.0.2.1',
      '198.51.100.2',
      master_ip,
      '172.16.0.1',
      '172.16.0.255',
      '240.0.0.0',
      '240.1.17.112',
    ];
    for (const address of [...hosts, '169.254.7.7', '203.0.113.7', '203.0.113.120'])
      await send(red1.net, `${address}:9`);
    await send(red1.net, `${outside_ip}:${tunnel_port}`);
    // The gateway's answer to this would go to a node.
    await send(red1.net, '10.10.0.1:9,bind=192.0.2.2,ip-transparent');
    assert.equal(await left(), 0);
    await send(red1.net, `${outside_ip}:9`);
    await waitFor('a permitted packet', 10_000, async () => (await left()) === 1);

    const routed = await count(h1.net, 'ip daddr 172.16.0.9', 'ip', 'forward');
    const entered = await count(red1.net, 'udp dport 9');
    for (const address of ['172.16.0.9', '240.0.0.1', red1.address]) {
      await sh(lab.outside, `ip route add ${address} via 192.0.2.1`);
      await send(lab.outside, `${address}:9`);
    }
    await ping(lab.outside, '192.0.2.1');
    assert.deepEqual([await routed(), await entered()], [0, 0]);

    await sh(h1.net, 'nft flush ruleset');
    assert.match((await h1.service.repair())!, /were restored/);
    assert.equal(await h1.service.repair(), null);
    assert.equal(await ask(red1.net, `TCP:${outside_ip}:80`), 'outside 192.0.2.1');
  });

  test('a storage server stays blocked while its name cannot be resolved', async () => {
    await writeFile('/run/hosts', '');
    h1.restartAgent();
    await lab.apply();
    await waitFor('the report', 10_000, async () =>
      /cannot be resolved: backups.test/.test(`${await h1.repair(1)}`),
    );
    assert.match(await sh(h1.site(1).namespace, 'nft list set ip skein_nat servers'), /203.0.113.7/);
    lab.storage_hosts = [];
    await lab.apply();
  });

  test("traffic between hosts is tracked only for a host's own firewall", async () => {
    await sh(h2.net, 'conntrack -F');
    await ping(h2.net, '192.0.2.1');
    await ping(red2.net, red1.address);
    assert.doesNotMatch(await sh(h2.net, 'conntrack -L'), /192.0.2.1 |198.51.100.1 /);
    await h2.net.nft(stateful_firewall);
    assert.equal(await h2.service.repair(), null);
    await ping(h2.net, '192.0.2.1');
    await sh(h2.net, 'nft delete table inet own');
    assert.equal(await h2.service.repair(), null);
    assert.match(await sh(h2.net, 'nft list ruleset'), /notrack/);
  });

  test("forwards keep the client's address, and follow the guest and the leader", async () => {
    const forward = { address: '10.10.0.12', target_port: 80 };
    red.forwards = (['tcp', 'udp'] as const).map((protocol) => ({ ...forward, protocol, port: 8080 }));
    blue.forwards = [{ ...forward, protocol: 'tcp', port: 8081 }];
    blue.nat = false;
    for (const leader of [h2, h3, h1]) {
      await lab.elect(leader);
      for (const protocol of ['TCP', 'UDP'])
        assert.equal(
          await ask(lab.outside, `${protocol}:${master_ip}:8080,bind=${outside_ip}`),
          `red2 ${outside_ip}`,
        );
      assert.equal(await ask(lab.outside, `TCP:${master_ip}:8081`), 'blue2 192.0.2.254');
      assert.equal(
        await ask(h2.net, `TCP:${master_ip}:8080`),
        `red2 ${leader === h2 ? master_ip : '192.0.2.2'}`,
      );
    }
    const again = await connect(lab.outside, `TCP:${master_ip}:8080`);
    await again();
    for (const host of [h3, h1, h2]) {
      await lab.move(red2, host);
      await again();
    }
    await assert.rejects(sh(blue2.net, `ping -c1 -W0.2 ${outside_ip}`));
  });

  test('a steady UDP client notices a changed forward, and its port is no way to the nodes', async () => {
    const again = await connect(lab.outside, `UDP:${master_ip}:8080`);
    assert.match(await again(), /^red2/);
    red.forwards = [
      red.forwards[0]!,
      { ...red.forwards[1]!, address: red1.address },
      { ...red.forwards[1]!, port: 81, target_port: 81 },
    ];
    await lab.apply();
    assert.match(await again(), /^red1/);
    const left = await count(h1.site(1).namespace, 'oifname "transit" udp dport 80', 'ip', 'postrouting');
    await send(red2.net, '192.0.2.3:80,bind=:81');
    assert.equal(await ask(red2.net, `UDP:${outside_ip}:80,sourceport=81`), 'outside 192.0.2.1');
    assert.equal(await left(), 1);
  });

  test('a forward finds a floating address on any host', async () => {
    red.forwards = [...red.forwards, { protocol: 'tcp', port: 82, address: '10.10.0.50', target_port: 80 }];
    await lab.apply();
    for (const { net, name } of [red2, red1]) {
      await sh(net, 'ip address add 10.10.0.50/32 dev eth0');
      await sh(h1.site(1).namespace, 'ip neighbour flush to 10.10.0.50');
      assert.equal(await ask(lab.outside, `TCP:${master_ip}:82`), `${name} 192.0.2.254`);
      assert.match(await sh(net, 'ip neighbour show 10.10.0.1'), new RegExp(service_mac));
      await sh(net, 'ip address del 10.10.0.50/32 dev eth0');
    }
  });

  test('a restarted agent keeps connections, and catches up with a move', async () => {
    const connections = [
      await connect(red1.net, 'TCP:10.10.0.12:80'),
      await connect(red1.net, `TCP:${outside_ip}:80`),
      await connect(lab.outside, `TCP:${master_ip}:8080`),
    ];
    for (const again of connections) await again();
    const devices = (): Promise<string> => sh(h1.site(1).namespace, 'ip -o link | cut -d: -f1,2');
    const before_restart = await devices();
    for (const host of lab.hosts) host.restartAgent();
    await lab.move(red2, h3);
    for (const again of connections) await again();
    assert.equal(await devices(), before_restart);
    assert.doesNotMatch(await entries(h1), /198.51.100.2/);
  });

  test('an idle network starts no programs', async (t) => {
    const [service, site, plan] = [new OverlayService(h2.net), h2.site(1), h2.applied.get(1)!];
    await service.apply(site, plan, null);
    const spies = [site.namespace, h2.net].map((where) => t.mock.method(where, 'run').mock);
    assert.equal(await service.repair(site, plan), null);
    assert.deepEqual(
      spies.map((spy) => spy.callCount()),
      [0, 0],
    );
  });

  test("a guest's connections are limited, whatever addresses it uses", async () => {
    const greedy = await lab.addGuest('greedy', red.vni, h1, 13);
    await lab.apply();
    await sh(greedy.net, 'ip address add 10.10.0.14/24 dev eth0');
    await ping(greedy.net, '10.10.0.1');
    const arrived = await count(lab.outside, 'ip daddr 203.0.113.2');
    const script = `for (const address of ['10.10.0.13', '10.10.0.14']) {
      const socket = dgram.createSocket('udp4').bind(0, address);
      const next = (port) => port === 30000 ? socket.close() : socket.send('x', port, '203.0.113.2', () => next(port + 1));
      next(20000);
    }`;
    await greedy.net.run([process.execPath, '-e', script]);
    assert.equal(await arrived(), max_translated_connections);
    assert.equal(await ask(red1.net, `TCP:${outside_ip}:80`), 'outside 192.0.2.1');
  });

  test('a small MTU and broken NAT are reported, and do not stop the network', async () => {
    await sh(h1.net, 'ip link del sknat1; ip link add sknat1 type bridge');
    await waitFor('the report', 10_000, async () =>
      /removed the interface sknat1/.test(`${await h1.repair(1)}`),
    );
    red.mtu = 1_500;
    await lab.apply();
    assert.match((await h1.repair(1))!, /needs an MTU of 1550 on br0, which has 1500.*NAT and port forwards/);
    await ping(red1.net, red2.address);
    await sh(h1.net, 'ip link del sknat1');
    assert.doesNotMatch((await h1.repair(1))!, /NAT/);
    await ping(red1.net, outside_ip);
  });

  test('the tunnel follows the nodes to IPv6 addresses', async () => {
    lab.endpoint_prefix = '2001:db8::';
    red.mtu = 1_430;
    await lab.apply();
    await ping(red1.net, '-M do -s 1402 10.10.0.12');
    assert.match(await entries(h1), /dst 2001:db8::3/);
    assert.equal(await h1.repair(1), null);
  });

  test('a host that its administrator makes a router is not hindered', async () => {
    await h2.net.sysctl({ 'net/ipv4/ip_forward': 1 });
    await waitFor('the routing rules to go', 10_000, async () => {
      await h2.service.repair();
      return !(await sh(h2.net, 'ip rule')).includes('blackhole');
    });
    await h2.service.apply(null);
    assert.equal(await sh(h2.net, 'cat /proc/sys/net/ipv4/conf/br0/forwarding'), '1');
  });

  test("an agent without a lease repairs the host by its predecessor's plan", async (t) => {
    const problems = new NetworkProblems(() => undefined);
    const newAgent = (plan: () => HostPlan | null): HostSetup => {
      h2.restartAgent();
      return new HostSetup({ marker: '/run/marker', service: h2.service, problems, plan });
    };
    const translation = { node_addresses: ['192.0.2.1', '192.0.2.2'], master_ip, forwards: [] };
    await newAgent(() => ({ endpoint: '192.0.2.2', endpoints: ['192.0.2.2'], translation })).update();
    await h2.net.nft(stateful_firewall);
    await assert.rejects(sh(h2.net, 'ping -c1 -W0.2 192.0.2.1'));
    const agent = newAgent(() => assert.fail('the state may be outdated'));
    await agent.repair();
    await ping(h2.net, '192.0.2.1');
    await sh(h2.net, 'nft flush ruleset');
    await agent.repair();
    assert.match(await sh(h2.net, 'nft list tables'), /skein_tunnel/);
    assert.match(problems.list().join(), /were restored$/);

    await newAgent(() => null).update();
    assert.equal(await sh(h2.net, 'nft list tables'), '');
    // From now on, the agent must run no command on the host.
    const { mock } = t.mock.method(h2.net, 'run');
    const later = newAgent(() => null);
    await later.repair();
    await later.update();
    assert.equal(mock.callCount(), 0);
  });

  test('nothing is left on the host, even if another agent set it up', async () => {
    h1.restartAgent();
    for (const { vni } of lab.networks) await h1.overlay.remove(h1.site(vni));
    await h1.service.apply(null);
    assert.equal(await sh(h1.net, 'nft list ruleset; cat /proc/sys/net/ipv4/conf/br0/forwarding'), '0');
    assert.doesNotMatch(await sh(h1.net, 'ip rule; ip link; ip route'), /blackhole|240\.|sknat/);
  });
});
