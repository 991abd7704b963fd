import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addPool, poolState } from '../../../config/storage/testing/pool-state.ts';
import type { Facts } from './facts.ts';
import { type Pool, poolsOf, withDistinctSpace } from './pools.ts';

test('space that two pools share is counted once', () => {
  const state = poolState(addPool('fast', 'dir', '/srv/nvme'), addPool('lean', 'thin', 'xenvg/thin'));
  const directory = { total_disk_mib: 1000, free_disk_mib: 500, space_id: '8:1' };
  const pools = {
    'default-dir': directory,
    fast: directory,
    'default-vg': { total_disk_mib: 100, free_disk_mib: 20 },
    lean: { total_disk_mib: 80, free_disk_mib: 80 },
  };
  const facts = {
    state,
    connected: new Set(),
    cluster: state.get('cluster', 'cluster'),
    live: new Map([['node-1', { pools, age_ms: 0 }]]),
  } as unknown as Facts;
  assert.equal(poolsOf(facts).length, 4);
  assert.deepEqual(
    withDistinctSpace(poolsOf(facts)).map(({ total_mib }) => total_mib),
    [1000, 20, 80],
  );
});

test('quotas are added up, unless a pool has their whole file system', () => {
  const limited = (quota_id?: string) => ({ space_id: '8:1', quota_id }) as Pool;
  const ids = (...pools: Pool[]) => withDistinctSpace(pools).map(({ quota_id }) => quota_id);
  assert.deepEqual(ids(limited('a'), limited('a'), limited('b')), ['a', 'b']);
  assert.deepEqual(ids(limited(), limited('a')), [undefined]);
});
