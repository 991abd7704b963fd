/** Tests the stores on a full real file system, which another program fills up again before each write. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Change } from '../../../config/api.ts';
import { fillReserve, isReserveRunningOut, useReserveOf } from '../../../drivers/process/data-reserve.ts';
import { writeDurableJson } from '../../../drivers/process/durable-file.ts';
import { needsRoot } from '../../../drivers/testing/needs.ts';
import { isDiskFull } from '../../../errors/disk-full.ts';
import { allocate } from '../host/keep-reserve.ts';
import { type ImageMeta, image_version, openImage } from './image.ts';

const skip = needsRoot();

async function smallDisk(t: TestContext): Promise<string> {
  const base = mkdtempSync(join(tmpdir(), 'skein-reserve-'));
  const dir = join(base, 'data');
  mkdirSync(dir);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64m,nr_inodes=300', 'tmpfs', dir]);
  t.after(() => {
    execFileSync('umount', ['--lazy', dir]);
    rmSync(base, { recursive: true });
  });
  useReserveOf(dir);
  await fillReserve(allocate);
  return dir;
}

function untilFull(write: (at: number) => void): void {
  assert.throws(() => {
    for (let at = 0; ; at++) write(at);
  }, /ENOSPC/);
}

test('the image keeps every acknowledged write until the reserve is gone', { skip }, async (t) => {
  const dir = await smallDisk(t);
  const image = await openImage(join(dir, 'state'));
  const written: Change[] = [];
  await assert.rejects(async () => {
    for (let index = 1_000; ; index++) {
      untilFull(() => appendFileSync(join(dir, 'filler'), Buffer.alloc(1 << 16)));
      const change = {
        table: 'jobs',
        key: `${index}`,
        value: randomBytes(20_000).toString('hex'),
      } as unknown as Change;
      await image.write({ version: image_version, index } as ImageMeta, [change]);
      written.push(change);
    }
  }, isDiskFull);
  await image.close();
  assert.ok(written.length >= 10, `only ${written.length} writes`);
  assert.equal(await isReserveRunningOut(), true);
  rmSync(join(dir, 'filler'));
  const again = await openImage(join(dir, 'state'));
  await again.close();
  assert.deepEqual(again.initial?.objects.slice(0, written.length), written);
  await fillReserve(allocate);
  untilFull(() => appendFileSync(join(dir, 'filler'), Buffer.alloc(1 << 16)));
  assert.equal(await isReserveRunningOut(), false);
});

test('records are written although no inode is free', { skip }, async (t) => {
  const dir = await smallDisk(t);
  for (let round = 0; round < 20; round++) {
    untilFull((at) => writeFileSync(join(dir, `filler-${round}-${at}`), ''));
    await writeDurableJson(join(dir, 'record'), round);
  }
  assert.equal(await isReserveRunningOut(), true);
});
