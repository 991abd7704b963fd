import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Store } from '../../src/config/storage/import-stores.ts';
import { type Passage, shortages } from './space-on-the-way.ts';

const store = (space: string, free_mib: number, reserve_mib = 0): Store => ({
  space,
  label: space,
  free_mib,
  total_mib: free_mib,
  reserve_mib,
});
const plenty = store('plenty', 1e6);

/** A guest with one full disk of 100 MiB. */
function guest({
  temp = plenty,
  pools = [plenty],
  catalogs = [] as Store[],
  present_mib = 0,
  overcommits = false,
}): Passage {
  const disks = pools.map((each) => ({ store: each, size_mib: 100, overcommits }));
  return {
    staged: { store: temp, present_mib, peak_mib: 200, kept_mib: 100, images_mib: 100 },
    instances: [{ disk_template: 'file', nodes: [], disks, catalog: plenty, quota: null, catalogs }],
  };
}

const verdicts = (...guests: Passage[]): string =>
  shortages(guests)
    .map((each) => (each === null ? 'fits' : each.is_certain ? 'fails' : 'may fail'))
    .join(', ');
const [small, root] = [store('small', 99), store('root', 250)];

for (const [what, guests, expected] of [
  ['a secondary replica needs its space too', [guest({ pools: [plenty, small] })], 'fails'],
  ['a thin pool may hold a larger disk', [guest({ pools: [small], overcommits: true })], 'may fail'],
  ['the space for merging is free again for the disk', [guest({ temp: root, pools: [root] })], 'fits'],
  [
    'a copy, an image and a disk add up',
    [guest({ temp: root, pools: [root], catalogs: [root] })],
    'may fail',
  ],
  [
    "the primary node's catalog keeps its reserve",
    [guest({ catalogs: [plenty, store('c', 600, 576)] })],
    'may fail',
  ],
  [
    'images are removed after each guest',
    [1, 2, 3].map(() => guest({ catalogs: [root] })),
    'fits, fits, fits',
  ],
  ['earlier disks keep their space', [1, 2, 3].map(() => guest({ pools: [root] })), 'fits, fits, may fail'],
  [
    "an earlier guest's disk takes the space for merging",
    [guest({ pools: [root] }), guest({ temp: root })],
    'fits, may fail',
  ],
  [
    'the copy of an earlier attempt is not counted twice',
    [guest({ temp: store('r', 100), pools: [store('r', 100)], present_mib: 100 })],
    'fits',
  ],
] as const)
  test(what, () => assert.equal(verdicts(...guests), expected));
