import assert from 'node:assert/strict';
import { test } from 'node:test';
import { afterLayout, planLayout, type Wish } from './layout.ts';
import type { LogicalVolume, VolumeGroup } from './types.ts';
import { findingsIn } from './usage.ts';

function groupWith(free: readonly number[], more: Partial<VolumeGroup> = {}): VolumeGroup {
  const physical = free.map((free_mib, at) => {
    return { name: `pv${at}`, size_mib: 1000, free_mib, allocatable: true, missing: false };
  });
  return { name: 'vg', size_mib: 0, free_mib: 0, extent_mib: 4, physical, volumes: [], ...more };
}

function wish(size_mib: number, more: Partial<Wish> = {}): Wish {
  return {
    name: 'a',
    size_mib,
    stripes: 1,
    thin_pool: '',
    exclusive: false,
    spindles: 0,
    round: true,
    ...more,
  };
}

function thinPool(data_percent: number, metadata_percent = 0): LogicalVolume {
  const pool = { data_percent, metadata_percent, zeroes: true, errors_when_full: true, failed: false };
  return {
    name: 'pool',
    size_mib: 100,
    tags: [],
    open: true,
    damaged: false,
    stripes: 1,
    parts: [],
    in_pool: '',
    pool,
  };
}

test('a size is whole extents on every stripe, and the stripes fall until it fits', () => {
  const planned = (group: VolumeGroup, asked: Wish) => {
    const { size_mib, stripes } = planLayout(group, asked);
    return [size_mib, stripes];
  };
  assert.deepEqual(planned(groupWith([900, 900, 900]), wish(1024, { stripes: 3 })), [1032, 3]);
  assert.deepEqual(planned(groupWith([900, 900, 900]), wish(1024, { stripes: 3, round: false })), [1024, 2]);
  assert.deepEqual(planned(groupWith([900, 100, 100]), wish(1024, { stripes: 3 })), [1024, 1]);
  assert.deepEqual(planned(groupWith([900], { extent_mib: 0.375 }), wish(10)), [12, 1]);
  assert.throws(() => planLayout(groupWith([900]), wish(10, { round: false })), /not a multiple of 4 MiB/);
});

test('the disks of one request share the free space', () => {
  const second = (group: VolumeGroup, asked: Wish) => () =>
    planLayout(afterLayout(group, planLayout(group, asked)), asked);
  assert.throws(second(groupWith([400, 400]), wish(600)), /600 MiB are needed, 200 MiB are free/);
  assert.throws(
    second(groupWith([1000]), wish(8, { exclusive: true, spindles: 1 })),
    /needs 1, and it has 0/,
  );
  const thin = groupWith([0], { volumes: [thinPool(0)] });
  assert.throws(
    second(thin, wish(60, { thin_pool: 'pool' })),
    /vg\/pool: 60 MiB are needed, 40 MiB are free/,
  );
});

test('an exclusive disk leaves 3 % of its physical volumes free', () => {
  const exclusive = (size_mib: number) =>
    planLayout(groupWith([996, 1000]), wish(size_mib, { exclusive: true, spindles: 1 }));
  assert.deepEqual(exclusive(972).devices, ['pv1']);
  assert.throws(() => exclusive(973), /needs spindles=2 or more/);
});

test('a thin pool is reported before its data or metadata fills, unless no disk uses it', () => {
  const found = (pool: LogicalVolume, thin_pool = 'pool') =>
    findingsIn(
      { groups: [groupWith([0], { volumes: [pool] })], unused: [] },
      { group: 'vg', thin_pool, exclusive: false },
    ).map(({ severity, text }) => `${severity}: ${text.split(';')[0]}`);
  assert.deepEqual(found(thinPool(79, 79)), []);
  assert.deepEqual(found(thinPool(80, 95)), [
    'warning: thin pool vg/pool is at least 80 % full',
    'error: the metadata of thin pool vg/pool is at least 95 % full',
  ]);
  assert.deepEqual(found(thinPool(99), ''), []);
});
