/** Tests the opcodes for networks, and how instances get addresses from them. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addressesOf } from '../../../config/networks/pool.ts';
import { createFakeWorld, type FakeWorld, leftovers } from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';
import type { OpInput } from '../../types.ts';
import { networkConnect } from './network-connection.ts';

interface Outcome {
  readonly status: string;
  readonly result: unknown;
  readonly log: readonly string[];
}

/** Runs the opcodes as consecutive jobs, and returns the outcome of each. */
async function run(world: FakeWorld, ...ops: readonly OpInput[]): Promise<readonly Outcome[]> {
  const outcomes: Outcome[] = [];
  const engine = lead(world, 1);
  for (const op of ops) {
    const [id] = world.submit([op]);
    await settle(world, () => ended(world, id!));
    const { result, log, status } = world.job(id!).ops[0]!;
    outcomes.push({ status, result, log: log.map((line) => String(line[3])) });
  }
  engine.stop();
  assert.deepEqual(leftovers(world), []);
  return outcomes;
}

const add: OpInput = {
  OP_ID: 'OP_NETWORK_ADD',
  network_name: 'net1',
  network: '10.0.0.0/29',
  gateway: '10.0.0.6',
};
const connect: OpInput = {
  OP_ID: 'OP_NETWORK_CONNECT',
  network_name: 'net1',
  group_name: 'default',
  network_mode: 'bridged',
  network_link: 'br7',
};
const instance = (name: string, ...nics: readonly Record<string, unknown>[]): OpInput => ({
  OP_ID: 'OP_INSTANCE_CREATE',
  mode: 'create',
  instance_name: name,
  disk_template: 'diskless',
  disks: [],
  nics,
  no_install: true,
  start: false,
});
const failed = (
  { status, result }: Outcome | undefined = { status: '', result: null, log: [] },
): readonly string[] => {
  assert.equal(status, 'error', JSON.stringify(result));
  const [kind, [text, ecode]] = result as [string, [string, string]];
  return [kind, ecode, text];
};
const ips = (world: FakeWorld): Record<string, readonly string[]> =>
  Object.fromEntries(
    world.state.list('instances').map(({ name, nics }) => [name, nics.flatMap(addressesOf)]),
  );

test('a network from its making to its end', async () => {
  const world = createFakeWorld();
  const set = { OP_ID: 'OP_NETWORK_SET_PARAMS', network_name: 'net1' };
  const outcomes = await run(
    world,
    add,
    add,
    connect,
    connect,
    { ...connect, network_link: 'br8' },
    { OP_ID: 'OP_NETWORK_REMOVE', network_name: 'net1' },
    {
      ...set,
      gateway: 'none',
      mac_prefix: 'AA:0:7',
      add_reserved_ips: ['10.0.0.5'],
      remove_reserved_ips: ['10.0.0.1'],
    },
    { ...set, add_reserved_ips: ['10.0.0.5'] },
    { ...set, network6: '2001:db8::/64', gateway6: '2001:db8:1::1' },
    { OP_ID: 'OP_TAGS_SET', kind: 'network', name: 'net1', tags: ['dmz'] },
    { OP_ID: 'OP_NETWORK_RENAME', network_name: 'net1', new_name: 'lan' },
  );
  const [made, twice, connected, again, otherwise, kept, changed, reserved, wrong, , renamed] = outcomes;
  assert.deepEqual(
    made!.log,
    ['1', '2', '3'].map((n) => `reserved 10.0.0.${n}, the address of node n${n}`),
  );
  assert.deepEqual(failed(twice).slice(0, 2), ['OpPrereqError', 'already_exists']);
  assert.equal(connected!.status, 'success');
  assert.match(again!.log.join(), /already connected to group default/);
  assert.match(failed(otherwise)[2]!, /already connected to network .*, with .*br7/);
  assert.deepEqual(failed(kept), [
    'OpPrereqError',
    'wrong_state',
    'network net1 is still connected to default; disconnect it first with skein network disconnect',
  ]);
  assert.equal(changed!.status, 'success');
  assert.deepEqual(reserved!.log, ['10.0.0.5 was already reserved']);
  assert.match(failed(wrong)[2]!, /gateway6 is "2001:db8:1::1": expected an address in 2001:db8::\/64/);
  assert.equal(renamed!.result, 'lan');
  const [network] = world.state.list('networks');
  const { uuid: _uuid, ctime: _ctime, mtime: _mtime, serial_no: _serial, ...rest } = network!;
  assert.deepEqual(rest, {
    name: 'lan',
    network: '10.0.0.0/29',
    gateway: null,
    network6: null,
    gateway6: null,
    mac_prefix: 'aa:00:07',
    reserved: ['10.0.0.2-10.0.0.3', '10.0.0.5'],
    tags: ['dmz'],
  });
  const [gone, removed] = await run(
    world,
    { OP_ID: 'OP_NETWORK_DISCONNECT', network_name: 'lan', group_name: 'default' },
    { OP_ID: 'OP_NETWORK_REMOVE', network_name: network!.uuid },
  );
  assert.deepEqual([gone!.status, removed!.status, world.state.count('networks')], ['success', 'success', 0]);
});

test('NICs take addresses, link and MAC prefix from their network', async () => {
  const world = createFakeWorld();
  const outcomes = await run(
    world,
    { ...add, conflicts_check: false, network6: '2001:db8::/64', mac_prefix: 'aa:00:07' },
    instance('early', { network: 'net1', ip: 'pool' }),
    { ...instance('early', { network: 'net1', ip: 'pool' }), pnode: 'n2' },
    connect,
    instance('web1', { network: 'net1', ip: 'pool+pool6' }),
    instance('web2', { network: 'net1', ip: '10.0.0.1' }),
    instance('web2', { network: 'net1', ip: '10.0.0.6' }),
    { ...instance('web2', { network: 'net1', ip: '10.0.0.6' }), conflicts_check: false },
    instance('web3', { ip: '10.0.0.2' }),
    instance('web3', { network: 'net1', link: 'br0' }),
    instance('web3', { ip: 'pool' }),
  );
  assert.match(
    failed(outcomes[1])[2]!,
    /n1, n2, n3: in group default, which is not connected to every network/,
  );
  assert.match(failed(outcomes[2])[2]!, /network net1 is not connected to node group default; connect it/);
  assert.match(failed(outcomes[5])[2]!, /10.0.0.1 of network net1 is already used by instance web1/);
  assert.deepEqual(failed(outcomes[6]).slice(0, 2), ['OpPrereqError', 'resource_not_unique']);
  assert.match(failed(outcomes[8])[2]!, /belongs to network net1, but the NIC is not in/);
  assert.match(failed(outcomes[9])[2]!, /link cannot be combined with network/);
  assert.match(failed(outcomes[10])[2]!, /ip=pool needs a network/);
  assert.deepEqual(ips(world), { web1: ['10.0.0.1', '2001:db8::1'], web2: ['10.0.0.6'] });
  assert.match(world.state.list('instances')[0]!.nics[0]!.mac, /^aa:00:07:/);
  const check = world.calls.find(({ verb }) => verb === 'node.check');
  assert.deepEqual((check!.args as { nics: unknown }).nics, [{ mode: 'bridged', link: 'br7', vlan: '' }]);
});

test('a VLAN that is none, and a routed NIC without an address, are refused', async () => {
  assert.throws(() => networkConnect.parse({ ...connect, network_vlan: '1,2' }), /vlan is "1,2"/);
  const [, outcome] = await run(
    createFakeWorld(),
    { OP_ID: 'OP_CLUSTER_SET_PARAMS', enabled_hypervisors: ['fake', 'kvm'] },
    { ...instance('web1', { mode: 'routed' }), hypervisor: 'kvm' },
  );
  assert.match(failed(outcome)[2]!, /routed NIC needs an IP address/);
});

test('the cluster’s NICs do not become routed while one that inherits it has no address', async () => {
  const world = createFakeWorld();
  const routed = { OP_ID: 'OP_CLUSTER_SET_PARAMS', nicparams: { mode: 'routed' } };
  const nics = [{ ip: '192.0.2.7' }, { mode: 'bridged' }, { network: 'net1' }, {}];
  await run(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', enabled_hypervisors: ['fake', 'kvm'] });
  world.addInstance('web1', { hypervisor: 'kvm', up: false });
  const change = { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web1' };
  await run(world, add, connect, ...nics.map((nic) => ({ ...change, nics: [['add', -1, nic]] })));
  const [outcome] = await run(world, routed);
  assert.match(failed(outcome)[2]!, /NIC 3 of instance web1 would become routed/);
});

test('instances made at a time, under two leaders, never share an address; what is removed is free again', async () => {
  const world = createFakeWorld();
  await run(world, { ...add, conflicts_check: false }, connect);
  const names = ['a', 'b', 'c', 'd', 'e', 'f', 'g'];
  const jobs = world.submit(...names.map((name) => [instance(name, { network: 'net1', ip: 'pool' })]));
  const first = lead(world, 2);
  await settle(world, () => world.state.count('instances') >= 2);
  first.stop();
  const second = lead(world, 3);
  await settle(world, () => jobs.every((job) => ended(world, job)));
  second.stop();
  const given = Object.values(ips(world)).flat();
  assert.deepEqual(given.sort(), ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4', '10.0.0.5']);
  const full = jobs.filter((job) => /no free address/.test(JSON.stringify(world.job(job).ops[0]!.result)));
  assert.equal(full.length, 2);
  const [last] = world.state.list('instances');
  const freed = last!.nics[0]!.ip;
  await run(
    world,
    { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: last!.name },
    instance('z', { network: 'net1', ip: 'pool' }),
  );
  assert.deepEqual(ips(world)['z'], [freed]);
});

test('connecting is refused for addresses of the pool in no network, and in one that overlaps', async () => {
  const outcomes = await run(
    createFakeWorld(),
    { ...add, conflicts_check: false },
    connect,
    instance('inner', { network: 'net1', ip: 'pool' }),
    instance('loose', { ip: '10.0.9.9' }),
    { OP_ID: 'OP_NETWORK_ADD', network_name: 'wide', network: '10.0.0.0/16', conflicts_check: false },
    { ...connect, network_name: 'wide' },
  );
  assert.match(failed(outcomes.at(-1))[2]!, /instance loose.*instance inner/);
});

test('the gateway "off" removes the route of a private network, and "none" resets it', async () => {
  const world = createFakeWorld();
  const set = { OP_ID: 'OP_NETWORK_SET_PARAMS', network_name: 'net1' };
  const after = async (...ops: readonly OpInput[]) => {
    for (const { status, result } of await run(world, ...ops))
      assert.equal(status, 'success', String(result));
    const { gateway, no_route } = world.state.list('networks')[0]!;
    return [gateway, no_route];
  };
  assert.deepEqual(await after({ ...add, skein_overlay: true }, { ...set, gateway: 'off' }), [
    '10.0.0.1',
    ['gateway'],
  ]);
  assert.deepEqual(await after({ ...set, skein_dhcp: true }), ['10.0.0.1', ['gateway']]);
  assert.deepEqual(await after({ ...set, gateway: 'none' }), ['10.0.0.1', undefined]);
});
