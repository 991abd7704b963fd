/**
 * Switches, VLANs, routed IPv6 and rate limits, with the packets of a real guest on hosts with their own
 * kernel.
 */
import assert from 'node:assert/strict';
import test from 'node:test';
import { waitUntil } from '../cluster/support.ts';
import {
  guest,
  NetworkLab,
  routed,
  start_vswitchd,
  switches,
  whyNoNetworkLab,
} from './support/network-lab.ts';
import { ok, type UmlHost } from './support/uml-hosts.ts';

const skip = await whyNoNetworkLab();

async function refused(host: UmlHost, line: string, reason: RegExp): Promise<void> {
  const { code, stdout, stderr } = await host.skein(...line.split(' '));
  assert.notEqual(code, 0, line);
  assert.match(stdout + stderr, reason);
}

/** Returns the enabled members of the bond, as Open vSwitch reports them. */
async function bondOf(host: UmlHost): Promise<string> {
  const { stdout } = await host.sh('ovs-appctl bond/show switch1-bond');
  return [...stdout.matchAll(/^member (\S+): enabled/gm)]
    .map(([, name]) => name)
    .sort()
    .join('+');
}

const awaitBond = (host: UmlHost, members: string) =>
  waitUntil(async () => (await bondOf(host)) === members, `the bond ${members} on ${host.name}`, 30_000, 500);

/**
 * Returns, for each switch, the subnets in which the guest's pings are answered. VLAN V has the subnet V for
 * untagged frames, and 100+V for tagged frames.
 */
async function reachable(lab: NetworkLab): Promise<readonly string[]> {
  const ping = '(ping -c1 -W6 10.$n.$s.1 >/dev/null 2>&1 && echo $n.$s) &';
  const pings = `for n in 1 2; do for s in 1 10 20 30 110 120 130; do ${ping} done; done; wait`;
  const answers = (await lab.inGuest(`ip neigh flush all >/dev/null; (${pings})`)).split('\n');
  return switches.map(({ net }) =>
    answers
      .filter((answer) => answer.startsWith(`${net}.`))
      .map((answer) => Number(answer.slice(2)))
      .sort((one, other) => one - other)
      .join(' '),
  );
}

test('networks', { skip, timeout: 900_000 }, async (t) => {
  const lab = await NetworkLab.start(t, 2);
  const [h1, h2] = lab.hosts as [UmlHost, UmlHost];
  const modify = (...changes: readonly string[]) =>
    lab.skein(`instance modify ${changes.map((change) => `--net ${change}`).join(' ')} ${guest}`);
  const pingGuest6 = (host: UmlHost) => ok(host.sh('ip netns exec far ping -6 -c1 -w20 2001:db8:3::2'));

  await t.test(
    'init and join create the switch and its bond, but never from the cluster’s interface',
    async () => {
      await refused(
        h1,
        lab.initLine('br0'),
        /br0 has the address 10\.99\.0\.1, so .* could cut this host off/,
      );
      await lab.skein(lab.initLine('up1+up2'));
      await ok(h2.skein('join', JSON.parse(await lab.skein('--json node add')).token));
      for (const host of lab.hosts) await awaitBond(host, 'up1+up2');
    },
  );

  await t.test('the uplink follows the parameters of the node, its group and the cluster', async () => {
    await refused(
      h1,
      'node modify --node-parameters ovs_link=up1+vec1 h2',
      /node h2: .*vec1 is a port of br0/,
    );
    await refused(h1, 'cluster modify --node-parameters ovs_link=eth9', /node h1: .*eth9 does not exist/);
    await ok(h2.sh('ovs-vsctl set port switch1-bond bond_updelay=7'));
    await lab.skein('group modify --node-parameters ovs_link=up2+up3 default');
    for (const host of lab.hosts) await awaitBond(host, 'up2+up3');
    assert.equal(await ok(h2.sh('ovs-vsctl get port switch1-bond bond_updelay')), '7\n');
    await lab.skein('node modify --node-parameters ovs_link=up1 h2');
    assert.equal(await ok(h2.sh('ovs-vsctl list-ports switch1')), 'up1\n');
    await ok(h2.sh('ip address add 192.0.2.2/24 dev switch1'));
    await refused(h1, 'node modify --node-parameters ovs_link=up2 h2', /address 192\.0\.2\.2 on the switch/);
  });

  await lab.addGuest();

  for (const [vlan, expected] of [
    [':20:30', '120 130'],
    ['10', '10'],
    ['.10:20', '10 120'],
  ])
    await t.test(`with vlan=${vlan}, frames leave tagged and no other VLAN answers`, async () => {
      await modify(...switches.map(({ nic }) => `${nic}:vlan=${vlan}`));
      assert.deepEqual(await reachable(lab), [expected, expected]);
    });

  await t.test('the bond survives the loss of either link', async () => {
    for (const [down, left] of [
      ['wire2', 'up3'],
      ['wire3', 'up2'],
    ] as const) {
      await ok(
        h1.sh(`ip -n far link set wire2 up; ip -n far link set wire3 up; ip -n far link set ${down} down`),
      );
      await awaitBond(h1, left);
      assert.match(await lab.inGuest('ping -c3 -w10 10.1.10.1'), /bytes from/);
    }
  });

  await t.test('a routed guest answers over IPv6, through fe80::1 or its network’s gateway', async () => {
    for (const gateway of ['2001:db8:3::1', 'fe80::1']) {
      assert.equal(await lab.inGuest(`ip -6 route replace default via ${gateway} dev nic2`), '');
      assert.match(
        await lab.inGuest('ip neigh flush all >/dev/null; ping -c1 -W10 2001:db8:f::1'),
        /bytes from/,
      );
      await pingGuest6(h1);
    }
  });

  const all = [...switches, routed];
  const addressOf = (net: number) => `10.${net}.${net === routed.net ? 1 : 10}.1`;

  await t.test(
    'limits are set, changed and removed without replugging, and outlive a restart of Open vSwitch',
    async () => {
      const devices = 'cat /sys/class/net/nic?/ifindex /sys/class/net/nic?/carrier_changes';
      const before = await lab.inGuest(devices);
      await lab.skein('cluster modify --nic-parameters rate_in=9mbit,rate_out=8mbit');
      for (const { nic } of all) await lab.awaitLimits(h1, nic, 'in 9Mbit, out 8Mbit');
      await modify('0:modify,rate_in=none,rate_out=none', '1:rate_in=none');
      await lab.awaitLimits(h1, 0, '');
      await lab.awaitLimits(h1, 1, 'out 8Mbit');
      await modify('0:rate_in=2mbit,rate_out=1mbit', '1:rate_in=2mbit,rate_out=1mbit');
      await lab.skein(
        'network connect --nic-parameters mode=routed,link=main,rate_in=2mbit,rate_out=1mbit wan',
      );
      for (const { nic } of all) await lab.awaitLimits(h1, nic, 'in 2Mbit, out 1Mbit');
      await ok(
        h1.sh(
          `pid=$(cat /run/openvswitch/ovs-vswitchd.pid); ovs-appctl exit; while [ -d /proc/$pid ]; do sleep 0.1; done; ${start_vswitchd}; ovs-vsctl set bridge switch1 external_ids:test=1`,
        ),
      );
      assert.equal(await lab.limitsOn(h1, 0), 'in 2Mbit, out 1Mbit');
      assert.equal(await lab.inGuest(devices), before);
      assert.match(await lab.skein(`instance info ${guest}`), /Rate limits:? +in 2mbit, out 1mbit/);
    },
  );

  await t.test('VLANs, routes and limits follow a migration, and nothing stays behind', async () => {
    await lab.skein(`instance migrate --force -n h2 ${guest}`);
    for (const { nic } of all) assert.equal(await lab.limitsOn(h2, nic), 'in 2Mbit, out 1Mbit');
    await pingGuest6(h2);
    assert.deepEqual(await reachable(lab), ['10 120', '10 120']);
    assert.doesNotMatch(await ok(h1.sh('ip link; ovs-vsctl show')), /s[kio][0-9a-f]{12}/);
  });

  await t.test('packets keep to the limits', async () => {
    // This checks only the upper bound. bench/nic-rate.ts measures how close the rates come to the limits.
    for (const { name, net } of all)
      for (const [direction, limit] of [
        ['in', 2],
        ['out', 1],
      ] as const) {
        const mbit_s = await lab.throughput(h2, addressOf(net), direction, 2);
        t.diagnostic(`${name}, ${direction}: ${mbit_s.toFixed(2)} of ${limit} Mbit/s`);
        assert.ok(mbit_s > 0 && mbit_s < 1.5 * limit, `${name}, ${direction}: ${mbit_s} Mbit/s`);
      }
  });

  await t.test('limits follow a failover', async () => {
    await lab.skein(`instance failover --force --shutdown-timeout 0 -n h1 ${guest}`);
    for (const { nic } of all) assert.equal(await lab.limitsOn(h1, nic), 'in 2Mbit, out 1Mbit');
  });
});
