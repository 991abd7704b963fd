import assert from 'node:assert/strict';
import { constants, mkdtempSync, readFileSync, rmdirSync, statSync } from 'node:fs';
import { open, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { runTool } from '../../cli/lab/run-tool.ts';
import { mountSlowDisk } from './slow-disk.ts';
import { mountVolatileDisk, no_volatile_disk, type VolatileDisk } from './volatile-disk.ts';

const page = 4096;
const size = 256 * page;
const filled = (value: number): Buffer => Buffer.alloc(size, value);
const pagesOf = (path: string): number[] => [...readFileSync(path).filter((_, at) => at % page === 0)];
const valuesOf = (path: string): number[] => [...new Set(readFileSync(path))].sort();

/** A disk with one synced file of ones. */
async function withFile(t: TestContext): Promise<{ disk: VolatileDisk; path: string; stable: string }> {
  const dir = mkdtempSync(join(tmpdir(), 'skein-mount-'));
  const disk = await mountVolatileDisk(dir);
  t.after(() => disk.unmount().then(() => rmdirSync(dir)));
  const path = join(dir, 'file');
  await writeFile(path, filled(1), { flush: true });
  return { disk, path, stable: join(disk.stable_dir, 'file') };
}

describe('a volatile disk', { skip: no_volatile_disk }, () => {
  it('keeps a subset of the unsynced writes that depends on the seed and not on their order', async (t) => {
    const { disk, path } = await withFile(t);
    const survivors = async (seed: number): Promise<number[]> => {
      await writeFile(path, filled(1), { flush: true });
      await using file = await open(path, 'r+');
      for (const value of [2, 3]) await file.write(filled(value), 0, size, 0);
      assert.deepEqual(valuesOf(path), [3]);
      const lost = await disk.cutPower(seed);
      await assert.rejects(file.sync(), { code: 'EIO' });
      assert.deepEqual(valuesOf(path), [1, 2, 3]);
      assert.equal(pagesOf(path).filter((value) => value !== 3).length, lost);
      return pagesOf(path);
    };
    const first = await survivors(1);
    assert.deepEqual(await survivors(1), first);
    assert.notDeepEqual(await survivors(2), first);
  });

  it('stores only its own pages for a write with O_DSYNC, and all pages for fdatasync', async (t) => {
    const { disk, path, stable } = await withFile(t);
    await writeFile(path, filled(2), { flag: 'r+' });
    await using file = await open(path, constants.O_WRONLY | constants.O_DSYNC);
    await file.write(filled(3), 0, page, page + 1);
    assert.deepEqual(pagesOf(stable).slice(0, 4), [1, 2, 3, 1]);
    await file.datasync();
    assert.equal(await disk.cutPower(1), 0);
    assert.deepEqual(readFileSync(path), filled(2).fill(3, page + 1, 2 * page + 1));
  });

  it('frees the space of a hole when it is synced', async (t) => {
    const { path, stable } = await withFile(t);
    await runTool(['qemu-io', '-f', 'raw', '-t', 'unsafe', '-d', 'unmap', '-c', `discard 0 ${size}`, path]);
    assert.deepEqual([valuesOf(path), valuesOf(stable)], [[0], [1]]);
    await runTool(['sync', path]);
    assert.deepEqual([valuesOf(stable), statSync(stable).blocks], [[0], 0]);
  });

  it('reports a failed sync once to each descriptor, and never stores its data', async (t) => {
    const { disk, path, stable } = await withFile(t);
    await using writer = await open(path, 'r+');
    await using reader = await open(path, 'r');
    await writer.write(filled(2));
    await disk.failNextSync();
    for (const file of [writer, reader]) {
      await assert.rejects(file.datasync(), { code: 'EIO' });
      await file.datasync();
    }
    assert.equal(await disk.failedSyncs(), 1);
    assert.deepEqual([valuesOf(path), valuesOf(stable)], [[2], [1]]);
    await runTool(['dd', `if=${path}`, 'iflag=nocache', 'count=0']);
    assert.deepEqual(valuesOf(path), [1]);
  });

  it('loses the data of a stalled sync', async (t) => {
    const { disk, path } = await withFile(t);
    await using file = await open(path, 'r+');
    await file.write(filled(2));
    await disk.stallSyncs(60_000);
    const failed = assert.rejects(file.datasync(), { code: 'EIO' });
    await runTool(['ls', dirname(path)]);
    assert.ok((await disk.cutPower(1)) > 0);
    await failed;
  });

  it('delays a sync under ext4, and takes writes to the same file meanwhile', async (t) => {
    const dir = mkdtempSync(join(tmpdir(), 'skein-mount-'));
    const disk = await mountSlowDisk(dir, { sync_delay_ms: 400 });
    t.after(() => disk.unmount().then(() => rmdirSync(dir)));
    await using file = await open(join(dir, 'file'), 'w');
    await file.write(filled(1));
    const began = performance.now();
    let synced = false;
    const sync = file.datasync().then(() => {
      synced = true;
    });
    let late_writes = 0;
    while (!synced) {
      if (performance.now() - began > 100) late_writes += 1;
      await file.write(filled(2), 0, page, 0);
    }
    await sync;
    assert.ok(performance.now() - began >= 400);
    assert.ok(late_writes > 3, `only ${late_writes} writes began during the delay`);
  });
});
