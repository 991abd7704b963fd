import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mayBeDamaged } from '../../../config/snapshots/snapshots.ts';
import { verified } from '../../../node/services/problems/testing/verify.ts';
import { createFakeWorld, leftovers } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { addSnapshot } from '../../testing/snapshot-scenarios.ts';
import { NodeCallError } from '../../types.ts';
import { defaultSnapshotName } from './snapshot-create.ts';

/** The instance `web` on node 1 has the snapshot `first`. Verbs in `failing` fail. */
function setUp(template: string, up = false) {
  const world = createFakeWorld();
  const failing = new Set<string>();
  lead(world, 1, {
    call({ verb }) {
      if (failing.has(verb)) throw new NodeCallError('failed', 'no space');
    },
  });
  world.addInstance('web', { template, up });
  addSnapshot(world, template === 'mirror' ? ['node-1', 'node-2'] : ['node-1']);
  const run = async (op: string, more: object = {}) =>
    String(await runOp(world, { OP_ID: `OP_${op}`, instance_name: 'web', ...more }));
  const copies = () => world.state.get('snapshots', 'snapshot-1')?.copies;
  const findings = () => verified(world.state, { codes: ['EINSTANCEMISSINGDISK'] }).join();
  return { world, failing, run, copies, findings };
}
const first = { snapshot_name: 'first' };

test('a default name is unique', () => {
  assert.equal(defaultSnapshotName(86_461, []), 'snap-19700102-000101');
  assert.equal(defaultSnapshotName(0, ['snap-19700101-000000']), 'snap-19700101-000000-2');
});

test('wrong requests are refused, and a failed snapshot leaves nothing', async () => {
  const { world, failing, run } = setUp('mirror', true);
  assert.match(await run('SNAPSHOT_CREATE', first), /already has a snapshot first/);
  assert.match(await run('SNAPSHOT_CREATE', { snapshot_name: '../a' }), /invalid snapshot name/);
  assert.match(await run('SNAPSHOT_REMOVE', { snapshot_name: 'b' }), /has no snapshot "b"/);
  assert.match(await run('SNAPSHOT_ROLLBACK', first), /stop it first/);
  failing.add('snapshot.take');
  assert.match(await run('SNAPSHOT_CREATE'), /no space/);
  assert.deepEqual([world.state.count('snapshots'), leftovers(world)], [1, []]);
});

test('a snapshot succeeds if the secondary cannot write its copy, and verify reports that', async () => {
  const { world, failing, run, findings } = setUp('mirror', true);
  failing.add('snapshot.copy');
  assert.equal(await run('SNAPSHOT_CREATE', { snapshot_name: 'second' }), 'second');
  assert.match(findings(), /snapshot second has no copy on node/);
  assert.deepEqual(leftovers(world), []);
});

test('after a failed rollback the instance cannot start until one succeeds', async () => {
  const { world, failing, run } = setUp('mirror');
  failing.add('snapshot.restore');
  assert.match(await run('SNAPSHOT_ROLLBACK', first), /no space/);
  assert.deepEqual(world.state.get('disks', 'disk-web')?.mirror?.in_sync, ['node-1']);
  for (const [op, more] of [
    ['INSTANCE_STARTUP', { no_remember: true }],
    ['INSTANCE_CLONE', { new_name: 'b' }],
    ['SNAPSHOT_CREATE', {}],
  ] as const)
    assert.match(await run(op, more), /the rollback to snapshot first has not finished/);
  const up = {
    type: 'instance-set',
    time: 1,
    uuid: 'inst-web',
    if_epoch: null,
    changes: { admin_state: 'up' },
  } as const;
  assert.throws(() => world.apply(up), /has not finished/);
  failing.clear();
  assert.deepEqual([await run('SNAPSHOT_ROLLBACK', first), await run('INSTANCE_STARTUP')], ['null', 'null']);
});

test('changes that would separate disks from their snapshots are refused', async () => {
  const { world, run } = setUp('file');
  const refusal = /because it has snapshots; remove them first: skein snapshot remove web first$/;
  assert.match(await run('INSTANCE_SET_PARAMS', { disk_template: 'sharedfile' }), refusal);
  assert.doesNotMatch(await run('INSTANCE_SET_PARAMS', { disks: [['add', -1, { size: 128 }]] }), /snapshot/);
  for (const verb of ['remove', 'detach'])
    assert.match(await run('INSTANCE_SET_PARAMS', { disks: [[verb, 0, {}]] }), refusal);
  assert.match(await run('INSTANCE_SET_PARAMS', { disks: [['remove', 1, {}]] }), /remove$/);
  assert.throws(
    () => world.apply({ type: 'cluster-set', time: 1, changes: { feature_level: 2 } }),
    /snapshots/,
  );
  await run('INSTANCE_REMOVE');
  assert.deepEqual([world.state.count('snapshots'), leftovers(world)], [0, []]);
});

test('snapshots follow a new secondary node, and the old one keeps them until that has worked', async () => {
  const { world, failing, run, copies, findings } = setUp('mirror', true);
  failing.add('snapshot.copy');
  assert.equal(
    await run('INSTANCE_REPLACE_DISKS', { mode: 'replace_new_secondary', remote_node: 'n3' }),
    'null',
  );
  assert.deepEqual(copies(), { 'node-1': 'complete', 'node-2': 'complete' });
  assert.match(findings(), /snapshot first has no copy on node n3/);
  failing.clear();
  world.nodes.get('node-1')!.disks.delete('volume-1');
  await run('INSTANCE_REPLACE_DISKS', { mode: 'replace_auto' });
  assert.deepEqual([copies(), findings()], [{ 'node-1': 'complete', 'node-3': 'complete' }, '']);
  const holders = [...world.nodes].filter(([, { disks }]) => disks.has('volume-1')).map(([uuid]) => uuid);
  assert.deepEqual(holders, ['node-1', 'node-3']);
  await run('INSTANCE_REPLACE_DISKS', { mode: 'replace_new_secondary', remote_node: 'n2' });
  assert.deepEqual(copies(), { 'node-1': 'complete', 'node-2': 'complete' });
});

test('a node can be removed unless a snapshot would be lost with it', async () => {
  const { world, copies } = setUp('file');
  const set = (node: string, status: 'complete' | 'stale') =>
    world.apply({ type: 'snapshot-copy', time: 1, uuid: 'snapshot-1', node, status });
  const remove = (uuid: string) => world.apply({ type: 'node-remove', time: 1, uuid });
  assert.throws(() => set('node-1', 'stale'), /has the only copy/);
  for (const node of ['node-2', 'node-3']) set(node, 'complete');
  set('node-1', 'stale');
  remove('node-2');
  assert.deepEqual(copies(), { 'node-3': 'complete' });
  assert.throws(() => remove('node-3'), /skein snapshot remove web first/);
});

test('a clone has new addresses from the same pools', async () => {
  const { world, run } = setUp('sharedfile');
  const network = { network_name: 'lan', network: '192.0.2.0/24', network6: '2001:db8::/64' };
  await runOp(world, { OP_ID: 'OP_NETWORK_ADD', ...network });
  await runOp(world, {
    OP_ID: 'OP_NETWORK_CONNECT',
    network_name: 'lan',
    group_name: 'default',
    network_mode: 'bridged',
    network_link: 'br0',
  });
  await run('INSTANCE_SET_PARAMS', {
    nics: [
      ['add', -1, { network: 'lan', ip: 'pool4+pool6' }],
      ['add', -1, { ip: '198.51.100.7' }],
    ],
  });
  assert.equal(await run('INSTANCE_CLONE', { new_name: 'copy', pnode: 'n2', ...first }), 'n2');
  const [[pool, fixed] = [], [own] = []] = ['copy', 'web'].map(
    (name) => world.state.find('instances', `name ${name}`)[0]!.nics,
  );
  assert.match(`${pool?.ip} ${pool?.more_ips} ${fixed?.ip}`, /^192\.0\.2\.\d+ 2001:db8:\S+ null$/);
  assert.ok(pool!.ip !== own!.ip && pool!.mac !== own!.mac && pool!.more_ips![0] !== own!.more_ips![0]);
});

test('a snapshot that was copied from a running guest below feature level 4 is used only with a warning', async () => {
  const { world, run } = setUp('file');
  const warnings = () =>
    JSON.stringify(world.state.list('jobs')).match(/snapshot first may be damaged/g)?.length ?? 0;
  await run('SNAPSHOT_ROLLBACK', first);
  assert.equal(warnings(), 0);
  // A downgrade drops the snapshot's field `one_instant`, because the earlier release does not know it.
  for (const feature_level of [3, 4])
    world.apply({ type: 'cluster-set', time: 2, changes: { feature_level } });
  assert.equal(await run('SNAPSHOT_ROLLBACK', first), 'null');
  await run('INSTANCE_CLONE', { ...first, new_name: 'copy', start: false });
  assert.deepEqual([warnings(), world.state.count('instances')], [2, 2]);

  const old = world.state.get('snapshots', 'snapshot-1')!;
  const others = [{ method: 'native' }, { consistency: 'stopped' }, { consistency: 'frozen' }] as const;
  assert.deepEqual(
    others.map((other) => mayBeDamaged({ ...old, ...other })),
    [false, false, true],
  );
});
