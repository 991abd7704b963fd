import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { OpInput } from '../../../config/model.ts';
import { addVault } from '../../testing/backup-scenarios.ts';
import {
  createFakeWorld,
  type FakeWorld,
  type Hooks,
  leftovers,
  node_uuid,
} from '../../testing/fake-world.ts';
import { ended, lead, settle } from '../../testing/harness.ts';
import { NodeCallError } from '../../types.ts';
import type { InstanceBackup } from '../../verbs/export-verbs.ts';
import { matchDisks } from '../disk/match-disks.ts';
import { hostSettings } from './restore-checks.ts';

const of_web = { instance_name: 'web', target: 'vault' };
const create = { OP_ID: 'OP_BACKUP_CREATE', ...of_web };
const restore = { OP_ID: 'OP_BACKUP_RESTORE', ...of_web };

function worldWithWeb(up: boolean): FakeWorld {
  const world = createFakeWorld();
  addVault(world);
  world.addInstance('web', { up });
  return world;
}

let term = 0;

async function run(world: FakeWorld, op: OpInput, hooks: Hooks = {}): Promise<string> {
  const engine = lead(world, ++term, hooks);
  const [id] = world.submit([op]);
  await settle(world, () => ended(world, id!));
  engine.stop();
  return `${world.job(id!).status} ${JSON.stringify(world.job(id!).ops[0]!.result)}`;
}

const failing = (verb: string): Hooks => ({
  call(call) {
    if (call.verb === verb) throw new NodeCallError('failed', 'the target is full');
  },
});
const status = (world: FakeWorld) => world.state.list('backup_status')[0];

test('a failed backup stays recorded with its error, beside the last success', async () => {
  const world = worldWithWeb(true);
  await run(world, create);
  assert.match(await run(world, create, failing('backup.create')), /^error/);
  assert.deepEqual([status(world)?.last, status(world)?.success?.job], ['failure', 1]);
  assert.match(status(world)!.failure!.error, /the target is full/);
  await run(world, create);
  assert.deepEqual([status(world)?.last, status(world)?.failure?.job], ['success', 2]);
  await run(world, { OP_ID: 'OP_INSTANCE_REMOVE', instance_name: 'web' });
  assert.equal(status(world), undefined);
});

test('the backup of a disk that is too large for the format fails before any data is copied', async () => {
  const world = worldWithWeb(true);
  const size = (64 << 20) + 1;
  world.apply({ type: 'disk-grow', time: 1, uuid: 'inst-web', if_epoch: 1, disk: 'disk-web', size });
  assert.match(await run(world, create, failing('backup.create')), /^error.*disk 0 .* at most 64 TiB/);
  assert.equal(status(world)?.last, 'failure');
});

test('format 2 of a target needs feature level 6, and prevents a downgrade', async () => {
  const world = createFakeWorld();
  addVault(world);
  const setFormat = (format: number) =>
    run(world, { OP_ID: 'OP_BACKUP_TARGET_SET_PARAMS', target: 'vault', format });
  const downgrade = () => run(world, { OP_ID: 'OP_CLUSTER_UPGRADE', level: 5 });
  assert.match(await setFormat(2), /^success/);
  assert.match(await downgrade(), /^error.*modify vault --format 1/);
  assert.match(await setFormat(1), /^success/);
  assert.ok(!('format' in world.state.get('backup_targets', 'vault')!));
  assert.match(await downgrade(), /^success/);
  assert.match(await setFormat(2), /^error.*needs feature level 6/);
  assert.match(await setFormat(1), /^success/);
});

test('a backup that is canceled, or whose target is offline, is recorded as failed', async () => {
  const world = worldWithWeb(true);
  const cancel: Hooks['call'] = () => {
    world.apply({ type: 'job-cancel', time: 2, job: 1 });
    throw new NodeCallError('canceled', 'canceled');
  };
  assert.match(await run(world, create, { call: cancel }), /^canceled/);
  assert.match(status(world)!.failure!.error, /canceled/);

  await run(world, { OP_ID: 'OP_BACKUP_TARGET_REMOVE', target: 'vault' });
  await run(world, {
    OP_ID: 'OP_BACKUP_TARGET_ADD',
    target: 'vault',
    kind: 'local',
    location: '/a',
    node_name: 'n3',
  });
  world.apply({ type: 'node-set', time: 1, uuid: node_uuid(3), changes: { offline: true } });
  assert.match(await run(world, create), /^error/);
  assert.match(status(world)!.failure!.error, /on node n3, which is offline/);
});

test('a guest starts after a restore that failed its check, but not after one that was interrupted', async () => {
  const start = { OP_ID: 'OP_INSTANCE_STARTUP', instance_name: 'web' };
  const checked = worldWithWeb(false);
  assert.match(await run(checked, restore, failing('backup.verify')), /^error/);
  assert.match(await run(checked, start), /^success/);

  const interrupted = worldWithWeb(false);
  await run(interrupted, restore, failing('backup.load'));
  assert.match(await run(interrupted, start), /^error.*the restore of backup/);
  await run(interrupted, restore);
  assert.match(await run(interrupted, start), /^success/);
});

test('a copy that does not boot is removed', async () => {
  const world = worldWithWeb(true);
  const verify = { OP_ID: 'OP_BACKUP_VERIFY', ...of_web, boot: true, pnode: 'n2' };
  assert.match(await run(world, verify, failing('backup.await-boot')), /^error.*await-boot/);
  assert.deepEqual([world.state.count('instances'), leftovers(world)], [1, []]);
});

test('a test copy causes no warning about the instance policy', async () => {
  const world = worldWithWeb(true);
  const policy = { OP_ID: 'OP_CLUSTER_SET_PARAMS', ipolicy: { 'disk-templates': ['diskless'] } };
  assert.match(await run(world, policy), /^success/);
  assert.match(
    await run(world, { OP_ID: 'OP_BACKUP_VERIFY', ...of_web, boot: true, pnode: 'n2' }),
    /^success/,
  );
  assert.doesNotMatch(JSON.stringify(world.job(2).ops[0].log), /policy/);
});

test('a booted copy whose disk cannot be removed does not block the next verification', async () => {
  const world = worldWithWeb(true);
  const verify = { OP_ID: 'OP_BACKUP_VERIFY', ...of_web, boot: true, pnode: 'n2' };
  assert.match(await run(world, verify, failing('disk.remove')), /^success/);
  assert.match(JSON.stringify(world.job(1).ops[0].log), /could not remove disk 0/);
  assert.match(await run(world, verify), /^success/);
});

test('data disks are matched in order, and state disks by their role', () => {
  const [small, large, tpm] = [{ size: 8 }, { size: 16 }, { size: 1, role: 'tpm' }] as const;
  assert.deepEqual(matchDisks([small, tpm, large], [large, large, tpm]), [0, 2, 1]);
  assert.deepEqual(matchDisks([small], [tpm, small]), [1]);
  assert.throws(() => matchDisks([large], [small]), /disk 0 has 8 MiB, but the backup needs 16/);
  assert.throws(() => matchDisks([small], [small, small]), /has 1 disk, but the instance has 2/);
  assert.throws(() => matchDisks([small, tpm], [small]), /tpm state disk/);
});

test("a backup's host-level parameters are listed, unless the instance has the same values", () => {
  const hvparams = {
    kernel_args: 'ro',
    disk_cache: 'none',
    acpi: true,
    initrd_path: '',
    kernel_path: '/boot/k',
    kvm_extra: '-S',
    sandbox: false,
  };
  const saved = { hypervisor: 'kvm', hvparams } as unknown as InstanceBackup;
  assert.deepEqual(hostSettings({ ...saved, hvparams: { sandbox: true } }, {}), []);
  assert.deepEqual(hostSettings(saved, {}), ['kernel_path', 'kvm_extra', 'sandbox']);
  assert.deepEqual(hostSettings(saved, { kernel_path: '/boot/k', kvm_extra: '' }), ['kvm_extra', 'sandbox']);
});

test('a restore of an instance that was created from an image writes only the backup', async () => {
  const world = worldWithWeb(true);
  assert.match(await run(world, { ...restore, new_name: 'copy', pnode: 'n2' }), /^success/);
  const writes = world.calls.map(({ verb }) => verb).filter((verb) => /^(backup\.load|os\.)/.test(verb));
  assert.deepEqual(writes, ['backup.load']);
});

test('a backup of a failed replica warns if no other one is in sync', async () => {
  const world = createFakeWorld();
  addVault(world);
  world.addInstance('web', { template: 'mirror' });
  const about = { time: 1, uuid: 'inst-web', if_epoch: 1 };
  const { epoch } = world.state.get('disks', 'disk-web')!.mirror!;
  const warnings = (job: number) => world.job(job).ops[0]!.log.filter(([, , kind]) => kind === 'warning');
  world.apply({ type: 'mirror-alone', ...about, disks: [{ uuid: 'disk-web', if_epoch: epoch }] });
  await run(world, create);
  assert.deepEqual(warnings(1), []);
  world.apply({ type: 'mirror-failed', ...about, disk: 'disk-web' });
  assert.match(await run(world, create), /^success/);
  assert.match(String(warnings(2)), /has returned I\/O errors/);
});
