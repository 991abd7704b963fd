/**
 * Upgrades a cluster of an earlier release, and checks that the backups and the snapshot from that release
 * still work.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { runTool } from '../../cli/lab/run-tool.ts';
import {
  assertRestores,
  assertUnbroken,
  backUp,
  diskOf,
  moreRecords,
  skein,
} from '../hosts/support/record-backups.ts';
import { addRecordGuest } from '../long/add-record-guest.ts';
import { type Lab, withLab } from './support.ts';
import { assertUpgrades, buildRelease, level_5_release, withReleasedLab } from './support-upgrade.ts';

/** Release 0.2.0, the last one that knows only format 1. */
const format_1_release = level_5_release;

/** Lets a new cluster of that release take over a copy of the target, whose newest backup has format 2. */
async function assertReleaseSparesFormat2(t: TestContext, { dir }: Lab): Promise<void> {
  const [installation, vault] = [mkdtempSync(join(dir, 'release-')), join(dir, 'vault-copy')];
  buildRelease(installation, format_1_release);
  await runTool(['cp', '-a', join(dir, 'vault'), vault], { timeout_ms: 60_000 });
  const old = await withLab(t, {
    hypervisor: 'kvm',
    lease: 'default',
    nodes: 1,
    daemon: [join(installation, 'bin/skeind')],
  });
  await skein(old, `backup target add vault ${vault} --shared`);
  await skein(old, 'backup target take-over -f vault');
  const files = () => readdirSync(join(vault, 'records')).sort();
  const before = files();
  for (const verb of ['restore', 'verify'])
    await assert.rejects(skein(old, `backup ${verb} records`), /manifest is not valid \(format/);
  await skein(old, 'backup prune records --target vault --keep-last 1');
  const { backups } = await old.node('n1').call('backup.list', {});
  const readable = backups.flatMap(({ id, problem }) => (problem === null ? id : []));
  await skein(old, `backup delete records ${readable.join(' ')} -f`);
  assert.deepEqual(
    files(),
    before.filter((name) => !readable.some((id) => name === `${id}.json`)),
  );
}

export async function assertUpgradesWithBackups(t: TestContext, commit: string): Promise<void> {
  const released = await withReleasedLab(t, commit);
  const { lab, installation } = released;
  const oldSkein = (line: string) =>
    runTool([join(installation, 'bin/skein'), '--socket', lab.node('n1').socket, ...line.split(' ')], {
      timeout_ms: 180_000,
    });

  await addRecordGuest(lab, 'n1', 'records', 'sharedfile', 'n1');
  await oldSkein(`backup target add vault ${lab.dir}/vault --node n3`);
  const backups = [await backUp(lab, 'records', 'vault'), await backUp(lab, 'records', 'vault')] as const;
  assert.deepEqual(
    backups.map(({ kind }) => kind),
    ['full', 'incremental'],
  );
  await moreRecords(lab, 'records');
  // The release with feature level 3 may damage the copy of a guest that writes, so the snapshot is of a
  // stopped one.
  await oldSkein('instance shutdown --timeout 0 records');
  await oldSkein('snapshot create records before');
  const at_snapshot = await diskOf(lab, 'records');

  await assertUpgrades(released);

  await t.test('the backups of the release restore under a new name', async () => {
    for (const backup of backups) await assertRestores(lab, 'records', backup);
  });

  await t.test('its chain is continued', async () => {
    await skein(lab, 'instance startup records');
    const next = await backUp(lab, 'records', 'vault');
    assert.equal(next.kind, 'incremental');
    await assertRestores(lab, 'records', next);
  });

  await t.test('its chain is continued in format 2', async () => {
    await skein(lab, 'backup target modify vault --format 2');
    const next = await backUp(lab, 'records', 'vault');
    assert.equal(next.kind, 'incremental');
    assert.match(
      readFileSync(`${lab.dir}/vault/records/${next.id}.json`, 'utf8'),
      /"sha256".*"blocks_sha256"/s,
    );
    await assertRestores(lab, 'records', next);
  });

  if (commit === format_1_release)
    await t.test('the release refuses that backup, and keeps its files', (t) =>
      assertReleaseSparesFormat2(t, lab),
    );

  await t.test('its snapshot rolls back', async () => {
    await skein(lab, 'instance shutdown --timeout 0 records');
    assert.ok(!(await diskOf(lab, 'records')).equals(at_snapshot), 'the guest has written nothing since');
    await skein(lab, 'snapshot rollback -f records before');
    assert.ok((await diskOf(lab, 'records')).equals(at_snapshot), 'the disk differs from its snapshot');
  });

  await t.test('its backup restores in place', async () => {
    await skein(lab, `backup restore records ${backups[1].id} -f`);
    const restored = await diskOf(lab, 'records');
    assertUnbroken(restored, backups[1].acknowledged, at_snapshot);
    assert.ok(restored.readUInt32LE(512) < at_snapshot.readUInt32LE(512), 'the disk still has later records');
  });
}
