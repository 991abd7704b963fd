/**
 * Replication of running guests between two labs, whose recovery points are on another node than some
 * standbys.
 */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { globSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { bootSector } from '../../../src/drivers/hypervisor/kvm/host/boot-sector.ts';
import { imageNames } from '../../cluster/image-names.ts';
import { type Lab, rows, sleep, submitAndWait, waitForJob, waitUntil } from '../../cluster/support.ts';
import { generationIdOf } from '../support/generation-id.ts';
import { backUp, moreRecords, skein } from '../support/record-backups.ts';
import { withTwoSites } from '../support/two-sites.ts';
import { restored, sumsOf } from './rounds/kinds.ts';
import { addTwoDiskGuest, assertOneInstant, diskPaths, disksOf, writeAt } from './rounds/two-disk-guest.ts';
import { replicasAt } from './rounds/world.ts';

/** The outage lasts longer than the site link's own retries. */
const outage_ms = 6_000;

/**
 * Returns the checksums of all images in the instance's directory, including its state disks (UEFI and TPM).
 */
async function sumsOfDisks(lab: Lab, name: string): Promise<readonly string[]> {
  const dir = dirname((await diskPaths(lab, name))[0]!);
  return imageNames(dir)
    .map((file) => hash('sha256', readFileSync(join(dir, file))))
    .sort();
}

/** Sends the instance to the other site, and returns the job's log. */
async function send(lab: Lab, instance_name: string): Promise<string> {
  const { status, ops } = await submitAndWait(lab, 'n1', {
    OP_ID: 'OP_REPLICA_SEND',
    instance_name,
    wait: true,
  });
  assert.equal(status, 'success', JSON.stringify(ops[0]!.result));
  return JSON.stringify(ops[0]!.log);
}

test('transfers stay incremental beside backups, and after a migration, a new disk and a switch', async (t) => {
  const { prod, dr, addresses, relay } = await withTwoSites(t, {
    nodes: 2,
    hypervisor: 'kvm',
    lease: 'default',
  });
  await addTwoDiskGuest(prod, 'web', '-t sharedfile -n n1');
  await skein(prod, `site modify dr --address ${addresses.dr[1]}`);
  await skein(prod, `backup target add dr ${prod.dir}/vault --shared`);
  await writeAt((await diskPaths(prod, 'web'))[0]!, randomBytes(2 << 20), 56 << 20);
  relay.mbit = 5;
  await skein(prod, 'replication add --to dr --all --every 1h --keep 3');
  await waitUntil(() => relay.bytes.dr > 2.5 * 2 ** 20, 'the second disk to be under way');
  relay.cut();
  await sleep(outage_ms);
  relay.mbit = 0;
  relay.heal();

  async function cycle(method: RegExp): Promise<void> {
    const acknowledged = await moreRecords(prod, 'web');
    assert.match(await send(prod, 'web'), method);
    assert.ok(assertOneInstant((await disksOf(dr, 'web')).slice(0, 2)) >= acknowledged);
  }
  await cycle(/with a bitmap/);
  assert.ok(
    (await rows(prod, 'n1', 'job')).every(({ status }) => status !== 'error'),
    'the outage has ended the first transfer',
  );
  await backUp(prod, 'web', 'dr');
  await cycle(/with a bitmap/);
  await skein(prod, 'instance migrate -f -n n2 web');
  await cycle(/with a bitmap/);
  assert.equal((await backUp(prod, 'web', 'dr')).compare_reason, null);
  await skein(prod, 'instance grow-disk web 1 4');
  await cycle(/comparing checksums/);

  await skein(prod, 'instance shutdown --timeout 0 web');
  await skein(prod, 'instance modify --disk add:size=4 web');
  await skein(prod, 'site switch -f dr');
  assert.match(await send(dr, 'web'), /sent 0\.\d MiB.*comparing checksums/);
  assert.ok(Buffer.concat(await disksOf(dr, 'web')).equals(Buffer.concat(await disksOf(prod, 'web'))));

  await skein(
    prod,
    'instance add -t sharedfile -s 4 -n n1 -B memory=64m -H kvm:uefi=true,tpm=true --no-nics --no-install --no-start secure',
  );
  await skein(prod, 'instance startup secure');
  await skein(prod, 'replication run secure');
  await skein(prod, 'instance shutdown --timeout 0 secure');
  await send(prod, 'secure');
  const sums = await sumsOfDisks(prod, 'secure');
  assert.equal(sums.length, 3);
  assert.deepEqual(await sumsOfDisks(dr, 'secure'), sums);

  const [data_disk] = await diskPaths(dr, 'secure');
  for (const path of globSync(`${dirname(data_disk!)}/*`))
    if (path !== data_disk) await writeAt(path, randomBytes(16), 0);
  await skein(prod, 'site switch -f dr secure');
  assert.deepEqual(await sumsOfDisks(dr, 'secure'), sums, 'the state disks were not repaired');
});

test('the last transfer of a switch uses bitmaps on storage that cannot prove that it is unchanged', async (t) => {
  let mounted: string | undefined;
  // It is registered first, so that it runs before the lab's directory is removed.
  t.after(() => mounted && execFileSync('umount', ['--lazy', mounted]));
  const { prod, dr } = await withTwoSites(t, { hypervisor: 'kvm', lease: 'default' });
  const dir = join(prod.dir, 'shared', 'web');
  mkdirSync(dir, { recursive: true });
  execFileSync('mount', ['-t', 'tmpfs', 'skein-test', dir]);
  mounted = dir;
  await addTwoDiskGuest(prod, 'web', '-t sharedfile -n n1');
  await skein(prod, 'replication add --to dr --all --every 1h');
  await send(prod, 'web');
  await skein(prod, 'instance reboot --type full --shutdown-timeout 1 web');
  assert.match(await send(prod, 'web'), /comparing checksums/);
  await skein(prod, 'site switch -f --shutdown-timeout 1 dr');
  const { id } = (await rows(prod, 'n1', 'job')).find(({ summary }) => /HANDOVER/.test(String(summary)))!;
  assert.match(JSON.stringify(await waitForJob(prod, 'n1', Number(id))), /with a bitmap/);
  // The former primary saves its own disks as its first point.
  const seed = await waitUntil(async () => (await replicasAt(prod))[0]!.points[0], 'the saved disks');
  const last = (await replicasAt(dr))[0]!.points.at(-1)!;
  assert.equal(sumsOf(await restored(dr, 'web', last.id)), sumsOf(await restored(prod, 'web', seed.id)));
});

test('the VM generation ID changes with older or copied disks, and only then', async (t) => {
  const { prod, dr } = await withTwoSites(t, { nodes: 2, hypervisor: 'kvm', lease: 'default' });
  await skein(prod, `backup target add vault ${prod.dir}/vault --shared`);
  await skein(
    prod,
    'instance add -t sharedfile -s 1 -n n1 -B memory=16m -H vmgenid=true --no-nics --no-install --no-start web',
  );
  await writeAt((await diskPaths(prod, 'web'))[0]!, bootSector('login: ', 'tick'), 0);
  const seen: string[] = [];
  async function isNewAfter(lab: Lab, name: string, ...lines: readonly string[]): Promise<void> {
    for (const line of [...lines, `instance startup ${name}`]) await skein(lab, line);
    const id = await generationIdOf(lab, name);
    assert.ok(!seen.includes(id), `the ID is not new after ${lines.at(-1)}`);
    seen.push(id);
  }
  await isNewAfter(prod, 'web');
  assert.match(await skein(prod, 'instance info web'), new RegExp(`Generation ID:? +${seen[0]}`));
  for (const line of [
    'instance migrate -f -n n2 web',
    'snapshot create web first',
    'backup create --target vault web',
    'instance reboot --type full --shutdown-timeout 0 web',
    'instance failover -f --shutdown-timeout 0 -n n1 web',
  ]) {
    await skein(prod, line);
    assert.equal(await generationIdOf(prod, 'web'), seen[0], line);
  }
  const stop = 'instance shutdown --timeout 0 web';
  await isNewAfter(prod, 'web', stop, 'snapshot rollback -f web first');
  await isNewAfter(prod, 'web', stop, 'backup restore -f --target vault web');
  await isNewAfter(prod, 'copy', 'backup restore --target vault --as copy web');
  await isNewAfter(prod, 'clone', 'instance clone web clone');
  await skein(prod, 'replication add --to dr --all --every 1h');
  await skein(prod, 'replication run');
  await isNewAfter(dr, 'web', 'site promote -f --ignore-peer prod web');
});
