import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { DiskSpec } from '../../../../drivers/storage/types.ts';
import { hashingAndPacking } from '../../../../drivers/storage/volume-io.ts';
import type { Hasher } from '../compare.ts';
import { findDifference } from './find-difference.ts';
import { day_s, overdueBy, Turn } from './schedule.ts';

const chunk = { offset: 8192, length: 16_384 };
const replicas = () => [Buffer.alloc(32_768, 1), Buffer.alloc(32_768, 1)] as const;

function hasher(bytes: Buffer): Hasher {
  const { hash } = hashingAndPacking(async (_disk, offset, length) =>
    bytes.subarray(offset, offset + length),
  );
  return ({ offset, length, block_bytes }) => hash({} as DiskSpec, offset, length, block_bytes);
}

test('a write that takes seconds to reach the secondary is no difference', async () => {
  const [own, other] = replicas();
  own[13_000] = 2;
  let passed_ms = 0;
  async function pause(delay_ms: number): Promise<void> {
    passed_ms += delay_ms;
    if (passed_ms > 5_000) own.copy(other);
  }
  assert.equal(await findDifference(hasher(own), hasher(other), chunk, { pause }), null);
});

test('zeros on one side are a difference unless the guest may discard', async () => {
  const [own, other] = replicas();
  const find = (discards: boolean) =>
    findDifference(hasher(own), hasher(other), chunk, { pause: async () => undefined, discards });
  own.fill(0, 8192, 12_800);
  other.fill(0, 20_480);
  assert.deepEqual([await find(false), await find(true)], [8192, null]);
  other[13_000] = 2;
  assert.equal(await find(true), 12_288);
});

test('wrong clocks neither prevent comparisons nor repeat them', () => {
  const isDue = (wall_days: number, counted_days?: number): boolean =>
    overdueBy({ ctime: 0 }, undefined, {
      interval_s: 30 * day_s,
      wall_s: wall_days * day_s,
      counted_s: counted_days && counted_days * day_s,
    }) >= 0;
  assert.deepEqual([isDue(29), isDue(-0.1), isDue(999, 1), isDue(-999, 1)], [false, false, false, false]);
  assert.deepEqual([isDue(31), isDue(-999), isDue(1, 31)], [true, true, true]);
});

test('a node compares one disk at a time, and a claim that is not renewed expires', () => {
  const turn = new Turn();
  const claims = [
    ['a', 0],
    ['b', 5],
    ['a', 9],
    ['b', 15],
    ['b', 19],
  ] as const;
  assert.deepEqual(
    claims.map(([disk, now_ms]) => turn.claim(disk, now_ms, 10)),
    [true, false, true, false, true],
  );
});
