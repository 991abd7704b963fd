import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cluster, node } from '../../../config/testing/fixtures.ts';
import type { LiveNode } from '../../../ops/types.ts';
import { storagePools } from './storage-pools.ts';

test('a shared pool is listed once, and a lost node has no sizes', () => {
  const nodes = [1, 2, 3].map((n) => ({ ...node, uuid: `${n}`, name: `n${n}` }));
  const report = (problem?: string) => {
    const rbd = { location: 'vms', total_mib: problem ? 0 : 90, free_mib: problem ? 0 : 40, problem };
    return { total_disk_mib: 10, free_disk_mib: 4, shared_pools: { rbd } } as unknown as LiveNode;
  };
  const live = new Map([report('timed out'), report(), report()].map((one, at) => [`${at + 1}`, one]));
  const pools = storagePools(
    { ...cluster, enabled_disk_templates: ['file', 'rbd'] },
    nodes.with(2, { ...nodes[2]!, health: 'lost' }),
    live,
  );
  assert.deepEqual(
    pools.map(({ type, node, free_mib, problem }) => `${type} ${node} ${free_mib} ${problem}`),
    ['rados null 40 timed out', 'file n1 4 null', 'file n2 4 null', 'file n3 null null'],
  );
});
