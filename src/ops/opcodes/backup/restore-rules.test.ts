import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput, Params } from '../../../config/model.ts';
import { addVault } from '../../testing/backup-scenarios.ts';
import { fake_backup_id, fakeBackupAnswer } from '../../testing/fake-backups.ts';
import { createFakeWorld, type FakeWorld } from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';
import type { StoredBackup } from '../../verbs/backup-verbs.ts';
import type { InstanceBackup } from '../../verbs/export-verbs.ts';
import { matchDisks } from '../disk/match-disks.ts';
import { restoredDisks, type Trust } from './restore-disks.ts';

const of_web = { instance_name: 'web', target: 'vault' };
const restore = { OP_ID: 'OP_BACKUP_RESTORE', ...of_web };
const stored = fakeBackupAnswer('backup.find', 'web') as StoredBackup;

function newWorld(): FakeWorld {
  const world = createFakeWorld();
  addVault(world);
  return world;
}

let term = 0;

/**
 * Runs an opcode, and returns its status, result and log as text.
 * @param answers Overrides the answers of the fake nodes.
 */
async function run(
  world: FakeWorld,
  op: OpInput,
  answers: Readonly<Record<string, unknown>> = {},
): Promise<string> {
  world.backup_answers = answers;
  const engine = lead(world, ++term);
  const [id] = world.submit([op]);
  await settle(world, () => ended(world, id!));
  engine.stop();
  const { status, ops } = world.job(id!);
  return `${status} ${JSON.stringify([ops[0]!.result, ops[0]!.log])}`;
}

const named = (world: FakeWorld, name: string) => world.state.find('instances', `name ${name}`)[0]!;
const called = (world: FakeWorld, verb: string): boolean => world.calls.some((call) => call.verb === verb);
const saved = (changes: Partial<InstanceBackup>): StoredBackup => ({
  ...stored,
  settings: { ...stored.settings, ...changes },
});

test("another instance's backup overwrites disks only on request, also through a node of an earlier release", async () => {
  const { owner: _owner, ...of_old_node } = stored;
  for (const found of [stored, of_old_node]) {
    const world = newWorld();
    world.addInstance('web', { up: false });
    assert.match(await run(world, restore, { 'backup.find': found }), /^error.*--other-instance/);
    assert.deepEqual([named(world, 'web').overwritten_by, called(world, 'backup.load')], [undefined, false]);
    assert.match(
      await run(world, { ...restore, other_instance: true }, { 'backup.find': found }),
      /^success/,
    );
  }
  const world = newWorld();
  world.addInstance('web', { up: false });
  const disks = [{ ...stored.settings.disks[0]!, uuid: 'disk-web' }];
  const own = { ...of_old_node, settings: { ...stored.settings, disks } };
  assert.match(await run(world, restore, { 'backup.find': own }), /^success/);
});

test("another instance's backup is deleted only on request", async () => {
  const world = newWorld();
  world.addInstance('web');
  const answers = { 'backup.list': fakeBackupAnswer('backup.list', 'web') };
  const remove = { OP_ID: 'OP_BACKUP_DELETE', ...of_web, ids: [fake_backup_id] };
  assert.match(await run(world, remove, answers), /^error.*another instance/);
  assert.equal(called(world, 'backup.delete'), false);
  assert.match(await run(world, { ...remove, other_instance: true }, answers), /^success/);
});

test('a restored instance owns earlier backups only under the removed instance’s name', async () => {
  const world = newWorld();
  await run(world, { ...restore, new_name: 'copy' });
  await run(world, { ...restore, new_name: 'web' });
  assert.deepEqual(
    [named(world, 'copy').original_uuid, named(world, 'web').original_uuid],
    [undefined, 'gone'],
  );
  await run(world, {
    OP_ID: 'OP_INSTANCE_RENAME',
    instance_name: 'web',
    new_name: 'shop',
    name_check: false,
    ip_check: false,
  });
  await run(world, { ...restore, new_name: 'web' });
  assert.deepEqual(
    [named(world, 'shop').original_uuid, named(world, 'web').original_uuid],
    ['gone', undefined],
  );
});

test('nothing is pruned in a duplicate target, or for an instance that has lost its name', async () => {
  const world = newWorld();
  const uuid = world.addInstance('web');
  const [entry] = fakeBackupAnswer('backup.list', 'web', uuid) as object[];
  const answers = { 'backup.list': [entry, { ...entry, id: '20260302T021500Z-b07e52', time: 2 }] };
  const prune = { OP_ID: 'OP_BACKUP_PRUNE', ...of_web, keep_last: 1 };
  assert.match(await run(world, { ...prune, if_instance: 'former' }, answers), /^success \[\[\]/);
  assert.ok((await run(world, { ...prune, if_instance: uuid }, answers)).includes(fake_backup_id));

  const place = { kind: 'shared', location: '/srv/vault' } as const;
  assert.match(
    await run(world, { OP_ID: 'OP_BACKUP_TARGET_ADD', target: 'archive', ...place }),
    /^error.*already has this location/,
  );
  world.apply({
    type: 'backup-target-add',
    time: 1,
    target: { name: 'archive', ...place, node: null, timeout_s: 1 },
  });
  assert.match(await run(world, prune, answers), /^success \[\[\].*have the same location/);
});

test('a restore needs no image, ISO or OS definition', async () => {
  const world = newWorld();
  const found = saved({ os: 'missing', osparams: { 'os-image': 'base', 'os-iso': 'installer' } });
  assert.match(
    await run(world, { ...restore, new_name: 'web' }, { 'backup.find': found }),
    /^success.*drive is empty/,
  );
  assert.deepEqual(named(world, 'web').osparams, { 'os-image': 'base' });
  assert.match(await run(world, { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web' }), /^success/);
});

test('a disk keeps its own parameters, and those that select storage need trust', () => {
  const world = createFakeWorld();
  const { state } = world;
  world.apply({ type: 'cluster-set', time: 1, changes: { volume_group_name: 'xenvg' } });
  const restored = (
    template: string,
    params: Params,
    trust: Partial<Trust> = {},
    inherited: string[] = [],
  ) => {
    const { settings } = saved({
      disk_template: template,
      disks: [{ ...stored.settings.disks[0]!, params }],
    });
    const asked = { trust_settings: false, default_storage: false, ...trust };
    return restoredDisks(state, { settings, inherited_params: [inherited] }, template, undefined, asked)[0]!
      .params;
  };
  const blue = { pool: 'rbd', namespace: 'blue', 'user-id': 'blue', 'total-iops': 5 };
  assert.throws(() => restored('rbd', blue), /\(namespace="blue", user-id="blue"\).*--trust-settings/);
  assert.deepEqual(restored('rbd', blue, { trust_settings: true }), blue);
  assert.deepEqual(restored('rbd', blue, { default_storage: true }), { 'total-iops': 5 });
  assert.equal(restored('rbd', { pool: 'of-the-old-cluster' }, {}, ['pool']), undefined);
  assert.deepEqual(restored('drbd', { protocol: 'A' }), { protocol: 'A' });
  assert.throws(() => restored('drbd', { metavg: 'fast' }), /metavg/);
  const of_cluster = { vg: 'xenvg', metavg: 'xenvg' };
  assert.deepEqual(restored('drbd', of_cluster), of_cluster);
  assert.equal(restored('drbd', { vg: 'old', metavg: 'old' }, {}, ['vg', 'metavg']), undefined);
  assert.throws(() => restored('ext', { provider: 'san', lun: 7 }), /provider="san", lun=7/);
});

test('a disk that the guest did not have yet is left alone', () => {
  const [had, added] = [
    { uuid: 'had', size: 8 },
    { uuid: 'added', size: 8 },
  ];
  assert.deepEqual(matchDisks([had], [added, had], { pending: ['added'] }), [1]);
  assert.throws(() => matchDisks([had], [added, had]), /has 1 disk, but the instance has 2/);
  // A disk that was added after the backup is not matched to one that has been removed since.
  const removed = { uuid: 'removed', size: 8 };
  assert.throws(
    () => matchDisks([had, removed], [had, added], { pending: ['added'] }),
    /has 1, not counting 1 that/,
  );
});

test('a job that has locked the folder of a former name does not use the new one', async () => {
  const world = newWorld();
  const of_uuid = { instance_name: world.addInstance('web', { up: false }), target: 'vault' };
  const rename = {
    OP_ID: 'OP_INSTANCE_RENAME',
    instance_name: 'web',
    new_name: 'shop',
    name_check: false,
    ip_check: false,
  };
  const [id] = world.submit([rename, { OP_ID: 'OP_BACKUP_DELETE', ...of_uuid, ids: [fake_backup_id] }]);
  const engine = lead(world, ++term);
  await settle(world, () => ended(world, id!));
  engine.stop();
  assert.match(JSON.stringify(world.job(id!).ops[1]!.result), /shop was renamed/);
  assert.equal(called(world, 'backup.delete'), false);
});

test('the copy that a verification boots has no ISO, and boots from its disk', async () => {
  const world = newWorld();
  world.apply({ type: 'cluster-set', time: 1, changes: { enabled_hypervisors: ['fake', 'kvm'] } });
  const found = saved({
    hypervisor: 'kvm',
    hvparams: { boot_order: 'cdrom', cdrom_image_path: '/srv/installer.iso' },
  });
  const verify = { OP_ID: 'OP_BACKUP_VERIFY', ...of_web, boot: true, trust_settings: true };
  let hvparams: Params | undefined;
  world.onApplied(() => {
    hvparams ??= named(world, 'verify.web')?.hvparams;
  });
  assert.match(await run(world, verify, { 'backup.find': found }), /^success/);
  assert.deepEqual([hvparams?.['boot_order'], hvparams?.['cdrom_image_path']], ['disk', '']);
});

test('a cluster of one node suggests another template for a mirrored instance', async () => {
  const world = createFakeWorld(1);
  addVault(world);
  const answers = { 'backup.find': saved({ disk_template: 'mirror' }) };
  assert.match(await run(world, { ...restore, new_name: 'web' }, answers), /^error.*-t file/);
  assert.match(await run(world, { ...restore, new_name: 'web', disk_template: 'file' }, answers), /^success/);
});

test('a local VNC port is closed unless the backup is trusted, and any other address is refused', async () => {
  const world = newWorld();
  await run(world, { OP_ID: 'OP_CLUSTER_SET_PARAMS', enabled_hypervisors: ['fake', 'kvm'] });
  const restoreAs = (new_name: string, vnc_bind_address: string, trust_settings = false): Promise<string> =>
    run(
      world,
      { ...restore, new_name, trust_settings },
      { 'backup.find': saved({ hypervisor: 'kvm', hvparams: { vnc_bind_address } }) },
    );
  assert.match(await restoreAs('closed', '127.0.0.1'), /^success.*VNC port/);
  assert.deepEqual(named(world, 'closed').hvparams, {
    sandbox: true,
    vnc_bind_address: '',
    usb_mouse: 'tablet',
  });
  assert.doesNotMatch(await restoreAs('trusted', '127.0.0.1', true), /VNC port/);
  assert.equal(named(world, 'trusted').hvparams['vnc_bind_address'], '127.0.0.1');
  for (const address of ['0.0.0.0', '/run/vnc'])
    assert.match(await restoreAs('open', address), /^error.*--trust-settings/);
});

test("the backups of an instance's new project do not displace those of its former one", async () => {
  const world = newWorld();
  const [entry] = fakeBackupAnswer('backup.list', 'web', world.addInstance('web')) as object[];
  const backups = [undefined, 'shop', 'blog', 'blog'].map((project, time) => ({
    ...entry,
    id: `20260302T021500Z-00000${time}`,
    time,
    ...(project && { project }),
  }));
  assert.match(
    await run(world, { OP_ID: 'OP_BACKUP_PRUNE', ...of_web, keep_last: 1 }, { 'backup.list': backups }),
    /^success \[\["20260302T021500Z-000002"\]/,
  );
});

test('pruning leaves the unreadable backups of a removed instance alone', async () => {
  const world = newWorld();
  const backups = [0, 1].map((time) => ({
    id: `20260302T021500Z-00000${time}`,
    time,
    instance_uuid: '',
    problem: 'its manifest is not valid',
  }));
  assert.match(
    await run(world, { OP_ID: 'OP_BACKUP_PRUNE', ...of_web, keep_last: 1 }, { 'backup.list': backups }),
    /^success \[\[\]/,
  );
  assert.equal(called(world, 'backup.delete'), false);
});

test('a cluster below level 6 restores a newer backup, and names the parameters that it leaves out', async () => {
  const world = newWorld();
  world.apply({ type: 'cluster-set', time: 1, changes: { enabled_hypervisors: ['kvm'], feature_level: 5 } });
  const found = saved({ hypervisor: 'kvm', hvparams: { vmgenid: true, nic_type: 'e1000' } });
  assert.match(
    await run(world, { ...restore, new_name: 'copy' }, { 'backup.find': found }),
    /^success.*feature level: vmgenid/,
  );
  assert.equal(named(world, 'copy').hvparams['nic_type'], 'e1000');
});
