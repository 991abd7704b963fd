/**
 * Recovery points on real files: they restore exactly, cost little, and are safe from the site that sent
 * them.
 */

import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { closeSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Offer } from '../../../src/node/local/sites/points/accept.ts';
import { compactPoint } from '../../../src/node/local/sites/points/compact.ts';
import { seedPoint } from '../../../src/node/local/sites/points/seed.ts';
import { packZeros } from '../../../src/node/local/sites/transfer/zero-runs.ts';
import { ctx, FileSites, instance } from '../support/file-sites.ts';

const block = 1 << 16;
const sender = { instance, epoch: 1 };

function write(path: string, at_block: number, bytes: Buffer = randomBytes(block)): void {
  const file = openSync(path, 'r+');
  writeSync(file, bytes, 0, bytes.length, at_block * block);
  closeSync(file);
}

const sumsOfFiles = ({ folder }: FileSites, names = readdirSync(folder)): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, hash('sha256', readFileSync(join(folder, name)))]));

test('every kept point restores exactly while chains are merged and pruned', async (t) => {
  const sites = new FileSites(t, { a: 4 });
  const disk = sites.path('sender', 'a');
  write(disk, 0, randomBytes(48 * block));
  const expected = new Map<string, Buffer>();
  for (let round = 0; round < 36; round++, sites.time += 60) {
    if (round === 10) sites.setDisks({ a: 5 });
    write(disk, (round * 7) % 78);
    write(disk, round, Buffer.alloc(block));
    expected.set((await sites.cycle()).id, sites.data('sender'));
    assert.ok(round === 0 || sites.link_bytes < 1.2 * block, `round ${round} sent ${sites.link_bytes} bytes`);
    for (const { id } of sites.replica.points)
      assert.ok(sites.restored(id).equals(expected.get(id)!), `round ${round}`);
  }
  const id = sites.replica.applied!;
  assert.deepEqual([sites.replica.points.length, sites.manifest(id).chains[0]!.length], [4, 7]);
  assert.equal(readdirSync(sites.folder).filter((name) => name.endsWith('.json')).length, 4);
  assert.equal(readdirSync(sites.folder).length, 4 + 2 * 7);

  write(sites.path('receiver', 'a'), 3);
  assert.deepEqual(await compactPoint(sites.receiver, { instance, id }, ctx), { intact: false });
  assert.ok(sites.restored(id).equals(expected.get(id)!));
  writeFileSync(sites.path('receiver', 'a'), expected.get(id)!);
  assert.deepEqual(await compactPoint(sites.receiver, { instance, id }, ctx), { intact: true });
  assert.equal(sites.manifest(id).chains[0]!.length, 1);
  assert.ok(sites.restored(id).equals(expected.get(id)!));
});

test('adding, growing and removing a disk sends only the new data', async (t) => {
  const sites = new FileSites(t, { a: 1, b: 1 });
  for (const disk of ['a', 'b']) write(sites.path('sender', disk), 0, randomBytes(16 * block));
  await sites.cycle();
  const layouts: FileSites['sizes'][] = [
    { a: 1, b: 2, c: 1 },
    { b: 3, c: 1 },
  ];
  for (const sizes of layouts) {
    sites.setDisks(sizes);
    write(sites.path('sender', 'b'), 20);
    write(sites.path('receiver', 'b'), 30);
    const { id } = await sites.cycle();
    assert.ok(sites.link_bytes < 2 * block);
    assert.ok(sites.restored(id).equals(sites.data('sender')));
  }
  write(sites.path('receiver', 'b'), 1);
  const seed = await seedPoint(sites.receiver, { instance }, ctx);
  assert.ok(seed.size_bytes < 16 * block);
  assert.ok(sites.restored(seed.id).equals(sites.data('receiver')));
});

test('writes that each need a qcow2 table of their own cost less than 1.1 times their size', async (t) => {
  const sites = new FileSites(t, { a: 16 * 512 });
  for (let table = 0; table < 16; table++) write(sites.path('sender', 'a'), table * 8_192);
  await sites.send();
  assert.ok(sites.link_bytes < 1.1 * 16 * block, `${sites.link_bytes} bytes`);
});

test('a damaged point is followed by a full copy', async (t) => {
  const sites = new FileSites(t, { a: 1 });
  write(sites.path('sender', 'a'), 0);
  await sites.cycle();
  const newest = (suffix: string): string => join(sites.folder, `${sites.replica.applied}.${suffix}`);
  const damages = [
    () => rmSync(newest('json')),
    () => rmSync(newest('disk0.qcow2')),
    () => rmSync(newest('disk0.qcow2.sums')),
    () => write(newest('disk0.qcow2.sums'), 0, randomBytes(40)),
    async () => {
      write(newest('disk0.qcow2'), 5);
      await sites.send();
      await assert.rejects(sites.receive(null), /checksum is wrong/);
    },
  ];
  for (const damage of damages) {
    await damage();
    assert.equal((await sites.cycle()).method, 'it is a full copy', String(damage));
  }
});

test('a sender cannot change, delete or expire an older point', async (t) => {
  const sites = new FileSites(t, { a: 1 });
  write(sites.path('sender', 'a'), 0);
  const { id: old } = await sites.cycle();
  const before = sumsOfFiles(sites);
  const begun = await sites.ask('prod', 'begin', { ...sender, name: 'other' });
  assert.ok('id' in begun);
  const piece = { ...sender, id: begun.id, offset: 0, length: 4, bytes: packZeros(Buffer.from('data')) };
  const own = { ...piece, name: `${begun.id}.disk0.qcow2` };
  for (const name of [...Object.keys(before), `../web/${old}.json`, `${begun.id}.disk64.qcow2`]) {
    await assert.rejects(sites.ask('prod', 'write', { ...piece, name }), /is not a file of/);
    await assert.rejects(sites.ask('prod', 'write', { ...piece, id: old, name }), /no longer takes files/);
  }
  await assert.rejects(
    sites.ask('prod', 'read', { ...piece, name: `${old}.disk0.qcow2` }),
    /not a checksum file/,
  );
  await assert.rejects(sites.ask('prod', 'write', { ...own, epoch: 3 }), /do not yet agree/);
  await assert.rejects(sites.ask('prod', 'write', { ...own, length: 5 }), /expected 6/);
  await assert.rejects(sites.ask('third', 'write', own), /no standby/);
  await assert.rejects(sites.ask('third', 'begin', { ...sender, name: 'web' }), /no standby/);
  await sites.ask('prod', 'write', own);

  async function offerWith(
    changes: Partial<Offer>,
    manifest: Partial<Offer['manifest']> = {},
  ): Promise<string> {
    const { id } = await sites.send();
    await assert.rejects(
      sites.ask('prod', 'write', { ...piece, id, name: `${id}.json` }),
      /no longer takes files/,
    );
    const path = join(sites.folder, `${id}.json.part`);
    const offer: Offer = JSON.parse(readFileSync(path, 'utf8'));
    writeFileSync(
      path,
      JSON.stringify({ ...offer, ...changes, manifest: { ...offer.manifest, ...manifest } }),
    );
    await sites.receive();
    return id;
  }
  await assert.rejects(offerWith({}, { id: old }), /describes another backup/);
  await assert.rejects(offerWith({}, { instance_uuid: 'other' }), /describes another instance/);
  await assert.rejects(offerWith({}, { chains: sites.manifest(old).chains }), /not its own/);
  await assert.rejects(offerWith({ base: begun.id }), /does not build on the newest/);
  await assert.rejects(offerWith({ continues: [7] }), /cannot continue disk 7/);
  await assert.rejects(offerWith({ continues: [null] }), /metadata is damaged/);
  const forged = sites.manifest(await offerWith({}, { time: 4e9, project: 'shop', original_uuid: 'other' }));
  assert.deepEqual(
    [forged.time, forged.project, forged.original_uuid, forged.cluster_uuid],
    [sites.time, undefined, undefined, 'prod'],
  );

  sites.schedule = { every_s: 10, keep: 1 };
  for (let round = 0; round < 5; round++, sites.time += 10) await sites.cycle();
  assert.equal(sites.replica.points[0]!.id, old);
  assert.deepEqual(sumsOfFiles(sites, Object.keys(before)), before);
  assert.deepEqual(
    readdirSync(sites.folder).filter((name) => name.endsWith('.part')),
    [],
  );
});

test('a point from a clock that was behind makes no point of an earlier standby look unrecorded', async (t) => {
  const sites = new FileSites(t, { a: 1 });
  const { receiver } = sites;
  const former = await sites.cycle();
  await receiver.propose({ type: 'replica-points-remove', time: sites.time, instance, ids: [former.id] });
  for (const step_s of [60, -3e7, 3e7]) {
    sites.time += step_s;
    await sites.send();
    await sites.receive(null);
  }
  assert.ok(readdirSync(sites.folder).includes(`${former.id}.json`));
});
