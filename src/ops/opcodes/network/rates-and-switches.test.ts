/** The NIC parameters `rate_in` and `rate_out`, and the node parameters `ovs*`, as jobs change them. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fillNicParams } from '../../../config/params.ts';
import { createFakeWorld, type FakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { clusterOf, groupOfNode } from '../common/lookup.ts';
import { trunkWarning } from '../instance/trunk-warning.ts';

function led(): FakeWorld {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'file' });
  lead(world, 1);
  return world;
}

const changeNic = (world: FakeWorld, verb: string, fields: object) =>
  runOp(world, { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', nics: [[verb, -1, fields]] });
const setCluster = (world: FakeWorld, fields: object) =>
  runOp(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', ...fields });
const setLevel = (world: FakeWorld, feature_level: number) =>
  world.apply({ type: 'cluster-set', time: 1, changes: { feature_level } });
const connect = (world: FakeWorld, fields: object) =>
  runOp(world, {
    OP_ID: 'OP_NETWORK_CONNECT',
    network_name: 'lan',
    group_name: 'default',
    network_mode: 'bridged',
    network_link: 'br0',
    ...fields,
  });

function rates(world: FakeWorld): string {
  const { nics, owner } = world.state.get('instances', 'inst-web')!;
  const filled = fillNicParams(clusterOf(world.state), nics.at(-1)!, groupOfNode(world.state, owner.node));
  return `${filled.rate_in} ${filled.rate_out}`;
}

test('a limit comes from the cluster, the network or the NIC, and its change leaves the NIC plugged in', async () => {
  const world = led();
  await runOp(world, { OP_ID: 'OP_NETWORK_ADD', network_name: 'lan', network: '10.9.0.0/24' });
  await connect(world, { skein_rate_out: '2mbit' });
  await changeNic(world, 'add', { network: 'lan' });
  await setCluster(world, { nicparams: { rate_in: '1Gbit', rate_out: '1gbit' } });
  assert.equal(rates(world), '1gbit 2mbit');
  await connect(world, { skein_rate_in: '3mbit' });
  assert.equal(rates(world), '3mbit 2mbit');
  const before = world.calls.length;
  await changeNic(world, 'modify', { rate_in: 'none', rate_out: '4000kbit' });
  assert.equal(rates(world), 'none 4mbit');
  await changeNic(world, 'modify', { rate_in: 'default' });
  assert.equal(rates(world), '3mbit 4mbit');
  assert.deepEqual(
    world.calls.slice(before).map(({ verb }) => verb),
    ['node.check', 'node.check'],
  );
});

test('a limit is refused in mode user, wherever it comes from', async () => {
  const world = led();
  const refusal = /mode user/;
  assert.match(String(await changeNic(world, 'add', { mode: 'user', rate_in: '1mbit' })), refusal);
  assert.match(String(await setCluster(world, { nicparams: { mode: 'user', rate_in: '1mbit' } })), refusal);
  await changeNic(world, 'add', { mode: 'user' });
  assert.match(String(await changeNic(world, 'modify', { rate_out: '1mbit' })), refusal);
  assert.match(
    String(await setCluster(world, { nicparams: { rate_in: '1mbit' } })),
    /instance web .*mode user/,
  );
  await runOp(world, { OP_ID: 'OP_NETWORK_ADD', network_name: 'lan', network: '10.9.0.0/24' });
  assert.match(String(await connect(world, { network_mode: 'user', skein_rate_in: '1mbit' })), refusal);
  assert.equal(rates(world), 'undefined undefined');
});

test('limits need feature level 3, and keep the cluster there', async () => {
  const world = led();
  setLevel(world, 2);
  assert.match(String(await changeNic(world, 'add', { rate_in: '1mbit' })), /needs feature level 3/);
  assert.match(String(await setCluster(world, { nicparams: { rate_in: '1mbit' } })), /needs feature level 3/);
  setLevel(world, 3);
  await changeNic(world, 'add', { rate_in: '1mbit' });
  assert.throws(() => setLevel(world, 2), /rate_in and rate_out/);
});

test('a node is asked before its switch is stored, and creates it afterwards', async () => {
  const world = led();
  const modify = (ndparams: object) =>
    runOp(world, {
      OP_ID: 'OP_NODE_SET_PARAMS',
      node_name: world.state.get('nodes', node_uuid(1))!.name,
      ndparams,
    });
  assert.match(String(await modify({ ovs: true, ovs_link: 'eth1+used' })), /the interface is in use/);
  assert.deepEqual(world.state.get('nodes', node_uuid(1))!.ndparams, {});
  await modify({ ovs: true, ovs_link: 'eth1+eth2' });
  await modify({ spindle_count: 2 });
  assert.deepEqual(
    world.calls.map(({ verb }) => verb),
    ['switch.check', 'switch.check', 'switch.create'],
  );
});

test('tagged VLANs on a paravirtual NIC get a warning until its VLAN filter is off', async () => {
  const world = led();
  await changeNic(world, 'add', { vlan: '.10:20' });
  const web = { ...world.state.get('instances', 'inst-web')!, hypervisor: 'kvm' };
  assert.match(trunkWarning(world.state, web, web.nics) ?? '', /virtio_net_vlan_filter=false/);
  for (const hvparams of [{ virtio_net_vlan_filter: false }, { nic_type: 'e1000' }])
    assert.equal(trunkWarning(world.state, { ...web, hvparams }, web.nics), null);
});
