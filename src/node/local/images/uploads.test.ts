import assert from 'node:assert/strict';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { disk, setUp, task } from '../../../drivers/image/testing/fixtures.ts';
import { type Upload, UploadStore } from '../../../drivers/image/upload-store.ts';
import { filesIn } from '../../../drivers/storage/storage-files.ts';
import { needsPrograms } from '../../../drivers/testing/needs.ts';
import { createTestEnv } from '../../../runtime/testing/env.ts';
import type { Member } from '../../base/member-types.ts';
import type { ActionContext, ActionWorld } from '../../base/steps/types.ts';
import { fetchImage } from './images.ts';
import { sweepUploads } from './uploads.ts';

const without_openssl = await needsPrograms('openssl');

const mib = 1 << 20;
const upload = (id: string, size_bytes: number): Upload => ({
  id,
  name: id,
  size_bytes,
  checksum: null,
  fingerprint: null,
  offset: 0,
  mtime: 0,
});

test('a broken connection keeps what has arrived, and the catalog takes the file without a copy', {
  skip: without_openssl,
}, async (t) => {
  const { uploads, cache } = (await setUp(t)).driver;
  await uploads.create(upload('a', disk.length));
  async function* broken(): AsyncGenerator<Buffer> {
    yield disk.subarray(0, 1000);
    throw new Error('aborted');
  }
  const first = uploads.append('a', 0, broken(), 0);
  await assert.rejects(uploads.append('a', 0, broken(), 0), /another request/);
  assert.equal((await first).offset, 1000);
  await uploads.append('a', 1000, Readable.from([disk.subarray(1000)]), 0);
  await cache.add('image', uploads.pathOf('a'), null, task);
  assert.equal(statSync(cache.pathOf('image')).ino, statSync(uploads.pathOf('a')).ino);
  await uploads.remove('a');
  assert.ok(readFileSync(cache.pathOf('image')).equals(disk));
});

test("a member's job reads nothing but a complete upload of its project", {
  skip: without_openssl,
}, async (t) => {
  const { driver } = await setUp(t);
  const { uploads } = driver;
  for (const [id, project_uuid] of Object.entries({
    own: 'shop',
    partial: 'shop',
    other: 'blog',
    shared: '',
  })) {
    await uploads.create({ ...upload(id, disk.length), ...(project_uuid && { project_uuid }) });
    if (id !== 'partial') await uploads.append(id, 0, Readable.from([disk]), 0);
  }
  await assert.rejects(
    uploads.create({ ...upload('third', 1), project_uuid: 'shop' }),
    /already has 2 uploads/,
  );
  const shop = { uuid: 'shop', name: 'shop', quota: { disk: 8 } };
  const state = { find: () => [], list: (table: string) => (table === 'projects' ? [shop] : []) };
  const add = (id: string) =>
    fetchImage(
      { drivers: { images: driver }, state, env: createTestEnv() } as unknown as ActionWorld,
      { image: id, source: uploads.pathOf(id), checksum: null, upload_of: 'shop' },
      task as unknown as ActionContext,
    );
  for (const id of ['partial', 'other', 'shared', 'missing'])
    await assert.rejects(add(id), /not a complete upload of this project/);
  assert.equal((await add('own')).file_bytes, disk.length);
  const packed = gzipSync(Buffer.alloc(16 * mib, 1));
  await uploads.remove('own');
  await uploads.create({ ...upload('packed', packed.length), project_uuid: 'shop' });
  await uploads.append('packed', 0, Readable.from([packed]), 0);
  await assert.rejects(add('packed'), /exceeds the disk quota/);
});

test('uploads leave a reserve, also together, and also when something else fills the disk', async (t) => {
  const { cache_dir } = await setUp(t);
  const space = { bsize: mib, blocks: 100_000, bavail: 5_100 };
  const store = new UploadStore(cache_dir, { ...filesIn(cache_dir), statfs: async () => space as never });
  await store.create(upload('a', 60 * mib));
  await assert.rejects(store.create(upload('b', 60 * mib)), /need 120 MiB.*5000 MiB must stay free/);
  async function* whileFilling(): AsyncGenerator<Buffer> {
    for (;;) {
      yield disk;
      space.bavail = 5_000;
    }
  }
  await assert.rejects(store.append('a', 0, whileFilling(), 0), { reason: 'no-space' });
  assert.deepEqual([(await store.get('a')).offset, statSync(store.pathOf('a')).size], [32 * mib, 32 * mib]);
});

test('an upload is removed after a day without data, or once it is added, but never under its job', async (t) => {
  const { driver } = await setUp(t);
  const { uploads } = driver;
  for (const [id, time] of Object.entries({ old: 0, recent: 0, running: 0, success: 10, error: 0 })) {
    await uploads.create(upload(id, 1));
    if (id === 'recent' || id === 'error') continue;
    await uploads.append(id, 0, Readable.from([Buffer.of(1)]), time);
  }
  writeFileSync(uploads.pathOf('orphan'), 'x');
  const jobs = ['running', 'success', 'error'].map((status) => ({
    status,
    ops: [{ input: { source: uploads.pathOf(status) } }],
  }));
  const state = { get: () => undefined, list: () => jobs };
  let now_ms = 0;
  const env = { now_ms: () => now_ms, wall_s: () => 1e9 };
  const member = { state, drivers: { images: driver }, env } as unknown as Member;
  await sweepUploads(member);
  assert.ok(await uploads.get('old'), 'the wall clock alone removes nothing');
  for (const id of ['recent', 'error']) await uploads.append(id, 0, Readable.from([Buffer.of(1)]), 10);
  now_ms = 86_405_000;
  await sweepUploads(member);
  assert.deepEqual(
    readdirSync(dirname(uploads.pathOf('old'))).sort(),
    ['error', 'recent', 'running'].flatMap((id) => [`${id}.data`, `${id}.json`]),
  );
});
