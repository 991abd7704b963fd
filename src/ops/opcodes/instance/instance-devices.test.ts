/**
 * Tests adding, removing and changing disks and NICs with Ganeti's lists of changes, and which changes are
 * refused up front.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, type FakeWorld, leftovers, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

type Changes = readonly (readonly unknown[])[];

const web = (world: FakeWorld) => world.state.get('instances', 'inst-web')!;
const modify = (world: FakeWorld, given: Record<string, unknown>) =>
  runOp(world, { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', ...given });

function led(options: Parameters<FakeWorld['addInstance']>[1] = { up: false }): FakeWorld {
  const world = createFakeWorld();
  world.addInstance('web', options);
  lead(world, 1);
  return world;
}

test('disks come, change and go, by index, name or uuid, one change after the other', async () => {
  const world = led();
  const disks: Changes = [
    ['add', 0, { size: '1g', name: 'first' }],
    ['add', { size: 64 }],
    ['modify', 'disk-web', { mode: 'ro', name: 'old' }],
    ['remove', -1, {}],
  ];
  assert.deepEqual(await modify(world, { disks }), [
    ['disk/0', 'add:size=1024,mode=rw'],
    ['disk/2', 'add:size=64,mode=rw'],
    ['disk.mode/1', 'ro'],
    ['disk.name/1', 'old'],
    ['disk/2', 'remove'],
  ]);
  const found = web(world).disks.map((uuid) => world.state.get('disks', uuid)!);
  assert.deepEqual(
    found.map(({ iv_name, name, size, mode }) => [iv_name, name, size, mode]),
    [
      ['disk/0', 'first', 1024, 'rw'],
      ['disk/1', 'old', 128, 'ro'],
    ],
  );
  assert.deepEqual(leftovers(world), []);
});

test('a NIC keeps what a change does not name, but in another network neither its address nor its link', async () => {
  const world = led();
  const network = {
    uuid: 'net-1',
    name: 'lan',
    network: '192.0.2.0/24',
    gateway: null,
    network6: null,
    gateway6: null,
    mac_prefix: null,
    reserved: [],
    tags: [],
  };
  world.apply({ type: 'network-add', time: 1, network });
  const nicparams = { mode: 'bridged', link: 'br-lan', vlan: '' };
  world.apply({ type: 'network-connect', time: 1, uuid: 'net-1', group: 'group-1', nicparams });
  const mac = 'aa:00:00:00:00:07';
  await modify(world, { nics: [['add', -1, { mac, ip: '198.51.100.4', link: 'br1', name: 'front' }]] });
  // Give the NIC a fixed PCI slot, like a NIC that was imported from Ganeti.
  const nic = { ...web(world).nics[0]!, slot: 13 };
  world.apply({ type: 'instance-nics', time: 1, uuid: web(world).uuid, nics: [nic] });
  assert.deepEqual(await modify(world, { nics: [['modify', 'front', { link: 'br2' }]] }), [
    ['nic.link/0', 'br2'],
  ]);
  assert.deepEqual(web(world).nics, [{ ...nic, nicparams: { link: 'br2' } }]);
  await modify(world, { nics: [['modify', nic.uuid, { network: 'lan', ip: 'pool' }]] });
  const lan = { ...nic, network: 'net-1', ip: '192.0.2.1', nicparams: {} };
  assert.deepEqual(web(world).nics, [lan]);
  await modify(world, { nics: [['modify', 0, { name: 'none' }]] });
  assert.deepEqual(web(world).nics, [{ ...lan, name: null }]);
  await modify(world, { nics: [['modify', 0, { network: 'none' }]] });
  assert.deepEqual(web(world).nics, [{ ...lan, name: null, network: null, ip: null }]);
  const bridges = world.calls.flatMap(({ verb, args }) => (verb === 'node.check' ? [args.nics] : []));
  assert.deepEqual(bridges[2], [{ mode: 'bridged', link: 'br-lan', vlan: '' }]);
});

test('what cannot be is refused, and changes nothing', async () => {
  const world = led();
  const before = world.state.tableHashes();
  const table: readonly (readonly [Record<string, unknown>, RegExp])[] = [
    [{ disks: [['remove', 0, {}]] }, /cannot remove the last disk/],
    [{ disks: [['remove', 7, {}]] }, /no disk 7: expected an index from 0 to 0/],
    [{ disks: [['add', 5, { size: 1 }]] }, /disk 5: expected an index from 0 to 1/],
    [{ disks: [['modify', 0, { size: 9 }]] }, /grow-disk web 0/],
    [{ disks: [['add', -1, {}]] }, /disk 1: invalid size null/],
    [{ nics: [['modify', 0, { link: 'br1' }]] }, /no nic 0: it has none/],
    [{ nics: [['add', -1, { network: 'lan' }]] }, /there is no network "lan"/],
    [{ nics: Array.from({ length: 9 }, () => ['add', -1, {}]) }, /too many NICs \(9\): the maximum is 8/],
    [
      { disks: [['add', -1, { size: 64 }]], nics: [['add', -1, { ip: 'x' }]] },
      /nic 0: "x" is not a valid IP address/,
    ],
  ];
  for (const [given, why] of table) assert.match(String(await modify(world, given)), why);
  const after = world.state.tableHashes();
  for (const name of ['instances', 'disks'] as const) assert.equal(after[name], before[name]);
  assert.deepEqual(leftovers(world), []);
});

test('a guest that runs though it should not is found out; names change all the same', async () => {
  const world = led({});
  const changes = { admin_state: 'down' } as const;
  world.apply({ type: 'instance-set', time: 1, uuid: 'inst-web', if_epoch: null, changes });
  assert.match(
    String(await modify(world, { disks: [['add', -1, { size: 64 }]] })),
    /cannot confirm that .* is stopped: it is still running on node n1/,
  );
  assert.deepEqual(await modify(world, { disks: [['modify', 0, { name: 'root' }]] }), [
    ['disk.name/0', 'root'],
  ]);
  assert.equal(world.nodes.get(node_uuid(1))!.disks.size, 1);
});

test('a stored name that the rule for new names refuses does not block other changes', async () => {
  const world = led();
  await modify(world, { nics: [['add', {}]] });
  const { uuid, nics } = web(world);
  const named = [{ ...nics[0]!, name: 'a|b' }];
  world.apply({ type: 'instance-nics', time: 1, uuid, nics: named });
  await modify(world, { nics: [['modify', 0, { link: 'br7' }]] });
  assert.deepEqual([web(world).nics[0]?.name, web(world).nics[0]?.nicparams.link], ['a|b', 'br7']);
  assert.match(String(await modify(world, { nics: [['modify', 0, { name: 'c|d' }]] })), /not a valid name/);
});
