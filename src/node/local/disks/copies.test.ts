/** Copies random layouts of holes between every kind of source and target, with interruptions. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, open, readFile, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Knobs } from '../../../../sim/kit/knobs.ts';
import { withChunks } from '../../../drivers/export/data-chunks.ts';
import { copyExtents } from '../../../drivers/storage/copy/copy-extents.ts';
import { all_data } from '../../../drivers/storage/copy/data-map.ts';
import { fillFile } from '../../../drivers/storage/copy/file-target.ts';
import { withSource } from '../../../drivers/storage/copy/reader.ts';
import {
  mapVolume,
  pieceOf,
  volume_chunks,
  volumeTarget,
} from '../../../drivers/storage/copy/volume-sides.ts';
import { createImageFileDriver } from '../../../drivers/storage/file/image-file.ts';
import { filesFor } from '../../../drivers/storage/storage-files.ts';
import { copyToUri } from '../../../drivers/storage/uri/uri-io.ts';
import { needsPrograms } from '../../../drivers/testing/needs.ts';
import { waitFor } from '../../../drivers/testing/wait-for.ts';
import { copyChunks, mapOfOffsets, offsetsIn } from '../exports/export-chunks.ts';
import { copyDiskHere, readRange } from './disk-copy.ts';
import { answerMap, peerMap } from './peer-map.ts';

const mib = 1 << 20;
const seed = Number(process.env.SKEIN_TEST_SEED ?? 1);
const skip = await needsPrograms('qemu-img', 'qemu-nbd');
const env = { now_ms: () => 0, after: () => () => undefined };

async function volume(t, size, template = 'file') {
  const base = await mkdtemp(join(tmpdir(), 'copies-'));
  t.after(() => rm(base, { recursive: true }));
  await mkdir(join(base, 'pool'));
  const storage = createImageFileDriver(template, { allowedDirs: () => [join(base, 'pool')] });
  const uuid = '0b9b5f6a-53a8-47f3-a0a2-6d5b1d1d7c02';
  const path = join(base, 'pool/web', uuid);
  const disk = { uuid, instance_name: 'web', index: 0, size, mode: 'rw', logical_id: ['loop', path] };
  await storage.create(disk);
  return { storage, disk, path, base, size_bytes: size * mib };
}

/** Writes data and written zeros. They often touch the edge of a chunk or of the disk. */
async function scribble({ path, size_bytes }, knobs) {
  const file = await open(path, 'r+');
  for (let left = Math.floor(knobs.range(1, 9)); left > 0; left--) {
    const length = Math.ceil(knobs.range(0, knobs.chance(0.5) ? 9 : 3 * mib));
    const edge = Math.floor(knobs.range(0, size_bytes / mib + 1)) * mib;
    const wanted = knobs.chance(0.5) ? edge - Math.floor(knobs.range(0, 2)) : knobs.range(0, size_bytes);
    const offset = Math.max(0, Math.min(Math.floor(wanted), size_bytes - length));
    await file.write(
      Buffer.alloc(length, knobs.chance(0.2) ? 0 : Math.ceil(knobs.range(0, 255))),
      0,
      length,
      offset,
    );
  }
  await file.close();
}

async function served(t, { base, path }) {
  const socket = join(base, 'socket');
  const options = ['-f', 'raw', '--persistent', '--shared=4', '--socket', socket];
  const server = spawn('qemu-nbd', [...options, path], { stdio: 'ignore' });
  const ended = once(server, 'exit');
  t.after(() => server.kill('SIGKILL') && ended);
  await waitFor('the NBD server', 30_000, async () => existsSync(socket));
  return `nbd+unix:///?socket=${socket}`;
}

const local_sources = {
  'a file': async (_t, { path }) => ({ kind: 'file', path }),
  'a device': async (_t, { path }) => ({ kind: 'block', path }),
  NBD: async (t, from) => ({ kind: 'uri', uri: await served(t, from) }),
};

const intoFile = (zeroed) => async (_t, source, to) => (control) =>
  withSource(source, control.signal, (from) =>
    filesFor(to.path).withFile(to.path, 'r+', (file) =>
      fillFile(file, from, to.size_bytes, { ...control, zeroed }),
    ),
  );

const overVolume = (source, storage, to, control) =>
  withSource(source, control.signal, ({ map, read }) =>
    copyExtents(
      { map, read: ({ offset, length }) => read(length, offset).then(pieceOf) },
      volumeTarget(storage, to.disk),
      { ...control, ...volume_chunks, size_bytes: to.size_bytes },
    ),
  );

/** Each of these returns a function that makes one attempt. */
const local_targets = {
  'a new file': intoFile(true),
  'a used device': intoFile(false),
  'a used volume': async (_t, source, to) => (control) => overVolume(source, to.storage, to, control),
  'a used shared volume': async (_t, source, to) => (control) =>
    to.storage.fenced({ signal: control.signal, admit: async () => undefined }, (storage) =>
      overVolume(source, storage, to, control),
    ),
  async 'a used NBD volume'(t, source, to) {
    const uri = await served(t, to);
    return (control) => copyToUri(uri, source, to.size_bytes, control);
  },
  'a new export': async (_t, source, to) => (control) =>
    withChunks(source, to.size_bytes, control.signal, (reader) => {
      const map = mapOfOffsets((start) => offsetsIn(reader, start, to.size_bytes));
      const write = (bytes, offset) => to.storage.write(to.disk, offset, bytes);
      return copyChunks(
        { ...reader, map },
        to.size_bytes,
        { write, sync: () => to.storage.sync(to.disk) },
        control,
      );
    }),
};

const peer_maps = {
  'a peer': (map) => peerMap((question) => answerMap(map, question)),
  'a peer that knows only windows': (map) => peerMap(({ window }) => answerMap(map, { window })),
  'a peer without a map': () => peerMap(() => Promise.reject(new Error('unknown method'))),
};

const fromPeer = (from, to, map) => (control) =>
  copyDiskHere(env, { map, ask: (range) => readRange(from.storage, from.disk, range) }, to, control);

async function check(t, salt, target, prepare) {
  const knobs = new Knobs(seed ^ salt);
  const size = Math.floor(knobs.range(18, 48));
  const [from, to] = [
    await volume(t, size),
    await volume(t, size, target.includes('shared') ? 'sharedfile' : 'file'),
  ];
  await scribble(from, knobs);
  if (target.includes('used')) await scribble(to, knobs);
  const attempt = await prepare(from, to);
  const interrupted = new AbortController();
  const stop_at = knobs.range(0, from.size_bytes);
  let from_bytes = 0;
  function progress(done_bytes) {
    assert.ok(done_bytes >= from_bytes, 'the position never goes back');
    from_bytes = done_bytes;
    if (done_bytes < stop_at || interrupted.signal.aborted) return;
    interrupted.abort();
    throw new Error('interrupted');
  }
  await assert.rejects(attempt({ signal: interrupted.signal, progress }), /interrupted/);
  from_bytes = knobs.chance(0.5) ? from_bytes : 0;
  await attempt({ signal: t.signal, progress, from_bytes });
  assert.ok(
    (await readFile(from.path)).equals(await readFile(to.path)),
    `the copy differs with the seed ${seed}`,
  );
}

let cases = 0;
for (const [source, accessTo] of Object.entries(local_sources))
  for (const [target, attemptFor] of Object.entries(local_targets)) {
    const salt = ++cases;
    test(`an interrupted copy from ${source} to ${target} ends with equal bytes`, { skip }, (t) =>
      check(t, salt, target, async (from, to) => attemptFor(t, await accessTo(t, from), to)),
    );
  }

for (const [source, mapBy] of Object.entries(peer_maps))
  for (const target of ['a new volume', 'a used volume']) {
    const salt = ++cases;
    test(`an interrupted copy from ${source} to ${target} ends with equal bytes`, { skip }, (t) =>
      check(t, salt, target, (from, to) => fromPeer(from, to, mapBy(mapVolume(from.storage, from.disk)))),
    );
  }

test('a copy of a large disk reads only its data and the old data of the target', { skip }, async (t) => {
  const [from, to] = [await volume(t, 8_192), await volume(t, 8_192)];
  await from.storage.write(from.disk, 5_000 * mib - 1, Buffer.from('ab'));
  await to.storage.write(to.disk, 7_000 * mib, Buffer.from('old'));
  for (const mapBy of Object.values(peer_maps).slice(0, 2)) {
    const asked = [];
    const ask = (range) => asked.push(range.offset / mib) && readRange(from.storage, from.disk, range);
    const map = mapBy(mapVolume(from.storage, from.disk));
    await copyDiskHere(env, { map, ask }, to, { progress: () => undefined });
    assert.deepEqual(asked.sort(), [4_999, 5_000, 7_000]);
  }
  assert.equal(Buffer.from(await to.storage.read(to.disk, 5_000 * mib - 1, 2)).toString(), 'ab');
  assert.deepEqual([...(await to.storage.read(to.disk, 7_000 * mib, 3))], [0, 0, 0]);
  assert.ok((await stat(to.path)).blocks * 512 < 16 * mib);
});

test('a truncated source is an error, and not a disk of holes', { skip }, async (t) => {
  const [from, to] = [await volume(t, 20), await volume(t, 40)];
  for (const map of [mapVolume(from.storage, from.disk), all_data])
    await assert.rejects(fromPeer(from, to, map)({ progress: () => undefined }), /short read/);
});
