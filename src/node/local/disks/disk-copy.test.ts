/**
 * Tests copying a disk between two real images on this host: equal chunks are not sent, and the copy
 * continues after the source was unreachable.
 */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, open, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { all_data } from '../../../drivers/storage/copy/data-map.ts';
import { createImageFileDriver } from '../../../drivers/storage/file/image-file.ts';
import type { DiskSpec, StorageDriver } from '../../../drivers/storage/types.ts';
import { copyDiskHere, type PeerDisk, readRange } from './disk-copy.ts';

const uuid = '0b9b5f6a-53a8-47f3-a0a2-6d5b1d1d7c02';
const size = 6;
const chunk_bytes = 1 << 20;

interface Side {
  readonly storage: StorageDriver;
  readonly disk: DiskSpec;
}

async function side(t: TestContext): Promise<Side> {
  const top = await mkdtemp(join(tmpdir(), 'copy-'));
  t.after(() => rm(top, { recursive: true }));
  const base = join(top, 'base');
  await mkdir(base);
  const storage = createImageFileDriver('file', { allowedDirs: () => [base] });
  const logical_id = ['loop', `${base}/web1/${uuid}`];
  const disk: DiskSpec = { uuid, instance_name: 'web1', index: 0, size, mode: 'rw', logical_id };
  await storage.create(disk);
  return { storage, disk };
}

async function writeAt(disk: DiskSpec, offset: number, text: string): Promise<void> {
  const handle = await open(String(disk.logical_id[1]), 'r+');
  await handle.write(text, offset);
  await handle.close();
}

/** Copies with a clock on which waiting takes no real time. */
function copy(storage: StorageDriver, disk: DiskSpec, from: PeerDisk, waiting?): Promise<number> {
  let now_ms = 0;
  function after(delay_ms: number, callback: () => void) {
    now_ms += delay_ms;
    queueMicrotask(callback);
    return () => undefined;
  }
  return copyDiskHere(
    { now_ms: () => now_ms, after },
    from,
    { storage, disk },
    { progress: () => undefined, waiting },
  );
}

/** Returns a disk whose `ask` answers as the source host would. */
function peerOf(from: Side, asked: number[], fail: (count: number) => Error | null): PeerDisk {
  let count = 0;
  return {
    map: all_data,
    async ask({ offset, length, hash }) {
      const failure = fail(++count);
      if (failure !== null) throw failure;
      const [own] = await from.storage.hash(from.disk, offset, length, length);
      if (own === hash) return null;
      asked.push(offset / chunk_bytes);
      return from.storage.read(from.disk, offset, length);
    },
  };
}

const code = (name: string) => Object.assign(new Error(name), { code: name });

test('only the chunks that differ are sent', async (t) => {
  const [from, to] = [await side(t), await side(t)];
  await writeAt(from.disk, 5, 'first');
  await writeAt(from.disk, size * chunk_bytes - 4, 'last');
  await writeAt(to.disk, 3 * chunk_bytes, 'left over');
  const sent: number[] = [];
  const copied = await copy(
    to.storage,
    to.disk,
    peerOf(from, sent, () => null),
  );
  assert.deepEqual(sent.sort(), [0, 3, 5]);
  assert.equal(copied, 3 * chunk_bytes);
  const [one, two] = await Promise.all([from, to].map(({ disk }) => readFile(String(disk.logical_id[1]))));
  assert.ok(one!.equals(two!));
});

test('a copy retries if the source does not answer, and fails if the source refuses', async (t) => {
  const [from, to] = [await side(t), await side(t)];
  await writeAt(from.disk, 0, 'first');
  const flaky = peerOf(from, [], (count) => (count % 2 === 1 ? code('broken') : null));
  assert.equal(await copy(to.storage, to.disk, flaky), chunk_bytes);
  const refusing = peerOf(from, [], () => code('remote'));
  await assert.rejects(copy(to.storage, to.disk, refusing), /remote/);
  const silent = peerOf(from, [], () => code('unreachable'));
  const waits = new Set();
  await assert.rejects(
    copy(to.storage, to.disk, silent, (what) => waits.add(what)),
    /unreachable/,
  );
  assert.deepEqual([...waits], ['the node that has the data, which does not answer']);
});

test('compression shortens a range, and does not inflate random data', async (t) => {
  const [from, to] = [await side(t), await side(t)];
  await writeAt(from.disk, 5, 'first');
  await from.storage.write(from.disk, chunk_bytes, randomBytes(chunk_bytes));
  let sent_bytes = 0;
  await copy(to.storage, to.disk, {
    ...peerOf(from, [], () => null),
    compress: true,
    async ask(params) {
      const bytes = await readRange(from.storage, from.disk, params);
      sent_bytes += bytes?.byteLength ?? 0;
      return bytes;
    },
  });
  assert.ok(sent_bytes < 1.1 * chunk_bytes, `${sent_bytes}`);
  const [one, two] = await Promise.all([from, to].map(({ disk }) => readFile(String(disk.logical_id[1]))));
  assert.ok(one!.equals(two!));
});

test('a large copy is flushed as it goes, so that no flush has much to write', async (t) => {
  const to = await side(t);
  const unflushed_mib = [0];
  const storage: StorageDriver = {
    ...to.storage,
    hash: async () => [''],
    write: async () => void unflushed_mib.push(unflushed_mib.pop()! + 1),
    sync: async () => void unflushed_mib.push(0),
  };
  const chunk = new Uint8Array(chunk_bytes).fill(1);
  await copy(storage, { ...to.disk, size: 1_000 }, { ...peerOf(to, [], () => null), ask: async () => chunk });
  assert.ok(Math.max(...unflushed_mib) < 256, String(unflushed_mib));
  assert.equal(unflushed_mib.at(-1), 0);
});
