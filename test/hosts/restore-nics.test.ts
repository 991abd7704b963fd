/**
 * Tests that the agent restores the network setup of running guests after another program has removed it, and
 * that real packets pass again.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import test from 'node:test';
import { createBridgedNetworkDriver } from '../../src/drivers/network/bridged.ts';
import { NicFilter } from '../../src/drivers/network/filter/nic-filter.ts';
import { GuestNetworks } from '../../src/drivers/network/guest-networks.ts';
import { host_network } from '../../src/drivers/network/namespace.ts';
import { createOpenvswitchNetworkDriver } from '../../src/drivers/network/openvswitch.ts';
import { ifbName } from '../../src/drivers/network/rate-limit.ts';
import { createRoutedNetworkDriver } from '../../src/drivers/network/routed.ts';
import { tapName } from '../../src/drivers/network/tap.ts';
import { nicSpec } from '../../src/drivers/testing/guest-spec.ts';
import { inNamespaces } from '../../src/drivers/testing/in-namespace.ts';
import { FilterHost } from './firewall/host.ts';

const host = new FilterHost();
const [a, b, r] = host.guests;
const filter = new NicFilter('/run/skein/filters', 'nic-b');
const sh = (script, where = host_network) => where.run(['sh', '-ec', script]);
const new_bridge = `ip link add br0 up address 02:00:00:00:00:fe type bridge mcast_snooping 0
  ip address add 10.0.0.254/24 dev br0`;

/** Runs one round of the agent's restoring of NICs, and resolves with its events. */
async function round(networks, nics) {
  const events = [];
  networks.problems.onEvent(({ instance, text }) => events.push(`${instance}: ${text}`));
  await networks.restoreNics(async () => nics.map((nic) => ({ nic })));
  assert.equal(networks.problems.failure('restore'), null);
  return events.sort().join('\n');
}

const restore = (running = host.guests) => round(host.networks, running.map(host.spec));

/** One round must restore the damage, and the next must find nothing. */
async function assertRestored(damage, expected, again = restore) {
  await damage;
  assert.match(await again(), expected);
  assert.equal(await again(), '');
}

async function assertTraffic() {
  for (const guest of host.guests) await guest.linkIsUp();
  const to = (from, { addresses }, port, allowed) => ({
    from,
    address: addresses[0],
    protocol: 'tcp',
    port,
    allowed,
  });
  await host.probe([to(a, b, 80, true), to(a, b, 22, false), to(r, b, 80, true), to(a, r, 22, true)]);
}

/** Sets up a guest that has only a tap device, for tests that need no packets. */
async function lone(modes, fields) {
  const networks = new GuestNetworks({
    run_dir: '/run/lone',
    modes,
    services: [],
    onWarning: () => undefined,
  });
  const nic = nicSpec(fields);
  const mode = networks.modes.get(nic.mode);
  await mode.up('vm', nic, []);
  const again = () => round(networks, [nic]);
  assert.equal(await again(), '');
  return { networks, nic, mode, again, tap: tapName(nic.uuid) };
}

await inNamespaces(import.meta.url, ['nft', 'tc', 'ping', 'ovsdb-server'], () => {
  test('bridged, routed and filtered guests', async (t) => {
    await host.start(t);
    host.setGroup('web', ['in tcp 80 from any', 'out any to any']);
    host.setNic(b, { firewall: 'web' });
    await host.update();
    await assertTraffic();
    assert.equal(await restore(), '');

    await t.test('a missing bridge is reported, and its successor gets the ports', async () => {
      await sh('ip link del br0');
      assert.match(await restore(), /^a: cannot restore NIC 0: bridge br0 does not exist\nb: cannot/);
      assert.equal(await restore(), '');
      assert.equal(host.networks.problems.brokenNics().length, 2);
      await assertRestored(sh(new_bridge), /^a: restored NIC 0: it was not on bridge br0\nb: restored/);
      assert.deepEqual(host.networks.problems.brokenNics(), []);
      await assertTraffic();
    });

    await t.test('a guest without a process is left alone', async () => {
      await sh(`ip link set ${r.tap} down`);
      assert.equal(await restore([a, b]), '');
      await assertRestored(null, /^r: restored NIC 0: \w+ was down$/);
      assert.match(await sh(`ip -6 route show dev ${r.tap}`), /^fd00:2::3 /m);
    });

    await t.test('routes, settings and the MTU', async () => {
      await assertRestored(sh('ip route del 10.0.1.3'), /route to 10.0.1.3/);
      await assertRestored(sh(`echo 0 >/proc/sys/net/ipv4/conf/${r.tap}/proxy_arp`), /forwarding settings/);
      await assertRestored(sh(`ip link set ${a.tap} mtu 1300`), /^a: .*MTU was 1300 instead of 1500$/);
      await assertTraffic();
    });

    await t.test('an agent without a state loads the rules before it connects the port', async (t) => {
      await host.restartAgent();
      host.networks.follow({ filter: () => undefined });
      await sh(`ip link set ${filter.port} nomaster`);
      await sh('nft flush ruleset', filter.namespace);
      const { nft } = Object.getPrototypeOf(filter.namespace);
      const { mock } = t.mock.method(Object.getPrototypeOf(filter.namespace), 'nft', async function (script) {
        assert.doesNotMatch(await sh(`ip link show ${filter.port}`), /master/);
        await nft.call(this, script);
      });
      await assertRestored(null, /^b: restored NIC 0: the rules of its filter .*; it was not on bridge br0$/);
      assert.equal(mock.callCount(), 1);
      await assertTraffic();
    });

    await t.test('each part of a filter', async () => {
      for (const [script, where, expected] of [
        ['nft insert rule bridge skein classify accept', filter.namespace, /rules of its filter/],
        [`tc qdisc del dev ${b.tap} clsact; ip link set ${b.tap} master br0`, host_network, /disconnected/],
        [`ip link del ${filter.port}`, host_network, /disconnected/],
        ['ip link set outside nomaster', filter.namespace, /damaged/],
        [`ip link del ${filter.relay}`, host_network, /removed/],
        [`ip link set ${b.tap} down`, host_network, /was down/],
      ]) {
        await host.restartAgent();
        await assertRestored(sh(script, where), expected);
        await assertTraffic();
      }
    });

    await t.test(
      'a filter of release 0.2.0 whose rules are gone stays closed until they are known',
      async () => {
        await sh('rm /run/skein/filters/nic-b/plan.json');
        await host.restartAgent();
        await sh('nft flush ruleset', filter.namespace);
        assert.match(await restore(), /^b: cannot restore NIC 0: .*until this node has a lease$/);
        assert.match(await sh(`ip link show ${b.tap}`), /state DOWN/);
        await host.update();
        assert.equal(await restore(), '');
        assert.deepEqual(host.networks.problems.brokenNics(), []);
        await assertTraffic();
      },
    );

    await t.test('a stop that overtakes a round is not undone', async () => {
      await sh(`ip link set ${a.tap} nomaster`);
      assert.deepEqual(await Promise.all([restore(), host.disconnect(a)]), ['', undefined]);
    });
  });

  test('rate limits are restored, an opponent is reported, and so is a deleted tap', async () => {
    const rates = { in_bit_s: 1_000_001, out_bit_s: 40e9 };
    const { networks, nic, mode, again, tap } = await lone([createBridgedNetworkDriver()], {
      mode: 'bridged',
      link: 'br0',
      rates,
    });
    for (const script of [
      `tc qdisc del dev ${tap} clsact`,
      `tc filter del dev ${tap} egress`,
      `ip link del ${ifbName(tap, 'out')}`,
      `tc qdisc del dev ${ifbName(tap, 'in')} root`,
      `ip link set ${ifbName(tap, 'in')} down`,
    ])
      await assertRestored(sh(script), /its rate limit was changed$/, again);
    assert.deepEqual(networks.problems.list(), []);
    await assertRestored(sh(`ip link set ${tap} nomaster`), /keeps changing NIC 0 of vm/, again);
    await sh(`ip link del ${tap}`);
    assert.match(await again(), /was deleted/);
    await mode.down('vm', nic);
    assert.deepEqual(networks.problems.brokenNics(), []);
  });

  test('the rules and the neighbour entry of a routed NIC; a guest that is still elsewhere gets none', async () => {
    const network = { uuid: 'n', name: 'n', gateway6: '2001:db8::1' };
    const fields = { mode: 'routed', link: '100', ip: '192.0.2.9', more_ips: ['2001:db8::9'], network };
    const { nic, mode, again, tap } = await lone([createRoutedNetworkDriver()], fields);
    await assertRestored(sh(`ip rule del iif ${tap}`), /IPv4 routing rule/, again);
    await assertRestored(sh('ip -6 route flush table 100'), /route to 2001:db8::9/, again);
    await assertRestored(sh(`ip -6 neighbour del proxy 2001:db8::1 dev ${tap}`), /gateway/, again);
    await mode.down('vm', nic);
    await mode.prepare('vm', nic);
    assert.equal(await again(), '');
    assert.equal(await sh('ip route show table 100'), '');
    await mode.down('vm', nic);
  });

  test("an administrator's script runs again only when the tap has lost its bridge", async () => {
    const script = '/run/vif';
    writeFileSync(script, '#!/bin/sh\necho >>/run/calls; ip link set "$INTERFACE" master own up; true\n', {
      mode: 0o755,
    });
    await sh('ip link add own up type bridge');
    const { nic, mode, again, tap } = await lone([createBridgedNetworkDriver({ script })], {
      mode: 'bridged',
      link: 'br0',
    });
    assert.equal(readFileSync('/run/calls', 'utf8'), '\n');
    await sh('ip link del own');
    assert.match(await again(), /cannot restore NIC 0: own was removed/);
    await assertRestored(sh('ip link add own up type bridge'), /restored NIC 0: it was not on own/, again);
    await sh(`ip link set ${tap} master br0`);
    assert.equal(await again(), '');
    await mode.down('vm', nic);
  });

  test('VLANs on a bridge', async (t) => {
    const bridge = 'ip link add br1 up type bridge vlan_filtering 1; ip link set wire master br1';
    await sh('ip link add wire type veth peer name far');
    if (
      !(await sh(bridge).then(
        () => true,
        () => false,
      ))
    )
      return t.skip('the bridges of this kernel do not filter VLANs');
    const { nic, mode, again, tap } = await lone([createBridgedNetworkDriver()], {
      mode: 'bridged',
      link: 'br1',
      vlan: '.10:20',
    });
    const before = await sh(`bridge vlan show dev wire; bridge vlan show dev ${tap}`);
    await assertRestored(sh(`bridge vlan add dev ${tap} vid 1`), /its VLANs were changed/, again);
    await assertRestored(sh('bridge vlan del dev wire vid 20'), /an uplink of br1/, again);
    await sh('ip link del br1; ip link add br1 up type bridge; ip link set wire master br1');
    assert.match(await again(), /VLAN filtering is not enabled/);
    assert.doesNotMatch(await sh(`ip link show ${tap}`), /master/);
    await assertRestored(sh('ip link set br1 type bridge vlan_filtering 1'), /not on bridge br1/, again);
    assert.equal(await sh(`bridge vlan show dev wire; bridge vlan show dev ${tap}`), before);
    await mode.down('vm', nic);
  });

  test('ports of Open vSwitch, and those that a power cut has left', async () => {
    await sh(`mkdir /run/openvswitch; ovsdb-tool create /run/conf.db
      ovsdb-server /run/conf.db --remote=punix:/run/openvswitch/db.sock --detach >/dev/null 2>&1
      ovs-vsctl --no-wait init; ovs-vswitchd --detach >/dev/null 2>&1`);
    const add_switch = 'ovs-vsctl add-br sw0 -- set bridge sw0 datapath_type=netdev';
    await sh(add_switch);
    const fields = { mode: 'openvswitch', link: 'sw0', vlan: '.10:30:20' };
    const { networks, again, tap } = await lone([createOpenvswitchNetworkDriver()], fields);
    await assertRestored(sh(`ovs-vsctl clear port ${tap} tag`), /its VLANs were changed/, again);
    await sh('ovs-vsctl del-br sw0');
    assert.match(await again(), /switch sw0 does not exist/);
    await assertRestored(sh(add_switch), /it was not on switch sw0/, again);
    assert.equal(await sh(`ovs-vsctl get port ${tap} tag trunks`), '10\n[20, 30]\n');
    await sh(`ovs-vsctl add-port sw0 ${tapName('gone')} -- add-port sw0 vnet7`);
    await networks.removeLeftovers();
    assert.equal(await sh('ovs-vsctl list-ports sw0'), `${tap}\nvnet7\n`);
  });
});
