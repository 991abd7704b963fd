/**
 * Tests the comparison of two replicas. It reports where they differ, but not the blocks that the guest is
 * just writing.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { all_data, mapOfExtents, no_data } from '../../../drivers/storage/copy/data-map.ts';
import { pacer } from '../disks/copy-control.ts';
import { chunk_bytes, compareCopies, type Hasher } from './compare.ts';

const block = 4096;
const size_bytes = 2 * chunk_bytes + 3 * block;

const hasher =
  (image: Buffer, read: () => void = () => undefined): Hasher =>
  async ({ offset, length, block_bytes }) => {
    const hashes: string[] = [];
    for (let at = offset; at < offset + length; at += block_bytes)
      hashes.push(
        createHash('sha256')
          .update(image.subarray(at, Math.min(at + block_bytes, offset + length)))
          .digest('base64'),
      );
    read();
    return hashes;
  };

function compare(one: Hasher, two: Hasher, bytes_per_s = 0, maps = [all_data]) {
  let clock_ms = 0;
  const pause = async (delay_ms: number) => {
    clock_ms += delay_ms;
  };
  const after = (delay_ms: number, callback: () => void) => void pause(delay_ms).then(callback);
  const pace = pacer({ now_ms: () => clock_ms, after }, () => bytes_per_s);
  const options = { size_bytes, maps, pace, pause, progress: () => undefined };
  return compareCopies(one, two, options).then((found) => ({ ...found, clock_ms }));
}

test('equal replicas have no differences, and are compared at the requested rate', async () => {
  const image = Buffer.alloc(size_bytes, 7);
  const found = await compare(hasher(image), hasher(Buffer.from(image)), 1 << 20);
  assert.deepEqual([found.compared_bytes, found.differing, found.restless_bytes], [size_bytes, [], 0]);
  assert.equal(Math.round(found.clock_ms), Math.round(size_bytes / 1048.576));
});

test('differences are reported as whole blocks, and adjacent blocks are merged', async () => {
  const [one, two] = [Buffer.alloc(size_bytes), Buffer.alloc(size_bytes)];
  for (const at of [0, 5 * block + 17, 6 * block, chunk_bytes - 1, chunk_bytes, size_bytes - 1]) two[at] = 1;
  const found = await compare(hasher(one), hasher(two));
  assert.deepEqual(found.differing, [
    { offset: 0, length: block },
    { offset: 5 * block, length: 2 * block },
    { offset: chunk_bytes - block, length: 2 * block },
    { offset: size_bytes - block, length: block },
  ]);
  assert.equal(found.differing_bytes, 6 * block);
});

test('a write of the guest during the comparison is not reported as a difference', async () => {
  const [one, two] = [Buffer.alloc(size_bytes), Buffer.alloc(size_bytes)];
  let written = 0;
  // Each write reaches the two replicas one after the other, and sometimes the comparison reads in between.
  const late = hasher(one, () => {
    if (written % 3 !== 2) two[block] = one[block]!;
    written += 1;
    if (written < 9) one[block] = written;
  });
  assert.deepEqual((await compare(late, hasher(two))).differing, []);
  // A block that changes before every read cannot be compared, and is reported as `restless_bytes`.
  let times = 0;
  const busy = hasher(one, () => {
    times += 1;
    one[block] = times % 250;
  });
  two[block] = 255;
  const found = await compare(busy, hasher(two));
  assert.deepEqual([found.differing, found.restless_bytes], [[], block]);
});

test('a hole differs from data, and holes on both sides take no time', async () => {
  const [empty, written] = [Buffer.alloc(size_bytes), Buffer.alloc(size_bytes)];
  const last = { offset: size_bytes - block, length: block };
  written.fill(1, last.offset);
  const maps = [no_data, mapOfExtents(() => [last])];
  assert.deepEqual((await compare(hasher(empty), hasher(written), 0, maps)).differing, [last]);
  assert.equal((await compare(hasher(empty), hasher(empty), 1 << 20, [no_data, no_data])).clock_ms, 0);
});
