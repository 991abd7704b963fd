import assert from 'node:assert/strict';
import { test } from 'node:test';
import { toGanetiTemplate } from '../../../config/disk-templates.ts';
import { readDrbdId, shownLogicalId, withReplicaOn } from '../../../config/disks/drbd.ts';
import { withOwnTemplates } from '../../../config/disks/template-aliases.ts';
import { isProtected } from '../../../config/ha/protected.ts';
import type { OpInput } from '../../../config/model.ts';
import { createFakeWorld, enableDrbd, type FakeWorld } from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';
import { checkDrbdParams } from './drbd-disks.ts';

/** Runs one job for each opcode, all at once, and returns 'success' or the error of each. */
async function run(world: FakeWorld, ...ops: readonly OpInput[]): Promise<readonly string[]> {
  const engine = lead(world, 1);
  const ids = ops.map((op) => world.submit([op])[0]!);
  await settle(world, () => ids.every((id) => ended(world, id)));
  engine.stop();
  return ids
    .map((id) => world.job(id))
    .map(({ status, ops }) => (status === 'success' ? status : JSON.stringify(ops[0]!.result)));
}

const create = (instance_name: string, disk: object = {}): OpInput => ({
  OP_ID: 'OP_INSTANCE_CREATE',
  instance_name,
  mode: 'create',
  disk_template: 'drbd',
  os_type: 'noop',
  disks: [{ size: 128, ...disk }],
  nics: [],
  pnode: 'n1',
  snode: 'n2',
  wait_for_sync: false,
});

test('only its own parameter enables real DRBD, which then has its own disk parameters', async () => {
  const world = createFakeWorld();
  const set = async (more: object) => (await run(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', ...more }))[0]!;
  const templates = {
    vg_name: 'xenvg',
    enabled_disk_templates: ['sharedfile', 'file', 'diskless', 'mirror', 'drbd'],
  };
  assert.match(await set(templates), /drbd needs --drbd-enabled yes/);
  assert.equal(await set({ diskparams: { drbd: { 'resync-rate': 1 } } }), 'success');
  assert.match(await set({ diskparams: { drbd: { protocol: 'A' } } }), /mirror disk.*protocol/);
  assert.equal(
    await set({ ...templates, drbd_enabled: true, diskparams: { drbd: { protocol: 'A' } } }),
    'success',
  );
  assert.deepEqual(world.state.get('cluster', 'cluster')!.diskparams, {
    mirror: { 'resync-rate': 1 },
    drbd: { protocol: 'A' },
  });
  assert.match(await set({ drbd_enabled: false }), /drbd needs --drbd-enabled yes/);
});

test('drbd is another name for mirror until it is enabled', () => {
  const op = (name: string) => ({
    disk_template: name,
    enabled_disk_templates: [name],
    os_type: 'drbd',
    ipolicy: { 'disk-templates': [name] },
    instances: [{ disk_template: name }],
  });
  assert.deepEqual(withOwnTemplates(op('drbd'), {}), op('mirror'));
  assert.deepEqual(withOwnTemplates(op('drbd'), { drbd_enabled: true }), op('drbd'));
  assert.equal(withOwnTemplates({ ...op('drbd'), drbd_enabled: true }, {}).disk_template, 'drbd');
  assert.deepEqual(
    [{}, { drbd_enabled: true }].map((each) => toGanetiTemplate('mirror', each)),
    ['drbd', 'mirror'],
  );
});

test('concurrent jobs get different ports, and only protocol C fails over automatically', async () => {
  const world = createFakeWorld();
  enableDrbd(world);
  assert.deepEqual(await run(world, create('a', { protocol: 'A' }), create('c')), ['success', 'success']);
  const disks = world.state.list('disks');
  assert.equal(new Set(disks.map(({ logical_id }) => readDrbdId(logical_id).port)).size, 2);
  const cluster = world.state.get('cluster', 'cluster')!;
  const protection = disks.map((disk) => [
    disk.params?.['protocol'],
    isProtected(cluster, world.state.get('instances', disk.instance)!, [disk], null, 1, null),
  ]);
  assert.deepEqual(Object.fromEntries(protection), { A: false, C: true });
});

test('an entry with a port or minor that is in use is refused', () => {
  const world = createFakeWorld();
  const uuid = world.addInstance('web', { template: 'drbd', up: false });
  const {
    serial_no: _serial,
    ctime: _born,
    mtime: _changed,
    ...disk
  } = world.state.get('disks', 'disk-web')!;
  const { nodes } = readDrbdId(disk.logical_id);
  const add = (...numbers: readonly number[]) => {
    const mirror = { nodes, epoch: 1, since: 1, in_sync: [nodes[0]] };
    const added = { ...disk, uuid: 'new', mirror, logical_id: [...nodes, ...numbers, 'secret'] };
    return world.apply({ type: 'disks-set', time: 1, uuid, if_epoch: 1, disks: [disk, added] });
  };
  assert.throws(() => add(11_000, 1, 1), /DRBD port 11000 is used by another disk/);
  assert.throws(() => add(11_001, 1, 11_000), /DRBD minor 11000 on node .* is used by another disk/);
  assert.throws(() => add(11_001), /invalid logical_id/);
  add(11_001, 1, 1);
});

test('a restart on the same node leaves the secondary in sync', async () => {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'drbd', up: false });
  const { nodes } = world.state.get('disks', 'disk-web')!.mirror!;
  world.apply({ type: 'node-boot', time: 1, uuid: nodes[0]!, boot: 2 });
  assert.deepEqual(await run(world, { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web' }), ['success']);
  assert.deepEqual(world.state.get('disks', 'disk-web')!.mirror, {
    nodes,
    in_sync: nodes,
    epoch: 2,
    since: 1,
  });
});

test('the primary replica is replaced only on DRBD, and only from a secondary that is in sync', async () => {
  const world = createFakeWorld();
  world.addInstance('files', { template: 'mirror' });
  const uuid = world.addInstance('web', { template: 'drbd' });
  world.apply({
    type: 'mirror-alone',
    time: 1,
    uuid,
    if_epoch: 1,
    disks: [{ uuid: 'disk-web', if_epoch: 1 }],
  });
  const replace = (instance_name: string) => ({
    OP_ID: 'OP_INSTANCE_REPLACE_DISKS',
    instance_name,
    mode: 'replace_on_primary',
  });
  const [files, web] = await run(world, replace('files'), replace('web'));
  assert.match(files!, /only real DRBD supports this/);
  assert.match(web!, /secondary replica is not in sync/);
});

test('activate-disks names the DRBD device, and not the volume below it', async () => {
  const world = createFakeWorld();
  world.addInstance('web', { template: 'drbd', up: false });
  await run(world, { OP_ID: 'OP_INSTANCE_ACTIVATE_DISKS', instance_name: 'web' });
  assert.deepEqual(world.job(1).ops[0]!.result, [['n1', 'disk/0', '/dev/drbd11000']]);
});

test('a new secondary takes the place of the old one, and users never see the secret', () => {
  const id = ['a', 'b', 11_000, 0, 1, 'secret'];
  assert.deepEqual(withReplicaOn(id, 'c', 'a'), ['a', 'c', 11_000, 0, 11_000, 'secret']);
  assert.deepEqual(withReplicaOn(id, 'c', 'b'), ['c', 'b', 11_000, 11_000, 1, 'secret']);
  assert.deepEqual(shownLogicalId('drbd', id), ['a', 'b', 11_000, 0, 1, null]);
});

test('invalid disk parameters are refused', () => {
  checkDrbdParams({
    protocol: 'B',
    'disk-barriers': 'bf',
    metavg: '',
    'data-stripes': 2,
    'c-min-rate': 'default',
  });
  for (const wrong of [
    { protocol: 'D' },
    { 'disk-barriers': 'nb' },
    { 'disk-barriers': 'ff' },
    { metavg: '-x' },
    { 'meta-stripes': 0 },
    { 'c-max-rate': -1 },
  ])
    assert.throws(() => checkDrbdParams(wrong), /drbd disk parameter .* expected/);
});

test('the disk of a running guest does not grow while its replicas are out of sync', async () => {
  const world = createFakeWorld();
  enableDrbd(world);
  assert.deepEqual(await run(world, create('web')), ['success']);
  const [before] = world.state.list('disks');
  assert.equal(before!.mirror!.in_sync.length, 1);
  const grow = { OP_ID: 'OP_INSTANCE_GROW_DISK', instance_name: 'web', disk: 0, amount: 8 };
  assert.match((await run(world, grow))[0]!, /cannot grow while its replicas are out of sync/);
  assert.equal(world.state.get('disks', before!.uuid)!.size, 128);
});
