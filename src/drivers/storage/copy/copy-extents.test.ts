import assert from 'node:assert/strict';
import { mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { needsPrograms } from '../../testing/needs.ts';
import { copyExtents } from './copy-extents.ts';
import { all_data, mapOfExtents, no_data } from './data-map.ts';
import { mapImage } from './map-image.ts';
import { chunksWithData, visitChunks } from './visit-chunks.ts';
import { pieceOf, volume_chunks, writerTarget } from './volume-sides.ts';

const mib = 1 << 20;
const ones = { map: all_data, read: async () => pieceOf(Buffer.alloc(mib, 1)) };
const options = { ...volume_chunks, size_bytes: 200 * mib, progress: () => undefined };

async function dataIn(map, size_bytes) {
  const chunks = await Array.fromAsync(chunksWithData([map], { size_bytes, chunk_bytes: mib }));
  return chunks.map(({ offset }) => offset / mib);
}

test('a chunk counts as data if it has any data, or lies beyond the end of the image', {
  skip: await needsPrograms('qemu-img'),
}, async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'holes-'));
  t.after(() => rm(directory, { recursive: true }));
  const path = join(directory, 'image');
  const file = await open(path, 'w');
  for (const offset of [mib + 70_000, 1_031 * mib - 1]) await file.write('x', offset);
  await file.truncate(1_040 * mib);
  assert.deepEqual(await dataIn(mapImage({ kind: 'file', path }), 1_042 * mib), [1, 1_030, 1_040, 1_041]);
  assert.equal((await dataIn(mapImage({ kind: 'file', path: `${path}.gone` }), 40 * mib)).length, 40);

  // One map does not hold this many extents.
  const places = Array.from({ length: 4_200 }, (_, at) => 2_000 + 3 * at);
  for (const place of places) await file.write('x', place * mib);
  await file.truncate(15_000 * mib);
  await file.close();
  assert.deepEqual(await dataIn(mapImage({ kind: 'file', path }), 15_000 * mib), [1, 1_030, ...places]);
});

test('holes count neither for the rate nor for the work that is left', async () => {
  const map = mapOfExtents(() => [0, 500].map((at) => ({ offset: at * mib, length: 2 * mib })));
  const [left, paced] = [[], []];
  const control = {
    progress: (_done, { left_bytes }) => left.push(left_bytes / mib),
    pace: async (bytes) => void paced.push(bytes / mib),
  };
  await visitChunks([map, no_data], { ...options, ...control, size_bytes: 1_000 * mib }, async () => mib);
  assert.deepEqual(left, [3, 2, 1, 0, 0]);
  assert.deepEqual(paced, [1, 1, 1, 1]);
});

test('a sync that fails in the background fails the copy, although the next one succeeds', async () => {
  let syncs = 0;
  const sync = () => (++syncs === 1 ? Promise.reject(new Error('lost writes')) : Promise.resolve());
  const target = writerTarget({ map: no_data, write: async () => undefined, sync });
  await assert.rejects(copyExtents(ones, target, { ...options, size_bytes: 70 * mib }), /lost writes/);
});

test('no write is still running when a copy has failed', async () => {
  let running = 0;
  async function write(_bytes, offset) {
    if (offset === 5 * mib) throw new Error('refused');
    running += 1;
    await setImmediate();
    running -= 1;
  }
  const target = writerTarget({ map: no_data, write, sync: async () => undefined });
  await assert.rejects(copyExtents(ones, target, options), /refused/);
  assert.equal(running, 0);
});

test('the check of the free space counts the writes that are under way', async () => {
  const asked = [];
  const target = writerTarget({ map: no_data, write: () => setImmediate(), sync: async () => undefined });
  const beforeWrite = async (bytes) => void asked.push(bytes / mib);
  await copyExtents(ones, target, { ...options, size_bytes: 3 * mib, beforeWrite });
  assert.deepEqual(asked, [1, 2, 3]);
});

test('a canceled loop does not wait for a map that never arrives', async () => {
  const cancel = new AbortController();
  const frozen = () => new Promise(() => cancel.abort(new Error('canceled')));
  await assert.rejects(visitChunks([frozen], { ...options, signal: cancel.signal }, assert.fail), /canceled/);
});

test('the zeros around the data of a chunk do not fill a hole in the target', async () => {
  const source = { map: all_data, read: async () => pieceOf(Buffer.alloc(mib).fill(1, 200_000, 300_000)) };
  const written = [];
  const write = async (bytes, offset) => written.push([offset >> 10, bytes.length >> 10]);
  await copyExtents(source, writerTarget({ map: no_data, write, sync: async () => undefined }), {
    ...options,
    size_bytes: mib,
  });
  assert.deepEqual(written, [[192, 128]]);
});
