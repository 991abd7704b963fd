/** Forthcoming instances: what they hold, what leaves them alone, and how they are made. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createFakeWorld, type Hooks, leftovers } from '../fake-world.ts';
import { lead, runOp } from '../test-harness.ts';
import { NodeCallError } from '../types.ts';

const usual = { mode: 'create', disk_template: 'file', disks: [{ size: 128 }], nics: [{}], os_type: 'noop' };

function setUp(hooks: Hooks = {}) {
  const world = createFakeWorld();
  lead(world, 1, hooks);
  const run = async (op: string, instance_name: string, more = {}) =>
    String(await runOp(world, { OP_ID: `OP_INSTANCE_${op}`, instance_name, ...more }));
  const add = (name: string, more = {}) =>
    run('CREATE', name, { ...usual, beparams: { memory: 3000 }, ...more });
  return { world, run, add };
}

test('a reservation holds name and room, and no host does anything for it', async () => {
  const { world, run, add } = setUp();
  const forthcoming = true;
  assert.match(
    await add('big', { forthcoming, pnode: 'n1', disks: [{ size: '900t' }], ignore_ipolicy: true }),
    /of disk that is not reserved/,
  );
  const nodes = await Promise.all(['a', 'b', 'c'].map((name) => add(name, { forthcoming })));
  assert.deepEqual(nodes.toSorted(), ['n1', 'n2', 'n3']);
  assert.match(await add('a'), /there is an instance a already/);
  assert.match(await add('d'), /no node will do/);
  assert.match(await add('d', { pnode: 'n1' }), /of memory that is not reserved/);
  for (const op of ['STARTUP', 'FAILOVER', 'REINSTALL', 'RECREATE_DISKS'])
    assert.match(await run(op, 'a'), /is forthcoming/);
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
    assert.match(await commit(other), /as it was reserved/);
  assert.match(await commit({ os_type: null }), /without an OS/);
  assert.match(await commit(), /no image/);
  assert.deepEqual(seen(), [reserved]);
  fails = false;
  assert.equal(await commit(), 'n2');
  assert.deepEqual([seen(), leftovers(world)], [[{ ...reserved, forthcoming: undefined }], []]);
  assert.match(await commit(), /is made already/);
});
