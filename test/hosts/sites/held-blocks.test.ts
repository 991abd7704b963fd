/**
 * Tests interrupted transfers between sites with real files: which blocks are sent again, and which the
 * receiver trusts and keeps.
 */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readdirSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { clusterSet } from '../../../src/config/testing/guest-networks.ts';
import { acceptPoint } from '../../../src/node/local/sites/points/accept.ts';
import { expireHeldBlocks } from '../../../src/node/local/sites/transfer/held-expiry.ts';
import { held_folder } from '../../../src/node/local/sites/transfer/held-files.ts';
import { packZeros } from '../../../src/node/local/sites/transfer/zero-runs.ts';
import { ctx, FileSites, instance } from '../support/file-sites.ts';
import { writeAt } from './rounds/two-disk-guest.ts';

const [block, mib] = [1 << 16, 1 << 20];

async function withSites(t: TestContext, sizes: FileSites['sizes'], feature_level = 5): Promise<FileSites> {
  const sites = new FileSites(t, sizes);
  sites.patient = true;
  await sites.receiver.propose(clusterSet({ feature_level }));
  return sites;
}

const fill = (sites: FileSites, disk: string, size_mib: number, at_mib = 0): Promise<void> =>
  writeAt(sites.path('sender', disk), randomBytes(size_mib * mib), at_mib * mib);

function heldFiles(sites: FileSites, suffix = ''): readonly string[] {
  const dir = join(sites.folder, '..', held_folder);
  return readdirSync(dir).flatMap((name) => (name.endsWith(suffix) ? join(dir, name) : []));
}

async function interrupt(sites: FileSites, after_mib: number): Promise<void> {
  sites.link_limit_bytes = (after_mib + 0.1) * mib;
  await assert.rejects(sites.send(), /the link has failed/);
  await sites.settle();
  sites.link_limit_bytes = Number.POSITIVE_INFINITY;
}

test('short attempts make progress, although more than they can carry changes between them', async (t) => {
  const sites = await withSites(t, { a: 4, b: 3 });
  await fill(sites, 'a', 4);
  await fill(sites, 'b', 3);
  for (let attempt = 1; attempt <= 8; attempt++) {
    await interrupt(sites, 1);
    const held_bytes = heldFiles(sites, '.0').reduce((sum, path) => sum + statSync(path).size, 0);
    assert.equal(held_bytes, Math.min(attempt, 7) * mib);
    await fill(sites, 'a', 2);
  }
  assert.deepEqual(sites.replica.points, []);
  await writeAt(sites.path('sender', 'b'), Buffer.alloc(mib), mib);
  const { id, method } = await sites.cycle();
  assert.match(method, /full copy; 4\.0 MiB of it were reused/);
  assert.ok(sites.link_bytes < 2.1 * mib, `${sites.link_bytes} bytes`);
  assert.ok(sites.restored(id).equals(sites.data('sender')));
  assert.deepEqual(heldFiles(sites), []);
  assert.equal(readdirSync(sites.folder).length, 5);
});

test('an increment continues, and held blocks that are outdated, damaged or lost are not used', async (t) => {
  const sites = await withSites(t, { a: 6 });
  await fill(sites, 'a', 6);
  const [first, original] = [await sites.cycle(), sites.data('sender')];
  await fill(sites, 'a', 6);
  await interrupt(sites, 5);
  await writeAt(sites.path('sender', 'a'), original.subarray(0, mib), 0);
  await writeAt(heldFiles(sites, '.0')[0]!, randomBytes(mib), mib);
  truncateSync(heldFiles(sites, '.0')[0]!, 4 * mib + 100);
  sites.setDisks({ a: 7 });
  assert.match((await sites.cycle()).method, /comparing checksums.*; 2\.0 MiB of it were reused/);
  assert.ok(sites.restored(first.id).equals(original));
});

test('a block that is damaged after it was sent makes no point, and only it is sent again', async (t) => {
  const sites = await withSites(t, { a: 2 });
  await fill(sites, 'a', 2);
  await sites.send();
  await writeAt(heldFiles(sites, '.0')[0]!, randomBytes(8), mib);
  await assert.rejects(sites.receive(), /checksum is wrong/);
  assert.deepEqual(sites.replica.points, []);
  assert.equal(readdirSync(sites.folder).length, 2);
  await expireHeldBlocks(sites.receiver);
  const { id } = await sites.send();
  assert.ok(sites.link_bytes < 2 * block, `${sites.link_bytes} bytes`);
  // Repeat the step, as after a crash, once the blocks saved from the interrupted transfer have been deleted.
  await acceptPoint(sites.receiver, { instance, id }, ctx);
  await sites.receive();
  assert.ok(sites.data('receiver').equals(sites.data('sender')));
});

test('an attempt that meets only zeros makes progress too', async (t) => {
  const sites = await withSites(t, { a: 66 });
  writeFileSync(sites.path('sender', 'a'), Buffer.alloc(66 * mib));
  sites.setDisks({ a: 66, b: 1 });
  await fill(sites, 'b', 1);
  await interrupt(sites, 0);
  await interrupt(sites, 0);
  assert.equal(statSync(heldFiles(sites, 'disk0.0')[0]!).size, 64 * mib);
  await sites.cycle();
});

test('a transfer continues beyond the first TiB of a disk', async (t) => {
  const sites = await withSites(t, { a: 2 ** 20 + 8 });
  await fill(sites, 'a', 3, 2 ** 20 - 0.5);
  await interrupt(sites, 2);
  const { id, method } = await sites.send();
  assert.match(method, /2\.0 MiB of it were reused/);
  await acceptPoint(sites.receiver, { instance, id }, ctx);
});

test('only the open attempt can use held blocks, and those that nobody continues are deleted', async (t) => {
  const sites = await withSites(t, { a: 3 });
  await fill(sites, 'a', 3);
  await interrupt(sites, 1);
  const disk = { instance, epoch: 1, id: sites.replica.incoming!.id, disk: 0 };
  const hold = { ...disk, clusters: [0], bytes: packZeros(randomBytes(block)) };
  await assert.rejects(sites.ask('third', 'hold', hold), /no standby/);
  await assert.rejects(sites.ask('third', 'lacking', { ...disk, bytes: Buffer.alloc(36) }), /no standby/);
  await assert.rejects(sites.ask('prod', 'lacking', { ...disk, bytes: Buffer.alloc(37) }), /at most 32/);
  await assert.rejects(sites.ask('prod', 'hold', { ...hold, clusters: [0, 1] }), /a piece has/);
  await interrupt(sites, 1);
  await assert.rejects(sites.ask('prod', 'hold', hold), /no longer takes files/);

  const foreign = join(sites.folder, '..', held_folder, 'of-another-cluster.time');
  writeFileSync(foreign, '0');
  for (const [days, files] of [
    [29, 3],
    [2, 1],
  ] as const) {
    sites.time += days * 86_400;
    await expireHeldBlocks(sites.receiver);
    assert.equal(heldFiles(sites).length, files);
  }
  rmSync(foreign);
  await interrupt(sites, 1);
  await sites.receiver.propose({ type: 'site-remove', time: sites.time, name: 'prod' });
  await expireHeldBlocks(sites.receiver);
  assert.deepEqual(heldFiles(sites), []);
});

test('a receiver at feature level 4 gets whole files', async (t) => {
  const sites = await withSites(t, { a: 3 }, 4);
  await fill(sites, 'a', 3);
  await interrupt(sites, 1);
  assert.equal((await sites.cycle()).method, 'it is a full copy');
  assert.throws(() => heldFiles(sites), /ENOENT/);
});
