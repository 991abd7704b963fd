/**
 * Captures of disks of several TiB, with a real QEMU. The disks are sparse files on tmpfs, which allows any
 * size.
 */
import assert from 'node:assert/strict';
import { statfsSync } from 'node:fs';
import { mkdtemp, open, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type TestContext } from 'node:test';
import { withChunks } from '../../../export/data-chunks.ts';
import { chunk_bytes, window_bytes } from '../../../export/types.ts';
import { createLocalProcessKeeper } from '../../../process/testing/local-process-keeper.ts';
import { guestSpec } from '../../../testing/guest-spec.ts';
import { needsQemu } from '../../../testing/needs.ts';
import { createKvmDriver } from '../kvm-driver.ts';

const skip = await needsQemu();
const is_ext4 = statfsSync(tmpdir()).type === 0xef53;
const tib = 2 ** 40;
const { name } = guestSpec();
const last_chunk = Buffer.alloc(chunk_bytes, 7);

async function startGuest(t: TestContext, size_bytes: number) {
  const [run_dir, disk_dir] = [await mkdtemp(join(tmpdir(), 'large-')), await mkdtemp('/dev/shm/large-')];
  const keeper = createLocalProcessKeeper();
  t.after(async () => {
    await keeper.close();
    for (const dir of [run_dir, disk_dir]) await rm(dir, { recursive: true });
  });
  const path = join(disk_dir, 'disk');
  const file = await open(path, 'w');
  await file.write(last_chunk, 0, chunk_bytes, size_bytes - chunk_bytes).finally(() => file.close());
  const scratch_dir = join(run_dir, 'scratch');
  const options = { run_dir, scratch_dir, keeper, network: new Map(), query_timeout_ms: 20_000 };
  const driver = createKvmDriver({ ...options, accel: 'tcg' });
  await driver.start(guestSpec({ disks: [{ uuid: 'a', path, mode: 'rw' }] }), { paused: false });
  return { driver, path, scratch_dir };
}

test('data beyond 2 TiB is found and read, in a capture and in a file', { skip }, async (t) => {
  const size = 2 * tib + window_bytes;
  const { driver, path } = await startGuest(t, size);
  await driver.capture.prepare(name, ['a']);
  await driver.capture.begin(name, null);
  const capture = (await driver.capture.serve(name, { whole: false }))[0]!;
  const uri = `nbd+unix:///${capture.name}?socket=${capture.socket}`;
  for (const source of [
    { kind: 'uri', uri, capture },
    { kind: 'file', path },
  ] as const)
    await withChunks(source, size, t.signal, async (reader) => {
      assert.deepEqual(await reader.map(0, window_bytes), { end: window_bytes, data: [] });
      const { offset, length } = (await reader.map(0, size)).data.at(-1)!;
      assert.ok(offset >= 2 * tib && offset <= size - chunk_bytes);
      assert.equal(offset + length, size);
      assert.ok(last_chunk.equals((await reader.read(size - chunk_bytes))!));
    });
});

test('a disk that is too large for the scratch directory is refused, and its guest keeps running', {
  skip: skip || (!is_ext4 && 'needs a temporary directory on ext4'),
}, async (t) => {
  const { driver, scratch_dir } = await startGuest(t, 16 * tib);
  await assert.rejects(driver.capture.prepare(name, ['a']), {
    message: /scratch cannot hold a sparse file of 16384 GiB/,
    hint: /mount XFS/,
  });
  await driver.capture.end(name);
  assert.deepEqual(await readdir(scratch_dir), []);
  assert.equal((await driver.list())[0]?.state, 'running');
});
