/**
 * Tests reinstalling, renaming, moving and re-creating an instance: what is refused up front, and which calls
 * the hosts get.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  createFakeWorld,
  type FakeWorld,
  type Hooks,
  leftovers,
  node_uuid,
} from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { NodeCallError } from '../../types.ts';

const web = (world: FakeWorld) => world.state.get('instances', 'inst-web')!;

function led(options: Parameters<FakeWorld['addInstance']>[1], hooks: Hooks = {}): FakeWorld {
  const world = createFakeWorld();
  world.addInstance('web', options);
  lead(world, 1, hooks);
  return world;
}

test('a system that is blacklisted is not installed anew, but one that was installed before is', async () => {
  const world = led({ up: false });
  world.apply({ type: 'cluster-set', time: 1, changes: { blacklisted_os: ['old', 'noop'] } });
  const reinstall = { OP_ID: 'OP_INSTANCE_REINSTALL', instance_name: 'web' };
  assert.match(String(await runOp(world, { ...reinstall, os_type: 'old' })), /OS old is blacklisted/);
  assert.deepEqual([web(world).os, world.calls], ['noop', []]);
  assert.equal(await runOp(world, reinstall), null);
});

test('an instance has its new name whatever its host makes of that', async () => {
  const world = led(
    { up: false },
    {
      call: ({ verb }) => {
        if (verb === 'instance.cleanup' || verb === 'os.rename') throw new NodeCallError('failed', 'no way');
      },
    },
  );
  const op = { OP_ID: 'OP_INSTANCE_RENAME', instance_name: 'web', new_name: 'shop' };
  assert.equal(await runOp(world, op), 'shop');
  assert.equal(web(world).name, 'shop');
  const lines = world.job(1).ops[0]!.log.map((line) => String(line[3]));
  assert.equal(lines.filter((text) => /was renamed, but .* no way/.test(text)).length, 2);
});

test('a move asks the other node for the links that its own group has', async () => {
  const world = led({ template: 'file' });
  const group = { ...world.state.list('groups')[0]!, uuid: 'group-2', name: 'other' };
  const { serial_no: _s, ctime: _c, mtime: _m, ...fresh } = group;
  world.apply({ type: 'group-add', time: 1, group: fresh });
  world.apply({ type: 'node-set', time: 1, uuid: node_uuid(3), changes: { group: 'group-2' } });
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
  for (const [uuid, link] of [
    ['group-1', 'br-here'],
    ['group-2', 'br-there'],
  ] as const)
    world.apply({
      type: 'network-connect',
      time: 1,
      uuid: 'net-1',
      group: uuid,
      nicparams: { mode: 'bridged', link, vlan: '' },
    });
  const nic = { uuid: 'nic-1', name: null, mac: 'aa:00:00:00:00:01', ip: 'pool', nicparams: {} };
  world.apply({ type: 'instance-nics', time: 1, uuid: 'inst-web', nics: [{ ...nic, network: 'net-1' }] });
  assert.equal(
    await runOp(world, { OP_ID: 'OP_INSTANCE_MOVE', instance_name: 'web', target_node: 'n3' }),
    null,
  );
  const check = world.calls.find(({ verb }) => verb === 'node.check');
  assert.deepEqual(check?.args.nics, [{ mode: 'bridged', link: 'br-there', vlan: '' }]);
  assert.deepEqual(leftovers(world), []);
});

test('a move that fails begins nothing anew on a host that was restarted: that is for a repair to do', async () => {
  const world = led(
    { template: 'file' },
    {
      call: ({ verb }) => {
        if (verb === 'disk.copy') throw new NodeCallError('failed', 'no space left');
      },
    },
  );
  world.nodes.get(node_uuid(1))!.guests.clear();
  world.apply({ type: 'node-boot', time: 1, uuid: node_uuid(1), boot: 2 });
  const move = { OP_ID: 'OP_INSTANCE_MOVE', instance_name: 'web', target_node: 'n3' };
  assert.match(String(await runOp(world, move)), /no space left/);
  const log = world.job(1).ops[0]!.log.filter(([, , kind]) => kind === 'warning');
  assert.deepEqual(log, []);
  assert.deepEqual([web(world).owner.node, web(world).migration], [node_uuid(1), undefined]);
});

test('an instance that is moved with its disks, or made anew, says when a node can no longer be lost', async () => {
  async function warns(op: { OP_ID: string; target_node?: string }, memory: number): Promise<boolean> {
    const world = led({ template: 'file' });
    const uuid = node_uuid(1);
    // If n2 fails, only n3 can take over db. It has 4,096 MiB of memory.
    world.addInstance('db', { node: node_uuid(2) });
    for (const node of world.nodes.values()) node.guests.clear();
    const changes = { beparams: { memory }, admission: 'refuse', ha: { autorepair: 'reinstall' } } as const;
    world.apply({ type: 'cluster-set', time: 1, changes });
    const is_lost = op.target_node === undefined;
    world.apply({
      type: 'node-set',
      time: 1,
      uuid,
      changes: is_lost ? { offline: true } : { drained: true },
    });
    if (is_lost) {
      world.apply({ type: 'node-word', time: 1, uuid, vouch: { boot: 1, by: 'ann', text: '' } });
      world.apply({ type: 'node-health', time: 1, uuid, health: 'lost', reason: '', if_boot: 1 });
      world.evidence.set(uuid, { kind: 'word', text: 'ann said so' });
    }
    const result = await runOp(world, { ...op, instance_name: 'web' });
    assert.equal(world.job(1).status, 'success', String(result));
    return /can no longer survive the failure of/.test(JSON.stringify(world.job(1).ops[0]!.log));
  }
  for (const op of [{ OP_ID: 'OP_INSTANCE_MOVE', target_node: 'n3' }, { OP_ID: 'OP_INSTANCE_REMAKE' }])
    assert.deepEqual([await warns(op, 500), await warns(op, 2_500)], [false, true], op.OP_ID);
});
