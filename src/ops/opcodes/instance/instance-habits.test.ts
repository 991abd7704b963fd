/**
 * Tests behaviour that Ganeti's users rely on, and that comparing API answers with Ganeti does not cover:
 * which operations are refused, and which may be repeated.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, type FakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';

/** Creates the instance `web` with one NIC on `link`. No host has the bridge `br-gone`. */
function setUp(options: Parameters<FakeWorld['addInstance']>[1], link = 'br0', hooks = {}) {
  const world = createFakeWorld();
  const uuid = world.addInstance('web', options);
  const nic = { uuid: 'nic-1', name: null, mac: 'aa:00:00:00:00:01', ip: null, network: null };
  world.apply({ type: 'instance-nics', time: 1, uuid, nics: [{ ...nic, nicparams: { link } }] });
  lead(world, 1, {
    ...hooks,
    call: ({ verb, node, args, key: { job, op, step, undo } }) => {
      if (verb === 'node.check' && JSON.stringify(args).includes('br-gone'))
        world.nodes.get(node)!.done.set(JSON.stringify([job, op, step, undo]), { problems: ['no bridge'] });
    },
  });
  const run = async (op: string, more = {}) =>
    String(await runOp(world, { OP_ID: `OP_${op}`, instance_name: 'web', ...more }));
  return {
    world,
    run,
    modify: (more: object) => run('INSTANCE_SET_PARAMS', more),
    web: () => world.state.get('instances', uuid)!,
    asked: (verb: string) => world.calls.some((call) => call.verb === verb),
  };
}

test('remove:name=data does not delete the last disk', async () => {
  const { modify, web } = setUp({ up: false });
  await modify({ disks: [['add', 0, { size: 128, name: 'data' }]] });
  assert.match(await modify({ disks: [['remove', -1, { name: 'data' }]] }), /--disk NAME:remove/);
  assert.equal(web().disks.length, 2);
});

test('an instance that is marked offline cannot be reinstalled', async () => {
  const { run, modify, asked } = setUp({ up: false });
  await modify({ offline: true });
  assert.match(await run('INSTANCE_REINSTALL'), /marked offline/);
  assert.ok(!asked('os.create'));
});

test('a failover or repair to a node without the bridge is refused before the guest is stopped', async () => {
  const { run, web, asked } = setUp({ template: 'sharedfile' }, 'br-gone');
  assert.match(await run('INSTANCE_FAILOVER', { target_node: 'n2' }), /n2 cannot take .* no bridge/);
  assert.deepEqual([asked('instance.stop'), web().owner.node], [false, node_uuid(1)]);
  assert.match(await run('INSTANCE_FAILOVER', { skein_repair: true }), /no bridge.*no suitable node/);
  assert.equal(await setUp({ template: 'sharedfile' }).run('INSTANCE_FAILOVER'), 'null');
});

test('mac=generate gives an existing NIC a new MAC address, and mac=auto is refused', async () => {
  const { modify, web } = setUp({ up: false });
  assert.match(await modify({ nics: [['modify', 0, { mac: 'auto' }]] }), /mac=auto is only valid/);
  await modify({ nics: [['modify', 0, { mac: 'generate' }]] });
  assert.notEqual(web().nics[0]!.mac, 'aa:00:00:00:00:01');
});

test('--online of an instance that is down is no error', async () => {
  assert.equal(await setUp({ up: false }).modify({ offline: false }), 'admin_state,down');
  assert.match(await setUp({}).modify({ offline: false }), /is up, not offline/);
});

test('grow-disk accepts the current size of a disk, but not a smaller one', async () => {
  const { world, run } = setUp({});
  const { size } = world.state.get('disks', 'disk-web')!;
  const grow = (amount: number) => run('INSTANCE_GROW_DISK', { disk: 0, absolute: true, amount });
  assert.equal(await grow(size), 'null');
  assert.match(await grow(size - 1), /cannot shrink/);
});

test('removing a backup that is not there is a warning', async () => {
  const { world, run } = setUp({});
  assert.equal(await run('BACKUP_REMOVE'), 'null');
  assert.match(String(world.job(1).ops[0]!.log), /warning,no reachable node has an export of web/);
});

test('a rename to the same name runs the script again', async () => {
  const { run, asked } = setUp({ up: false });
  assert.equal(await run('INSTANCE_RENAME', { new_name: 'web' }), 'web');
  assert.ok(asked('os.rename'));
});

for (const answers of [true, false])
  test(`a stop on an offline node that ${answers ? 'answers ends the guest' : 'is silent raises the epoch'}`, async () => {
    const { world, run, web, asked } = setUp(
      { up: true, node: 'node-2' },
      'br0',
      answers ? {} : { live: () => undefined },
    );
    const { node, epoch } = web().owner;
    world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 7 } });
    world.apply({
      type: 'node-set',
      time: 1,
      uuid: node,
      changes: { offline: true, master_candidate: false },
    });
    assert.equal(await run('INSTANCE_SHUTDOWN', { ignore_offline_nodes: true }), 'null');
    assert.deepEqual([asked('instance.stop'), web().owner.epoch], [answers, answers ? epoch : epoch + 1]);
  });
