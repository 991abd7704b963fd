/** DHCP, router advertisements and DNS, with the real dnsmasq and real clients in namespaces. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { after, before, type TestContext, test } from 'node:test';
import { addressesOf } from '../../src/config/networks/pool.ts';
import { createBridgedNetworkDriver } from '../../src/drivers/network/bridged.ts';
import { DhcpService } from '../../src/drivers/network/dhcp/dhcp-service.ts';
import { serverAddresses } from '../../src/drivers/network/dhcp/lan.ts';
import type { FilterPlan } from '../../src/drivers/network/filter/types.ts';
import { GuestNetworks, no_plans } from '../../src/drivers/network/guest-networks.ts';
import { host_network } from '../../src/drivers/network/namespace.ts';
import { createRoutedNetworkDriver } from '../../src/drivers/network/routed.ts';
import { createSite, siteOf } from '../../src/drivers/network/services/site.ts';
import {
  type NetworkMember,
  type NetworkPlan,
  service_ipv4,
  service_ipv6,
} from '../../src/drivers/network/services/types.ts';
import { tapName } from '../../src/drivers/network/tap.ts';
import type { NicSpec } from '../../src/drivers/network/types.ts';
import { createLocalProcessKeeper } from '../../src/drivers/process/testing/local-process-keeper.ts';
import { inNamespaces } from '../../src/drivers/testing/in-namespace.ts';
import { waitUntil } from '../cluster/support.ts';
import { DhcpGuest, isolateFiles, scratch } from './support/dhcp-guests.ts';

const keeper = createLocalProcessKeeper();
const pids = async (): Promise<number[]> => (await keeper.list()).map(({ pid }) => pid);
const remote: NetworkMember = {
  instance_name: 'db',
  mac: 'aa:00:00:00:01:01',
  addresses: ['10.1.0.9', '2001:db8::9'],
  node: 'n2',
  is_local: false,
};
const overlay = (nat: boolean): Partial<NetworkPlan> =>
  ({ mode: 'overlay', link: '', mtu: 1450, overlay: { vni: 1, nat } }) as Partial<NetworkPlan>;
let guest_count = 0;

/** DHCP and DNS must pass source checks, and security groups that allow nothing. */
function strictFilter(nic: NicSpec, plan: NetworkPlan): FilterPlan {
  const nothing = { rules: [], allows_by_default: false };
  return {
    groups: ['closed'],
    policy: { in: nothing, out: nothing },
    max_connections: 256,
    sources: { macs: [nic.mac], addresses: addressesOf(nic), tagged: false, gateway6: plan.gateway6 },
    overlay: plan.overlay !== undefined,
    dhcp: { ipv4: true, ipv6: true, servers: Object.values(serverAddresses(plan)) },
  };
}

/** One network on the test's host. */
class Network {
  readonly site = siteOf(`${scratch}/networks`, randomUUID());
  readonly service = new DhcpService(keeper);
  readonly #t: TestContext;
  /** This object only filters and connects the NICs. The tests call the DHCP service directly. */
  readonly #host = new GuestNetworks({
    run_dir: scratch,
    modes: [createBridgedNetworkDriver(), createRoutedNetworkDriver()],
    services: [],
    onWarning: assert.fail,
  });
  plan: NetworkPlan = {
    uuid: this.site.uuid,
    name: 'a "network",\n#1',
    network: '10.1.0.0/24',
    gateway: '10.1.0.1',
    network6: '2001:db8::/64',
    gateway6: '2001:db8::1',
    mtu: null,
    mode: 'bridged',
    link: 'br0',
    members: [remote],
    dhcp: { dns_servers: [], dns_domain: 'internal' },
  };

  constructor(t: TestContext) {
    this.#t = t;
    this.#host.follow({
      ...no_plans,
      host: () => ({ endpoint: '192.0.2.1', endpoints: ['192.0.2.1'], translation: null }),
      network: () => this.plan,
      filter: ({ nic }) => strictFilter(nic, this.plan),
    });
  }

  async start(fields: Partial<NetworkPlan> = {}): Promise<this> {
    this.plan = { ...this.plan, ...fields };
    await host_network.batch('ip', ['link add br0 up mtu 1400 type bridge']);
    this.#t.after(async () => {
      await this.site.namespace.remove();
      await this.service.remove(this.site);
      await host_network.batch('ip', ['link del br0']);
    });
    await createSite(this.site);
    const gateways = this.plan.overlay ? ['10.1.0.1/24', '2001:db8::1/64 nodad', 'fe80::1/64 nodad'] : [];
    await this.site.namespace.batch(
      'ip',
      gateways.map((address) => `address add ${address} dev lan`),
    );
    await this.service.apply(this.site, this.plan, null);
    return this;
  }

  async change(fields: Partial<NetworkPlan>): Promise<void> {
    const previous = this.plan;
    this.plan = { ...previous, ...fields };
    await this.service.apply(this.site, this.plan, previous);
  }

  async addGuest(
    instance_name: string,
    addresses = ['10.1.0.5', '2001:db8::5'],
    is_local = true,
  ): Promise<DhcpGuest> {
    const guest = new DhcpGuest(++guest_count);
    this.#t.after(() => guest.stopClient());
    await this.change({
      members: [...this.plan.members, { instance_name, mac: guest.mac, addresses, node: 'n1', is_local }],
    });
    const { mode, link } = this.plan;
    const [ip = null, ...more_ips] = addresses;
    const network = { ...this.plan, mac_prefix: null, tags: [] };
    const nic = {
      uuid: randomUUID(),
      index: 0,
      name: null,
      mac: guest.mac,
      ip,
      more_ips,
      mode,
      link,
      vlan: '',
      network,
    };
    const driver = this.#host.modes.get(mode)!;
    await guest.plug(tapName(nic.uuid));
    await driver.up(instance_name, nic, []);
    this.#t.after(() => driver.down(instance_name, nic));
    return guest;
  }
}

/** Answers every name in `example` with `answer`. */
function startUpstream(address: string, answer: string): void {
  const options = ['-d', '-C/dev/null', '--no-resolv', '--no-hosts', '--bind-interfaces'];
  const child = spawn(
    'dnsmasq',
    [...options, `--listen-address=${address}`, `--address=/example/${answer}`],
    { stdio: 'ignore' },
  );
  after(() => child.kill());
}

const advertisedRoutes = (guest: DhcpGuest, wanted: RegExp): Promise<string> =>
  waitUntil(
    async () => wanted.exec(await guest.run(['ip', '-6', 'route']))?.input,
    `the route ${wanted}`,
    15_000,
  );

await inNamespaces(import.meta.url, ['dnsmasq', 'busybox', 'dhclient', 'dig', 'nft'], () => {
  isolateFiles();
  before(() => host_network.batch('ip', ['address add 192.0.2.1/32 dev lo']));
  startUpstream('127.0.0.53', '192.0.2.53');
  startUpstream('127.0.0.54', '192.0.2.54');

  for (const [mode, fields, server4, server6, mtu] of [
    ['bridged', {}, service_ipv4, service_ipv6, '1400'],
    ['routed', { mode: 'routed', link: '' }, service_ipv4, service_ipv6, undefined],
    ['private', overlay(true), '10.1.0.1', '2001:db8::1', '1450'],
  ] as const) {
    test(`a guest on a ${mode} network is configured, resolves names, and renews with a server that never saw it`, async (t) => {
      const network = await new Network(t).start(fields);
      const guest = await network.addGuest('web');
      const replaceServer = async (): Promise<void> => {
        await network.service.remove(network.site);
        await new DhcpService(keeper).apply(network.site, network.plan, null);
      };
      const lease = await guest.lease4();
      assert.partialDeepStrictEqual(lease, {
        ip: '10.1.0.5',
        mask: '24',
        router: '10.1.0.1',
        dns: server4,
        serverid: server4,
        hostname: 'web',
        domain: 'internal',
      });
      assert.equal(lease.mtu, mtu);
      await replaceServer();
      assert.equal((await guest.renew4()).ip, '10.1.0.5');
      assert.doesNotMatch(guest.log, /NAK|discover/);

      const lease6 = await guest.lease6();
      assert.partialDeepStrictEqual(lease6, {
        new_ip6_address: '2001:db8::5',
        new_dhcp6_name_servers: server6,
        new_dhcp6_domain_search: 'internal.',
      });
      const routes = await advertisedRoutes(
        guest,
        mode === 'private' ? /default via fe80::1/ : /fd53:4b00::\/64/,
      );
      assert.equal(routes.includes('default'), mode === 'private');
      assert.equal(routes.includes('2001:db8::/64'), mode !== 'routed');
      await replaceServer();
      assert.partialDeepStrictEqual(await guest.renew6(), {
        new_ip6_address: '2001:db8::5',
        new_dhcp6_server_id: lease6.new_dhcp6_server_id,
      });
      assert.match(guest.log, /Renew/);
      // dnsmasq answers that it has no such lease. The client asks again, and must keep its address
      // meanwhile.
      assert.doesNotMatch(guest.log, /withdrawn|Forming Rebind/);

      for (const server of [server4, server6]) {
        assert.equal(await guest.dig(server, 'db.internal', 'db.internal', 'AAAA'), '10.1.0.9\n2001:db8::9');
        assert.equal(
          await guest.dig(server, '-x', '10.1.0.9', '-x', '2001:db8::5'),
          'db.internal.\nweb.internal.',
        );
        assert.equal(await guest.dig(server, 'chosen.internal'), '');
        assert.equal(await guest.dig(server, 'udp.example'), '192.0.2.53');
        assert.equal(await guest.dig(server, '+tcp', 'tcp.example'), '192.0.2.53');
      }
    });
  }

  test('a network without gateways and with a large IPv6 prefix is served, and can have its own name servers', async (t) => {
    const network = await new Network(t).start({ gateway: null, gateway6: null, network6: '2001:db8::/48' });
    const guest = await network.addGuest('web', ['10.1.0.5', '10.1.0.6', '2001:db8:0:7::5']);
    const { ip, router } = await guest.lease4();
    assert.deepEqual([ip, router], ['10.1.0.5', undefined]);
    assert.equal((await guest.lease6()).new_ip6_address, '2001:db8:0:7::5');
    await advertisedRoutes(guest, /fd53:4b00::\/64/);
    assert.equal(await guest.dig(service_ipv6, 'db.internal'), '10.1.0.9');
    await network.change({ dhcp: { dns_servers: ['127.0.0.54'], dns_domain: 'lan.test' } });
    assert.equal(await guest.dig(service_ipv4, 'a.example', 'db.lan.test'), '192.0.2.54\n10.1.0.9');
  });

  test('a private network withholds its route and name server from some guests, or its routes from all', async (t) => {
    const network = await new Network(t).start(overlay(false));
    const dhcp = network.plan.dhcp!;
    const outer = await network.addGuest('outer');
    await network.change({ dhcp: { ...dhcp, withheld: { gateway: [outer.mac], name_server: [outer.mac] } } });
    async function givenTo(guest: DhcpGuest) {
      const { router, dns } = await guest.lease4();
      return [router, dns, (await guest.lease6()).new_dhcp6_name_servers || undefined];
    }
    assert.deepEqual(await givenTo(outer), [undefined, undefined, undefined]);
    await advertisedRoutes(outer, /default via fe80::1 .*pref low/);
    const inner = await network.addGuest('inner', ['10.1.0.6', '2001:db8::6']);
    assert.deepEqual(await givenTo(inner), ['10.1.0.1', '10.1.0.1', '2001:db8::1']);
    await network.change({ dhcp: { ...dhcp, no_route: ['gateway', 'gateway6'] } });
    const late = await network.addGuest('late', ['10.1.0.7', '2001:db8::7']);
    assert.deepEqual(await givenTo(late), [undefined, '10.1.0.1', '2001:db8::1']);
    assert.doesNotMatch(await advertisedRoutes(late, /2001:db8::\/64/), /default/);
  });

  test('names are only text, and new members need no restart', async (t) => {
    const network = await new Network(t).start();
    const earlier = await pids();
    const names = {
      ignore: 'ignore',
      infinite: 'infinite',
      '1h': '1h',
      42: '42',
      'aa-bb': 'aa-bb',
      _my_db: 'my-db',
      'www.example': 'www',
    };
    for (const [index, [name, hostname]] of Object.entries(names).entries()) {
      const ip = `10.1.0.${20 + index}`;
      const guest = await network.addGuest(name, [ip]);
      assert.partialDeepStrictEqual(await guest.lease4(), { ip, hostname, lease: '3600' });
      assert.equal(await guest.dig(service_ipv4, `${name}.internal`, 'www.example'), `${ip}\n192.0.2.53`);
    }
    const namesake = await network.addGuest('db.other');
    assert.equal((await namesake.lease4()).hostname, undefined);
    assert.equal(await namesake.dig(service_ipv4, 'db.internal', 'db.other.internal'), '10.1.0.9\n10.1.0.5');
    assert.deepEqual(await pids(), earlier);
  });

  test('an address that passes to another NIC is served at once, also by a new agent', async (t) => {
    const network = await new Network(t).start();
    for (const name of ['old', 'new']) {
      const guest = await network.addGuest(name);
      assert.equal((await guest.lease4()).ip, '10.1.0.5');
      assert.equal((await guest.lease6()).new_ip6_address, '2001:db8::5');
      assert.equal(await guest.dig(service_ipv4, '-x', '10.1.0.5'), `${name}.internal.`);
      await guest.batch('ip', ['link set eth0 down']);
      await network.change({ members: [] });
      await new DhcpService(keeper).apply(network.site, network.plan, null);
    }
  });

  test('guests of other hosts and machines outside the cluster get no answer', async (t) => {
    const network = await new Network(t).start();
    assert.equal(await (await network.addGuest('away', ['10.1.0.7'], false)).getsOffer(), false);
    const guest = await network.addGuest('web');
    assert.equal(await guest.getsOffer(), true);

    // The plan lists this outside machine as a member, so only the network setup keeps it from reaching the
    // server.
    const outside = new DhcpGuest(99);
    await network.change({ members: [{ ...remote, mac: outside.mac, is_local: true }] });
    await outside.plug('uplink');
    await host_network.batch('ip', ['link set uplink up master br0']);
    assert.equal(await outside.getsOffer(), false);
    await outside.batch('ip', ['address add 10.1.0.9/24 dev eth0', `route add ${service_ipv4} dev eth0`]);
    assert.match(await outside.dig(service_ipv4, 'db.internal'), /no servers could be reached/);
    assert.match(await outside.dig('fe80::53:1%eth0', '-p1853', 'a.example'), /no servers could be reached/);
    await advertisedRoutes(guest, /2001:db8::/);
    assert.doesNotMatch(await outside.run(['ip', '-6', 'route']), /2001:db8::/);
  });

  test('a private network resolves other names only while it has NAT, and reaches no other port of the host', async (t) => {
    const network = await new Network(t).start(overlay(true));
    const guest = await network.addGuest('web');
    await guest.lease4();
    assert.equal(await guest.dig('10.1.0.1', 'a.example'), '192.0.2.53');
    const server = createServer((socket) => socket.destroy()).listen(8000);
    t.after(() => server.close());
    const connect = (port: number): Promise<string> =>
      network.site.namespace.run(['timeout', '1', 'bash', '-c', `: </dev/tcp/fe80::53:1%dns/${port}`]);
    await connect(1853);
    await assert.rejects(connect(8000));
    await network.change(overlay(false));
    assert.equal(await guest.dig('10.1.0.1', 'a.example', 'db.internal'), '10.1.0.9');
    assert.equal((await pids()).length, 1);
  });

  test('dnsmasq is unprivileged, is adopted by a new agent, is repaired, and stops with DHCP', async (t) => {
    const network = await new Network(t).start();
    const guest = await network.addGuest('web');
    const { site, plan } = network;
    const earlier = await pids();
    const service = new DhcpService(keeper);
    await service.apply(site, plan, null);
    assert.equal(await service.repair(site, plan), null);
    assert.deepEqual(await pids(), earlier);
    for (const pid of earlier) {
      assert.match(readFileSync(`/proc/${pid}/status`, 'utf8'), /Uid:(\t655\d\d){4}/);
      process.kill(pid, 'SIGKILL');
      assert.match(await waitUntil(() => service.repair(site, plan), 'the repair'), /was restarted/);
    }
    await guest.lease4();
    assert.equal(await guest.dig(service_ipv4, 'a.example'), '192.0.2.53');
    const { dhcp: _dhcp, ...without_dhcp } = plan;
    await service.apply(site, without_dhcp, plan);
    assert.deepEqual(await pids(), []);
    assert.doesNotMatch(String(await host_network.interfaces()), /skdns/);
  });

  test('dnsmasq ends with a keeper that is killed', async (t) => {
    const { site, plan, service } = await new Network(t).start();
    await service.remove(site);
    const drivers = new URL('../../src/drivers', import.meta.url);
    const script = `
      import { DhcpService } from '${drivers}/network/dhcp/dhcp-service.ts';
      import { siteOf } from '${drivers}/network/services/site.ts';
      import { createLocalProcessKeeper } from '${drivers}/process/testing/local-process-keeper.ts';
      const keeper = createLocalProcessKeeper();
      await new DhcpService(keeper).apply(siteOf('${scratch}/networks', '${site.uuid}'), ${JSON.stringify(plan)}, null);
      console.log(JSON.stringify(await keeper.list()));
      process.kill(process.pid, 'SIGKILL');`;
    const kept = JSON.parse(
      spawnSync(process.execPath, ['-e', script], { encoding: 'utf8', timeout: 30_000 }).stdout,
    ) as { pid: number }[];
    assert.equal(kept.length, 2);
    // Nothing reaps orphans in the test's PID namespace.
    for (const { pid } of kept)
      await waitUntil(() => / Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8')), 'the end of dnsmasq');
  });
});
