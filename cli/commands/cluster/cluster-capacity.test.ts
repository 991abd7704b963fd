import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ClusterReport } from '../../../src/placement/capacity/cluster-report.ts';
import { capacityLines } from './cluster-capacity.ts';

const size = { memory_mib: 2_048, disk_mib: 10_240, vcpus: 1, spindles: 1 };
const group = {
  name: 'default',
  alloc_policy: 'preferred',
  nodes: 3,
  usable: 2,
  standard: { size, count: 7 },
  tiered: [{ size: { ...size, memory_mib: 32_768, vcpus: 8 }, count: 1 }],
  stopped: null,
} as const;
const text = 'web1 needs 2048 MiB of memory, but at most 512 MiB is free, on n3 (1536 MiB short)';
const homeless = [{ name: 'web1', short_memory_mib: 1_536, short_disk_mib: 0, text }];

test('cluster capacity: what fits in each group, and whose loss leaves instances without a place', () => {
  const report: ClusterReport = {
    template: 'sharedfile',
    groups: [
      group,
      {
        ...group,
        name: 'old',
        usable: 0,
        standard: { size, count: 0 },
        tiered: [],
        stopped: 'no node in the group accepts instances',
      },
    ],
    losses: [
      { name: 'node n1', nodes: ['n1'], instances: 2, homeless },
      { name: 'node n2', nodes: ['n2'], instances: 1, homeless: [] },
      { name: 'rack r7 (n1, n2)', nodes: ['n1', 'n2'], instances: 3, homeless },
    ],
    borne: [],
  };
  assert.deepEqual(capacityLines(report, false), [
    'Group default (preferred): 2 of 3 nodes can take instances',
    '  free capacity: 7 instances with 2.0G memory, 10.0G disk, 1 CPU (the standard size)',
    '  or 1 instance with 32.0G memory, 10.0G disk, 8 CPUs',
    'Group old (preferred): 0 of 3 nodes can take instances',
    '  no free capacity: no node in the group accepts instances',
    'If node n1 fails, 1 of its 2 instances cannot be restarted elsewhere:',
    `  ${text}`,
    'If rack r7 (n1, n2) fail, 1 of their 3 instances cannot be restarted elsewhere:',
    `  ${text}`,
  ]);
  const fine = { name: 'node n2', nodes: ['n2'], instances: 1, homeless: [] };
  const safe = { ...report, groups: [], losses: [fine], borne: ['any one node', 'any rack'] };
  assert.deepEqual(capacityLines(safe, false), [
    'Any one node can fail: all instances can be restarted elsewhere.',
    'Any rack can fail: all instances can be restarted elsewhere.',
  ]);
  assert.deepEqual(capacityLines({ ...safe, borne: [] }, true), [
    'If node n2 fails, its 1 instance can be restarted elsewhere.',
  ]);
});
