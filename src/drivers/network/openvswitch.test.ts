import assert from 'node:assert/strict';
import test from 'node:test';
import { nicSpec } from '../testing/guest-spec.ts';
import { inNamespaces } from '../testing/in-namespace.ts';
import { waitFor } from '../testing/wait-for.ts';
import { createBridgeFrames } from './bridge-frames.ts';
import { createOpenvswitchNetworkDriver } from './openvswitch.ts';
import { tapName } from './tap.ts';
import { answers, guest_programs, reached, said, startGuest } from './testing/guest.ts';

await inNamespaces(import.meta.url, [...guest_programs, 'ovs-vswitchd'], () => {
  test('a guest on a switch is reachable only in its VLAN, and the clean-up removes its port', async (t) => {
    // Open vSwitch's daemons end with the test's namespaces, and its userspace datapath needs no kernel
    // module.
    await said('mount -t tmpfs none /run');
    await said('mkdir /run/openvswitch');
    await said('ovsdb-tool create /run/conf.db');
    await said('ovsdb-server /run/conf.db --remote=punix:/run/openvswitch/db.sock --detach');
    await said('ovs-vsctl --no-wait init');
    await said('ovs-vswitchd --detach --pidfile');
    const network = createOpenvswitchNetworkDriver({ onWarning: assert.fail });
    const nic = nicSpec({ mode: 'openvswitch', link: 'sw0', vlan: '.10' });
    await assert.rejects(network.check(nic), /switch "sw0" does not exist/);
    await said('ovs-vsctl add-br sw0 -- set bridge sw0 datapath_type=netdev');

    const driver = await startGuest(t, network, nic);
    await said('ovs-vsctl add-port sw0 wire tag=10');
    await reached();
    await network.up('web1', { ...nic, vlan: '.20:30:40' }, []);
    await waitFor('silence in its former VLAN', 20_000, async () => !(await answers()));
    assert.equal(
      await said(`ovs-vsctl get port ${tapName(nic.uuid)} trunks vlan_mode`),
      '[30, 40]\nnative-untagged\n',
    );
    await said('ovs-vsctl set port wire tag=20');
    await reached();
    await driver.stop('web1', 0);
    await driver.cleanup('web1');
    assert.equal(await said('ovs-vsctl list-ports sw0'), 'wire\n');
  });

  test('test frames show which VLANs of a switch reach another one, and a lost carrier is seen', async () => {
    await said('ip link add left up type veth peer name right');
    await said('ip link set right up');
    for (const [name, port] of [
      ['sw1', 'left'],
      ['sw2', 'right trunks=0,10'],
    ])
      await said(
        `ovs-vsctl add-br ${name} -- set bridge ${name} datapath_type=netdev -- add-port ${name} ${port}`,
      );
    const frames = createBridgeFrames('/run/bridges.json');
    const stateOf = async (name) => (await frames.describe([name], {}))[name];
    async function reaches(vlan) {
      const [from, to] = [await stateOf(`sw1:${vlan}`), await stateOf(`sw2:${vlan}`)];
      await frames.send(`sw1:${vlan}`);
      return (await frames.heard(`sw2:${vlan}`, to.uplinks, 60_000)).includes(from.mac);
    }
    assert.deepEqual(await Promise.all([0, 10, 20].map(reaches)), [true, true, false]);
    assert.deepEqual(Object.keys((await stateOf('sw1:10')).carrier_changes), ['left']);
    await said('ip link set right down');
    await waitFor('the loss of the carrier', 20_000, async () => !(await stateOf('sw1:10')).has_carrier);
  });
});
