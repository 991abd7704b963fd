/** Real damage to the disks of standbys and to their recovery points. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { globSync, readFileSync, statSync, truncateSync } from 'node:fs';
import { test } from 'node:test';
import { missingForNamespaces } from '../../../src/drivers/testing/in-namespace.ts';
import { real_actions } from '../../../src/node/start/actions.ts';
import { cli, type Lab, rowOf, waitUntil, withLab } from '../../cluster/support.ts';
import { imagesOf } from '../../long/add-record-guest.ts';
import { ctx, FileSites, instance } from '../support/file-sites.ts';
import { pairLabs } from '../support/namespace-sites.ts';
import { skein } from '../support/record-backups.ts';
import { withTwoSites } from '../support/two-sites.ts';
import { diskPaths, writeAt } from './rounds/two-disk-guest.ts';
import { replicasAt } from './rounds/world.ts';

const skip = await missingForNamespaces();
const data = randomBytes(4 << 20);
const spoil = (path: string, offset = 1 << 20): Promise<void> => writeAt(path, randomBytes(16), offset);
const diskAt = async (lab: Lab): Promise<string> => (await diskPaths(lab, 'web'))[0]!;
const assertIntact = (path: string): void => assert.ok(readFileSync(path).equals(data), `${path} differs`);

/** Asserts that a command prints `text`. Its exit status is checked only if `succeeds` is given. */
async function says(lab: Lab, line: string, text: RegExp, succeeds?: boolean): Promise<void> {
  const { code, stdout, stderr } = await cli(lab, 'n1', line.split(' '), { timeout_ms: 180_000 });
  assert.match(stdout + stderr, text);
  if (succeeds !== undefined) assert.equal(code === 0, succeeds, stdout + stderr);
}

async function replicate(prod: Lab): Promise<void> {
  await skein(
    prod,
    'instance add -t sharedfile -s 4m -o noop --no-install --no-start --no-nics -B memory=16m web',
  );
  await writeAt(await diskAt(prod), data, 0);
  await skein(prod, 'instance startup web');
  await skein(prod, 'replication add --to dr --all --every 1h');
  await skein(prod, 'replication run');
}

test('changed data, data in a hole and a lost end are found in their part, also with damaged checksums', async (t) => {
  const sites = new FileSites(t, { a: 1, b: 8 });
  await writeAt(sites.path('sender', 'b'), data, 0);
  await sites.cycle();
  await spoil(sites.path('sender', 'b'));
  const { id } = await sites.cycle();
  async function differing(offset_mib: number): Promise<number> {
    const args = { instance, id, disk: 1, offset_mib, length_mib: 4 };
    return (await real_actions['replica.verify'](sites.receiver, args, ctx)).differing_bytes >> 16;
  }
  const blocks = async (): Promise<number[]> => [await differing(0), await differing(4)];
  const disk = sites.path('receiver', 'b');
  await spoil(`${sites.folder}/${sites.manifest(id).chains[1]![0]!.checksums!.name}`, 100);
  assert.deepEqual(await blocks(), [0, 0]);
  await spoil(disk, 4 << 20);
  assert.deepEqual(await blocks(), [0, 1]);
  await spoil(disk, 0);
  truncateSync(disk, 3 << 20);
  assert.equal(await differing(0), 16);
  truncateSync(disk, 8 << 20);
  assert.deepEqual(await blocks(), [17, 0]);
});

test('damage is reported and repaired, and a release warns of disks that were not compared', async (t) => {
  const { prod, dr } = await withTwoSites(t, { shared_target: true, lease: 'default' });
  await replicate(prod);
  const disk = await diskAt(dr);
  await spoil(disk);
  await says(dr, 'site rehearse prod', /web: .*has been repaired: disk 0 on node n1 differed/, true);
  assertIntact(disk);
  for (const lab of [prod, dr]) await says(lab, 'site status', /has been repaired/);
  await says(dr, '--json alert list', /standby-repaired/);
  await skein(dr, 'site rehearse prod');
  assert.doesNotMatch(await skein(dr, 'site status'), /damaged/);

  const full = globSync(`${dr.dir}/points/web/*.qcow2`).find((path) => statSync(path).size > data.length)!;
  await Promise.all([spoil(disk), spoil(full)]);
  await says(prod, 'site switch -f dr', /no guest was stopped.*cannot repair them/, false);
  assert.equal((await rowOf(prod, 'n1', 'instance', 'web'))['status'], 'running');
  await says(dr, 'site rehearse prod', /cannot repair them/, false);
  await says(dr, '--json alert list', /standby-damaged/);
  await waitUntil(async () => (await replicasAt(dr))[0]!.error !== null, 'the next attempt to repair');
  await says(dr, 'site promote --dry-run --ignore-peer prod', /cannot repair them/, false);
  await skein(prod, 'replication run');
  assertIntact(disk);

  await skein(dr, 'site promote -f --ignore-peer prod');
  await waitUntil(async () => (await replicasAt(prod))[0]!.role === 'diverged', 'prod to learn of it');
  await says(prod, 'site release dr', /promoted web without comparing/, false);
  await says(prod, 'site release -f dr', /promoted web without comparing/, true);
  await skein(dr, 'replication run');
  await spoil(await diskAt(prod));
  await says(dr, 'site switch -f prod', /has been repaired/, true);
  assertIntact(await diskAt(prod));
});

test('a secondary replica is compared, and so is a standby whose sender does not ask for it', {
  skip,
}, async (t) => {
  const prod = await withLab(t, { nodes: 1, lease: 'default' });
  const dr = await withLab(t, { nodes: 2, lease: 'default' });
  await pairLabs(prod, dr);
  await skein(prod, 'cluster upgrade --to 4');
  await skein(dr, 'site modify prod --disk-template mirror');
  await replicate(prod);
  const inSync = (): Promise<unknown> =>
    waitUntil(
      async () => /^in.sync/.test(String((await rowOf(dr, 'n1', 'instance', 'web'))['mirror'])),
      'the resync',
      60_000,
    );
  await inSync();
  const { snodes } = await rowOf(dr, 'n1', 'instance', 'web');
  const [primary, secondary] = await imagesOf(dr, 'n1', 'web');
  await spoil(secondary!);
  await says(dr, 'site rehearse prod', new RegExp(`on node ${snodes} differed`), true);
  await inSync();
  assertIntact(secondary!);
  await spoil(primary!);
  await skein(prod, 'site switch -f dr');
  assertIntact(primary!);
});
