import assert from 'node:assert/strict';
import { test } from 'node:test';
import { aNode, anInstance, sceneState } from '../../../../ops/testing/placement-state.ts';
import { BridgeProbe } from '../bridges/bridge-probe.ts';
import { createFirewallProbe } from '../host/firewall-probe.ts';

/** Returns the world of n1, whose bridge is broken. Its only guest is not HA-managed. */
function setUp() {
  const nics = [
    { mac: 'aa:00:00:00:00:01', ip: null, network: null, nicparams: { mode: 'bridged', link: 'br1' } },
  ];
  const stateWith = (node, admin_state = 'up') =>
    sceneState({
      nodes: [aNode('n1'), aNode('n2', { member: 2 })],
      instances: [anInstance('web', node, { hypervisor: 'kvm', guarded: false, nics, admin_state })],
    });
  let state = stateWith('n1');
  const world = {
    node_uuid: 'u-n1',
    state: { get: (...args) => state.get(...args), list: (table) => state.list(table) },
    env: { now_ms: () => 0 },
    ask: async (_node, call) =>
      call === 'probe.send-frames'
        ? { br1: { mac: 'peer', mtu: 1500 } }
        : { heard: { br1: [] }, on_primary: [] },
    mesh: { handle: () => undefined, networksTo: () => ({ primary: true }) },
    measures: { facts: { firewall: { read: async () => () => 'FORWARD' } } },
  };
  const change = (...args) => {
    state = stateWith(...args);
  };
  return { world, change };
}

const reporters = {
  'a lost bridge': (world) => {
    const frames = { concerns: () => true, recall: async () => ({ br1: 1500 }) };
    const probe = new BridgeProbe(world, frames, async () => ({ br1: { is_up: false, uplinks: [] } }));
    return () => probe.run(true).then(() => probe.guestNetworks()?.lost.length ?? 0);
  },
  'a blocking firewall': (world) => {
    const probe = createFirewallProbe(world);
    return async () => (await probe.run(true)).length;
  },
};

for (const [fault, reporterOf] of Object.entries(reporters))
  test(`${fault} is reported after its guest has left, until no guest could return`, async () => {
    const { world, change } = setUp();
    const countFaults = reporterOf(world);
    await countFaults();
    assert.equal(await countFaults(), 1);
    change('n2');
    assert.deepEqual([await countFaults(), await countFaults()], [1, 1]);
    change('n2', 'down');
    assert.equal(await countFaults(), 0);
  });

test('a lost bridge is reported before any guest on it has come to this host', async () => {
  const { world, change } = setUp();
  change('n2');
  const countFaults = reporters['a lost bridge'](world);
  assert.deepEqual([await countFaults(), await countFaults()], [0, 1]);
});
