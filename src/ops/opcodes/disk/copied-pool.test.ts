import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { poolOnNode } from '../../../config/storage/pools.ts';
import { addVault } from '../../testing/backup-scenarios.ts';
import { fakeBackupAnswer } from '../../testing/fake-backups.ts';
import { createFakeWorld, node_uuid } from '../../testing/fake-world.ts';
import { lead, runOp } from '../../testing/harness.ts';
import { create } from '../../testing/scenario.ts';
import { addProd, deliver, receive, replicaOf, sentDisk } from '../../testing/standby-scenarios.ts';
import type { OpInput } from '../../types.ts';
import type { StoredBackup } from '../../verbs/backup-verbs.ts';
import { withBackupParams } from '../backup/instance-import.ts';
import { isDifference } from '../site/standby/differences.ts';

const stored = fakeBackupAnswer('backup.find', 'web') as StoredBackup;

function start(t: TestContext) {
  const world = createFakeWorld();
  world.apply({ type: 'cluster-set', time: 1, changes: { enabled_disk_templates: ['file', 'sharedfile'] } });
  for (const name of ['fast', 'bulk'])
    world.apply({
      type: 'pool-add',
      time: 1,
      pool: { uuid: name, name, kind: 'dir', location: `/pools/${name}`, nodes: null },
    });
  t.after(lead(world, 1).stop);
  const { state } = world;
  /** Runs the opcode, and returns the pools of the instance's disks, or the error. */
  async function poolsAfter(name: string, op: OpInput): Promise<string> {
    const result = await runOp(world, op);
    if (state.list('jobs').at(-1)?.status !== 'success') return String(result);
    const { disks, owner } = state.find('instances', `name ${name}`)[0]!;
    return disks.map((uuid) => poolOnNode(state, state.get('disks', uuid)!, owner.node)?.name).join();
  }
  return { world, poolsAfter };
}

const web = {
  ...create,
  instance_name: 'web',
  disk_template: 'file',
  start: false,
  disks: [{ size: 128, pool: 'fast' }, { size: 128 }],
};

test('state disks and added disks follow the first disk, unless they name a pool', async (t) => {
  const { world, poolsAfter } = start(t);
  world.apply({ type: 'cluster-set', time: 1, changes: { enabled_hypervisors: ['kvm'] } });
  assert.equal(
    await poolsAfter('web', { ...web, hypervisor: 'kvm', hvparams: { uefi: true } }),
    'fast,default-dir,fast',
  );
  const disks = [
    ['add', -1, { size: 128 }],
    ['add', -1, { size: 128, pool: 'bulk' }],
  ];
  const modify = { OP_ID: 'OP_INSTANCE_SET_PARAMS', instance_name: 'web', disks, hvparams: { tpm: true } };
  assert.equal(await poolsAfter('web', modify), 'fast,default-dir,fast,bulk,fast,fast');
});

test('a clone keeps the pool of each disk, or takes a mapping', async (t) => {
  const { poolsAfter } = start(t);
  await poolsAfter('web', web);
  const clone = (new_name: string, params: object) =>
    poolsAfter(new_name, {
      OP_ID: 'OP_INSTANCE_CLONE',
      instance_name: 'web',
      new_name,
      start: false,
      ...params,
    });
  assert.equal(await clone('a', {}), 'fast,default-dir');
  assert.equal(await clone('b', { pool: 'bulk', pool_map: { 'default-dir': 'fast' } }), 'bulk,fast');
  assert.equal(await clone('c', { disk_template: 'sharedfile' }), 'default-shared-dir,default-shared-dir');
  assert.match(await clone('d', { pool: 'slow' }), /there is no storage pool "?slow/);
  assert.match(await clone('e', { pool_map: { fats: 'bulk' } }), /fats"? cannot be mapped/);
});

test('a restore keeps a pool that exists, and names the options for a missing one', async (t) => {
  const { world, poolsAfter } = start(t);
  addVault(world);
  function restore(new_name: string, pool: string, params: object = {}): Promise<string> {
    const settings = { ...stored.settings, disk_template: 'file', disks: [{ ...sentDisk(1, 128), pool }] };
    world.backup_answers = { 'backup.find': { ...stored, settings } };
    return poolsAfter(new_name, {
      OP_ID: 'OP_BACKUP_RESTORE',
      instance_name: 'web',
      target: 'vault',
      new_name,
      ...params,
    });
  }
  assert.equal(await restore('a', 'fast'), 'fast');
  assert.match(await restore('b', 'ssd'), /no storage pool "?ssd.*--pool-map/);
  assert.equal(await restore('c', 'ssd', { pool_map: { ssd: 'bulk' } }), 'bulk');
  assert.equal(await restore('d', 'ssd', { default_storage: true }), 'default-dir');
});

test('an import takes the name of a pool from the export, but not its location', (t) => {
  const { world } = start(t);
  world.apply({
    type: 'pool-add',
    time: 1,
    pool: { uuid: 'slow', name: 'slow', kind: 'vg', location: 'hdd', nodes: null },
  });
  function imported(pool: string, choice: object, params = {}) {
    const disks = [{ ...sentDisk(1, 128), pool, params: { vg: 'theirs', stripes: 2 } }];
    const backup = { ...stored.settings, disk_template: 'plain', disks };
    return withBackupParams(
      world.state,
      [{ size_mib: 128, mode: 'rw', name: null, params }],
      backup,
      'plain',
      choice,
    )[0]!.params;
  }
  assert.deepEqual(imported('slow', {}), { stripes: 2, pool: 'slow' });
  assert.deepEqual(imported('gone', { pool: 'slow' }), { stripes: 2, pool: 'slow' });
  assert.deepEqual(imported('gone', {}, { vg: 'ours' }), { stripes: 2, vg: 'ours' });
  assert.throws(() => imported('fast', {}), /for disk template plain.*--pool NAME/);
});

test('a standby takes the mapped pools, and is still updated when a pool is missing', async (t) => {
  const { world, poolsAfter } = start(t);
  addProd(world);
  const map = (ssd: string) =>
    world.apply({ type: 'site-set', time: 1, name: 'prod', changes: { pools: { ssd } } });
  assert.throws(() => map('typo'), /no storage pool/);
  map('fast');
  function send(point: number, pools: readonly string[]): Promise<string> {
    deliver(world, point, {
      disk_template: 'file',
      disks: pools.map((pool, at) => ({ ...sentDisk(at, 128), pool })),
    });
    return poolsAfter('web', receive);
  }
  assert.equal(await send(1, ['ssd', 'bulk']), 'fast,bulk');
  assert.equal(await send(2, ['tape', 'bulk', 'tape', 'bulk']), 'fast,bulk,fast,bulk');
  const { warnings = [] } = replicaOf(world);
  assert.match(String(warnings.filter((text) => !isDifference(text))), /tape.*--pool-map/);
});

test('a standby is rebuilt in its pool, or in the default pool if only its dead host had that', async (t) => {
  for (const [nodes, expected] of [
    [null, 'fast'],
    [[node_uuid(1)], 'default-dir'],
  ] as const) {
    const { world, poolsAfter } = start(t);
    addProd(world);
    const settings = { disk_template: 'file', disks: [{ ...stored.settings.disks[0]!, pool: 'fast' }] };
    world.apply({ type: 'pool-set', time: 1, name: 'fast', nodes: [node_uuid(1)] });
    deliver(world, 1, settings);
    assert.equal(await poolsAfter('web', receive), 'fast');
    world.apply({ type: 'pool-set', time: 1, name: 'fast', nodes });
    deliver(world, 2, settings);
    world.evidence.set(node_uuid(1), { kind: 'horizon', text: 'no heartbeat' });
    world.apply({ type: 'node-set', time: 1, uuid: node_uuid(1), changes: { offline: true } });
    assert.equal(await poolsAfter('web', receive), expected);
  }
});

test('a mirrored disk in a volume group can be detached, although its copy is a file', async (t) => {
  const { world, poolsAfter } = start(t);
  world.apply({
    type: 'cluster-set',
    time: 1,
    changes: { enabled_disk_templates: ['mirror', 'file', 'plain'], volume_group_name: 'xenvg' },
  });
  world.apply({
    type: 'pool-add',
    time: 1,
    pool: { uuid: 'slow', name: 'slow', kind: 'vg', location: 'hdd', nodes: null },
  });
  const disk = { size: 128, pool: 'slow' };
  const mirrored = {
    ...web,
    disk_template: 'mirror',
    pnode: 'n1',
    snode: 'n2',
    wait_for_sync: false,
    disks: [disk, disk],
  };
  assert.equal(await poolsAfter('web', mirrored), 'slow,slow');
  assert.equal(
    await poolsAfter('web', {
      OP_ID: 'OP_INSTANCE_SET_PARAMS',
      instance_name: 'web',
      disks: [['detach', 1, {}]],
    }),
    'slow',
  );
});

test('a clone of a mirror keeps its disks in two different default pools', async (t) => {
  const { world, poolsAfter } = start(t);
  world.apply({
    type: 'cluster-set',
    time: 1,
    changes: { enabled_disk_templates: ['mirror', 'plain'], volume_group_name: 'xenvg' },
  });
  const pair = { pnode: 'n1', snode: 'n2', wait_for_sync: false, start: false };
  const disks = ['default-dir', 'default-vg'].map((pool) => ({ size: 128, pool }));
  await poolsAfter('web', { ...web, ...pair, disk_template: 'mirror', disks });
  const clone = { OP_ID: 'OP_INSTANCE_CLONE', instance_name: 'web', new_name: 'a', ...pair };
  assert.equal(await poolsAfter('a', clone), 'default-dir,default-vg');
});
