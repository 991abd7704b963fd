/**
 * Backups of real QEMU guests that write numbered records, to directories and to MinIO, with failures in the
 * middle.
 */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  closeSync,
  globSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { labPowerOff, labPowerOn } from '../../cli/lab/faults.ts';
import {
  allMembers,
  cli,
  cliOk,
  killAgent,
  type Lab,
  leaderOf,
  othersThan,
  rows,
  submit,
  waitForJob,
  waitUntil,
  withLab,
} from '../cluster/support.ts';
import { addRecordGuest, imagesOf } from '../long/add-record-guest.ts';
import { manualCommands } from './support/manual-commands.ts';
import { useOwnTmpdir } from './support/own-tmpdir.ts';
import {
  assertRestores,
  assertUnbroken,
  backUp,
  diskOf,
  moreRecords,
  skein,
  static_offset,
} from './support/record-backups.ts';
import { S3Server, whyNoS3 } from './support/s3-server.ts';

useOwnTmpdir();

const kvm = { hypervisor: 'kvm', lease: 'default' } as const;
const full = { OP_ID: 'OP_BACKUP_CREATE', instance_name: 'web', full: true };

async function fails(lab: Lab, line: string, input = ''): Promise<string> {
  const { code, stderr } = await cli(lab, 'n1', line.split(' '), { timeout_ms: 120_000, input });
  assert.notEqual(code, 0, line);
  return stderr;
}

const idsOf = async (lab: Lab, via = 'n1'): Promise<readonly string[]> =>
  (await lab.node(via).call('backup.list', { instance: 'web' }, { timeout_ms: 60_000 })).backups.map(
    ({ id }) => id,
  );

function overwrite(path: string, bytes: Buffer, offset: number): void {
  const file = openSync(path, 'r+');
  writeSync(file, bytes, 0, bytes.length, offset);
  closeSync(file);
}

/** Adds a guest with so much data that its backup can be interrupted. */
async function addLargeGuest(lab: Lab, node: string): Promise<void> {
  await addRecordGuest(lab, 'n1', 'web', 'sharedfile', node);
  overwrite((await imagesOf(lab, 'n1', 'web'))[0]!, randomBytes(96 << 20), static_offset);
}

/** Runs the commands of the manual on a copy of the instance's folder. */
function restoreByManual(lab: Lab, folder: string, id: string, script = manualCommands().format_1): Buffer {
  const cwd = join(lab.dir, 'by-hand');
  rmSync(cwd, { recursive: true, force: true });
  execFileSync('cp', ['-r', folder, cwd]);
  execFileSync('sh', ['-ec', script], { cwd, env: { PATH: process.env.PATH, id } });
  for (const file of globSync(join(cwd, '*.qcow2'))) execFileSync('qemu-img', ['check', '-f', 'qcow2', file]);
  return readFileSync(join(cwd, 'disk0.raw'));
}

test('a mirrored guest and a directory on another node', async (t: TestContext) => {
  const lab = await withLab(t, kvm);
  const folder = join(lab.dir, 'vault', 'web');
  await addRecordGuest(lab, 'n1', 'web', 'mirror', 'n2:n1');
  await skein(lab, `backup target add vault ${lab.dir}/vault --node n3`);
  const [first, second, third] = [
    await backUp(lab, 'web', 'vault'),
    await backUp(lab, 'web', 'vault'),
    await backUp(lab, 'web', 'vault'),
  ];

  await t.test('later backups are incremental, and each restores to an unbroken sequence', async () => {
    assert.deepEqual([first.kind, second.kind, third.kind], ['full', 'incremental', 'incremental']);
    assert.ok(third.size_bytes < 1 << 20);
    for (const backup of [first, second]) await assertRestores(lab, 'web', backup);
  });

  await t.test(
    'deleting the backups that another builds on leaves it restorable, also by the manual',
    async () => {
      await skein(lab, `backup delete web ${first.id} ${second.id} -f`);
      assert.deepEqual(await idsOf(lab), [third.id]);
      assertUnbroken(restoreByManual(lab, folder, third.id), third.acknowledged, await diskOf(lab, 'web'));
    },
  );

  await t.test('a copy boots and is removed', async () => {
    await skein(lab, 'backup verify web --boot');
    assert.match(await skein(lab, 'backup list'), /^web +\S+ +vault .* incremental +1M +\S+, booted$/m);
    assert.deepEqual(
      (await rows(lab, 'n1', 'instance')).map(({ name }) => name),
      ['web'],
    );
  });

  await t.test('a damaged checksum file is reported, and does not prevent the restore below', async () => {
    overwrite(join(folder, `${third.id}.disk0.qcow2.sums`), Buffer.from('damage'), 40);
    const { code, stderr } = await cli(lab, 'n1', ['backup', 'verify', 'web'], { timeout_ms: 120_000 });
    assert.equal(code, 0);
    assert.match(stderr, new RegExp(`damaged or missing: ${third.id}.disk0.qcow2.sums;`));
  });

  await t.test('a restore in place needs a stopped guest, and reaches both replicas', async () => {
    assert.match(await fails(lab, 'backup restore web -f'), /instance web is running; stop it first/);
    const later = await moreRecords(lab, 'web');
    await skein(lab, 'instance shutdown --timeout 0 web');
    const before = await diskOf(lab, 'web');
    await skein(lab, 'backup restore web -f');
    const restored = await diskOf(lab, 'web');
    assertUnbroken(restored, third.acknowledged, before);
    assert.ok(restored.readUInt32LE(512) < later);
    await skein(lab, 'instance startup web');
    await waitUntil(
      async () => (await cli(lab, 'n1', ['instance', 'verify-disks', 'web'])).code === 0,
      'equal replicas',
      60_000,
      1_000,
    );
  });

  await t.test('a damaged backup overwrites nothing, and the next backup is full', async () => {
    await skein(lab, 'backup target modify vault --format 2');
    const fresh = await backUp(lab, 'web', 'vault');
    assert.equal(fresh.kind, 'incremental');
    assert.ok(fresh.compare_reason, 'no bitmap outlasts a restore');
    await assertRestores(lab, 'web', fresh);
    const { format_2, format_2_fast } = manualCommands();
    for (const script of [format_2, format_2_fast])
      assertUnbroken(
        restoreByManual(lab, folder, fresh.id, script),
        fresh.acknowledged,
        await diskOf(lab, 'web'),
      );
    overwrite(join(folder, `${fresh.id}.disk0.qcow2`), Buffer.from('damage'), fresh.size_bytes - 100);
    for (const script of [format_2, format_2_fast])
      assert.throws(() => restoreByManual(lab, folder, fresh.id, script), { status: 1 });
    assert.match(await fails(lab, 'backup verify web'), /checksum is wrong/);
    const alerts = async () =>
      /last backup of web to vault failed/.test((await cli(lab, 'n1', ['alert', 'list'])).stdout);
    await waitUntil(alerts, 'the alert');
    const next = await backUp(lab, 'web', 'vault');
    await waitUntil(async () => !(await alerts()), 'the end of the alert');
    assert.equal(next.full_reason, `backup ${fresh.id} failed its verification`);
    await skein(lab, 'instance shutdown --timeout 0 web');
    const before = await diskOf(lab, 'web');
    assert.match(await fails(lab, `backup restore web ${fresh.id} -f`), /checksum is wrong/);
    assert.ok((await diskOf(lab, 'web')).equals(before));
  });

  await t.test('a disk without a boot sector fails the boot test', async () => {
    await skein(lab, 'instance add -t file -s 16 -n n3 --no-install --no-nics -B memory=16 blank');
    await skein(lab, 'backup create blank');
    assert.match(await fails(lab, 'backup verify blank --boot --boot-timeout 3'), /did not boot/);
    assert.equal((await rows(lab, 'n1', 'instance')).length, 2);
    await skein(lab, 'backup delete blank --all -f');
    assert.deepEqual(readdirSync(join(lab.dir, 'vault', 'blank')), []);
  });
});

test('a node with a target dies during a backup, and another cluster restores from its directory', async (t) => {
  const lab = await withLab(t, kvm);
  const [vault, folder] = [join(lab.dir, 'vault'), join(lab.dir, 'vault', 'web')];
  await addLargeGuest(lab, 'n2');
  await skein(lab, `backup target add vault ${vault} --node n3 --timeout 20`);
  mkdirSync(folder);
  const [job] = await submit(lab, 'n1', [{ ops: [{ ...full, target: 'vault' }] }]);
  await waitUntil(() => readdirSync(folder).length > 0, 'a partial file', 60_000, 5);
  await labPowerOff(lab, 'n3');
  await moreRecords(lab, 'web');
  assert.equal((await waitForJob(lab, 'n1', job!)).status, 'error');
  await labPowerOn(lab, 'n3');
  await allMembers(lab, 'n1');
  await waitUntil(async () => (await cli(lab, 'n2', ['backup', 'list'])).code === 0, 'the target');
  assert.deepEqual(await idsOf(lab), []);
  await backUp(lab, 'web', 'vault');
  const last = await backUp(lab, 'web', 'vault');
  assert.equal(readdirSync(folder).length, 6, 'the partial file is gone');
  const original = await diskOf(lab, 'web');
  for (const { name } of lab.nodes) await labPowerOff(lab, name);

  const other = await withLab(t, { ...kvm, nodes: 1 });
  await skein(other, `backup target add old ${vault} --shared`);
  await skein(other, 'backup restore web');
  assertUnbroken(await diskOf(other, 'web'), last.acknowledged, original);

  // A manifest is untrusted, so a restore refuses a path of the host in it.
  const path = join(folder, `${last.id}.json`);
  writeFileSync(
    path,
    readFileSync(path, 'utf8').replace('"hvparams": {', `"hvparams": {"floppy_image_path": "${path}",`),
  );
  assert.match(await fails(other, 'backup restore web --as copy'), /floppy_image_path.*--trust-settings/);
  rmSync(join(folder, `${last.id}.disk0.qcow2`));
  assert.match(await skein(other, 'backup list'), /BROKEN/);

  // This is what the mount point of a share looks like when the share is not mounted.
  rmSync(vault, { recursive: true });
  mkdirSync(vault);
  assert.match(await fails(other, 'backup create web'), /mount the target's file system/);
  assert.match(await fails(other, 'backup list'), /mount the target's file system/);
  assert.deepEqual(readdirSync(vault), []);
});

test('an S3 server', { skip: whyNoS3 }, async (t: TestContext) => {
  let server: S3Server | undefined;
  t.after(() => server?.remove());
  const lab = await withLab(t, kvm);
  const s3 = new S3Server(lab);
  server = s3;
  await s3.start();
  await addLargeGuest(lab, 'n3');
  const add = `backup target add s3 ${s3.url}/site --access-key ${s3.access_key} --secret-key-file - --timeout 30 --format 2`;
  assert.match(await fails(lab, add, 'wrong-key'), /SignatureDoesNotMatch|Forbidden/);
  await cliOk(lab, 'n1', add.split(' '), { input: s3.secret_key });
  const interrupted = () =>
    s3.suspendDuring(async () => (await submit(lab, 'n1', [{ ops: [{ ...full, target: 's3' }] }]))[0]!);

  await t.test(
    'a backup goes on when the leader dies, and the guest goes on while the target hangs',
    async () => {
      if ((await leaderOf(lab)) === 'n3')
        await lab.node('n1').call('raft.transfer', { to: 'n1' }, { timeout_ms: 30_000 });
      const acknowledged = await moreRecords(lab, 'web');
      const job = await interrupted();
      await killAgent(lab, await leaderOf(lab));
      await moreRecords(lab, 'web');
      s3.resume();
      const ended = await waitForJob(lab, 'n3', job);
      assert.equal(ended.status, 'success', JSON.stringify(ended.ops[0]!.result));
      const next = await backUp(lab, 'web', 's3');
      assert.equal(next.kind, 'incremental');
      await assertRestores(lab, 'web', { id: (ended.ops[0]!.result as { id: string }).id, acknowledged });
      await assertRestores(lab, 'web', next);
    },
  );

  await t.test('a backup fails when the target dies, and leaves no trace in the list', async () => {
    const before = await idsOf(lab);
    const job = await interrupted();
    await s3.kill();
    assert.equal((await waitForJob(lab, 'n1', job)).status, 'error');
    await s3.start();
    assert.deepEqual(await idsOf(lab), before);
  });

  await t.test(
    'a backup fails when the host dies, and the next one after the failover is incremental',
    async () => {
      const before = await idsOf(lab);
      const job = await interrupted();
      await labPowerOff(lab, 'n3');
      s3.resume();
      await leaderOf(lab, { among: othersThan(lab, 'n3') });
      assert.equal((await waitForJob(lab, 'n1', job)).status, 'error');
      assert.deepEqual(await idsOf(lab), before);
      const next = await backUp(lab, 'web', 's3');
      assert.equal(next.kind, 'incremental');
      await assertRestores(lab, 'web', next);
      await skein(lab, `backup delete web ${before.join(' ')} -f`);
      assert.deepEqual(await idsOf(lab), [next.id]);
    },
  );

  await t.test('the secret key is in no file of the cluster', () => {
    const grep = () => execFileSync('grep', ['-rlF', '-D', 'skip', s3.secret_key, lab.dir]);
    assert.throws(grep, { status: 1 });
  });
});
