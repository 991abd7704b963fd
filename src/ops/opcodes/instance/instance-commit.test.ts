/**
 * Tests forthcoming instances (reservations): what they reserve, which operations skip them, and how they
 * become real instances.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, type Hooks, leftovers } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { NodeCallError } from '../../types.ts';

const usual = { mode: 'create', disk_template: 'file', disks: [{ size: 128 }], nics: [{}], os_type: 'noop' };

function setUp(hooks: Hooks = {}) {
  const world = createFakeWorld();
  lead(world, 1, hooks);
  const run = async (op: string, instance_name: string, more = {}) =>
    String(await runOp(world, { OP_ID: `OP_INSTANCE_${op}`, instance_name, ...more }));
  const add = (name: string, more = {}) =>
    run('CREATE', name, { ...usual, beparams: { memory: 3000 }, wait_for_sync: false, ...more });
  return { world, run, add };
}

test('a reservation holds name and room, and no host does anything for it', async () => {
  const { world, run, add } = setUp();
  const forthcoming = true;
  assert.match(
    await add('big', { forthcoming, pnode: 'n1', disks: [{ size: '900t' }], ignore_ipolicy: true }),
    /of unreserved disk space/,
  );
  const nodes = await Promise.all(['a', 'b', 'c'].map((name) => add(name, { forthcoming })));
  assert.deepEqual(nodes.toSorted(), ['n1', 'n2', 'n3']);
  assert.match(await add('a'), /instance a already exists/);
  assert.match(await add('d'), /no suitable node/);
  assert.match(await add('d', { pnode: 'n1' }), /of unreserved memory/);
  for (const op of ['STARTUP', 'REINSTALL', 'RECREATE_DISKS'])
    assert.match(await run(op, 'a'), /is only reserved/);
  assert.equal(await run('RENAME', 'a', { new_name: 'z' }), 'z');
  assert.equal(await run('REMOVE', 'z'), 'null');
  assert.deepEqual([...new Set(world.calls.map(({ verb }) => verb))], ['node.check']);
  assert.equal(await add('d'), nodes[0]);
  assert.equal(await add('b', { commit: true }), nodes[1]);
});

test('it is made as it was reserved, and stays reserved where that fails', async () => {
  let fails = true;
  const { world, add } = setUp({
    call({ verb }) {
      if (fails && verb === 'os.create') throw new NodeCallError('failed', 'no image');
    },
  });
  const mirrored = { disk_template: 'mirror', pnode: 'n2', snode: 'n3' };
  const commit = (more = {}) => add('web', { ...mirrored, commit: true, ...more });
  const seen = () =>
    world.state.list('instances').map(({ uuid, nics, forthcoming }) => ({ uuid, nics, forthcoming }));
  await add('web', { ...mirrored, forthcoming: true, os_type: null });
  const [reserved] = seen();
  for (const other of [
    { pnode: 'n1' },
    { beparams: { memory: 128 } },
    { disks: [{ size: 256 }] },
    { nics: [{ link: 'x' }] },
  ])
    assert.match(await commit(other), /, but .* was reserved|has only/);
  assert.match(await commit({ os_type: null }), /without an OS/);
  assert.match(await commit(), /no image/);
  assert.deepEqual(seen(), [reserved]);
  fails = false;
  assert.equal(await commit(), 'n2');
  assert.deepEqual([seen(), leftovers(world)], [[{ ...reserved, forthcoming: undefined }], []]);
  assert.match(await commit(), /already exists; only a forthcoming/);
});

test('it gets other nodes, disks and NICs where there is room, and is made so', async () => {
  const { world, run, add } = setUp();
  const nodes = () =>
    world.state
      .list('disks')
      .find(({ mirror }) => mirror)
      ?.mirror?.nodes.map((uuid) => world.state.get('nodes', uuid)!.name);
  const modify = (more: object) =>
    run('SET_PARAMS', 'web', { ignore_ipolicy: true, wait_for_sync: true, ...more });
  await add('web', { forthcoming: true, pnode: 'n1' });
  await add('other', { forthcoming: true, pnode: 'n3', disk_template: 'sharedfile' });
  assert.match(await run('MOVE', 'web', { target_node: 'n3' }), /no suitable node/);
  assert.equal(await run('MOVE', 'web', { target_node: 'n2' }), 'null');
  await modify({ disk_template: 'mirror', remote_node: 'n3' });
  assert.deepEqual(nodes(), ['n2', 'n3']);
  assert.match(await run('FAILOVER', 'web'), /unreserved memory/);
  await run('REPLACE_DISKS', 'web', { mode: 'replace_new_secondary' });
  await run('FAILOVER', 'web');
  assert.deepEqual(nodes(), ['n1', 'n2']);
  assert.equal(await run('MIGRATE', 'other'), 'null');
  assert.equal(await run('SET_PARAMS', 'other', { pnode: 'n3' }), 'pnode,n3');
  assert.match(await modify({ beparams: { memory: 9000 } }), /no suitable node/);
  assert.match(await modify({ disks: [['add', -1, { size: '900t' }]] }), /no suitable node/);
  assert.match(await run('GROW_DISK', 'web', { disk: 0, amount: 2 ** 29 }), /no suitable node/);
  assert.match(await modify({ disks: [['detach', 0, {}]] }), /is only reserved/);
  await modify({ disks: [['add', -1, { size: 200 }]], nics: [['add', -1, {}]] });
  await modify({ disks: [['remove', 0, {}]] });
  await run('GROW_DISK', 'web', { disk: 0, amount: 56, wait_for_sync: true });
  assert.deepEqual([...new Set(world.calls.map(({ verb }) => verb))], ['node.check']);
  await run('REMOVE', 'other');
  assert.equal(
    await add('web', { commit: true, disk_template: 'mirror', disks: [{ size: 256 }], nics: [{}, {}] }),
    'n1',
  );
  assert.deepEqual(leftovers(world), []);
});

test('an import is reserved as its backup says, and fills a reservation that holds it', async () => {
  const { world, run, add } = setUp();
  const restore = (name: string, more: object) =>
    run('CREATE', name, { mode: 'import', src_node: 'n2', src_path: 'web', disks: [], nics: [], ...more });
  const restored = () => world.calls.filter(({ verb }) => verb === 'backup.restore').length;
  await add('web', { disks: [{ size: 256 }] });
  const how = { remove_instance: true, long_sleep: true, compress: 'gzip' };
  await runOp(world, { OP_ID: 'OP_BACKUP_EXPORT', instance_name: 'web', target_node: 'n2', ...how });
  assert.equal(await restore('web', { forthcoming: true, pnode: 'n3' }), 'n3');
  await add('small', { forthcoming: true });
  assert.match(await restore('small', { commit: true }), /the backup needs at least 256 MiB/);
  assert.equal(restored(), 0);
  assert.equal(await restore('web', { commit: true, compress: 'gzip' }), 'n3');
  assert.equal(restored(), 1);
});

test('a shared disk grows only as far as there is room, once it is made', async () => {
  const { run, add } = setUp();
  const grow = (amount: number) => run('GROW_DISK', 'web', { disk: 0, amount });
  await add('web', { disk_template: 'sharedfile', forthcoming: true });
  assert.equal(await grow(901), 'null');
  await add('web', { disk_template: 'sharedfile', disks: [], commit: true });
  assert.match(await grow(901), /has 900 MiB free for disks, but 901 MiB are needed/);
  assert.equal(await grow(900), 'null');
});
