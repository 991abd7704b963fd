/**
 * Tests the capacity report: how many instances still fit in each group, and the effect of each node failure.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { PlacementView } from '../placement-ask.ts';
import { one_node } from '../redundancy/loss.ts';
import { cluster, group, instance, node } from '../testing/allocation.ts';
import { reportCluster } from './cluster-report.ts';

const small = {
  ...group('x').policy,
  std: { memory_mib: 4_096, cpus: 1, disk_mib: 1_024, disk_count: 1, nic_count: 1, spindle_use: 1 },
  minmax: [
    {
      min: { memory_mib: 64, cpus: 1, disk_mib: 64, disk_count: 0, nic_count: 0, spindle_use: 0 },
      max: { memory_mib: 8_192, cpus: 2, disk_mib: 1_024, disk_count: 16, nic_count: 8, spindle_use: 1 },
    },
  ],
};

function view(): PlacementView {
  const of = cluster(
    [node('a'), node('b'), node('c', { group: 1 }), node('d', { group: 2, offline: true })],
    [instance('x', { template: 'sharedfile', primary: 2 })],
    { groups: ['one', 'two', 'three'].map((name) => group(name, { policy: small })) },
  );
  const offline = { code: 'offline', text: 'is offline' } as const;
  return { cluster: of, refusals: [null, null, null, offline] };
}

test('what fits is counted group by group, so that any one node of it may still be lost', () => {
  const { groups } = reportCluster(view(), {
    template: 'sharedfile',
    lost: [],
    losses: [one_node],
    losses_only: false,
  });
  // For N+1, one of the two nodes must be able to run all instances. Only three of 4 GiB fit into 16 GiB,
  // because memory is never used up completely.
  assert.deepEqual(
    groups.map(({ name, usable, standard, stopped }) => [name, usable, standard.count, stopped]),
    [
      ['one', 2, 3, null],
      // A group of one node cannot be redundant, so no reserve is kept.
      ['two', 1, 3, null],
      ['three', 0, 0, 'no node in the group accepts instances'],
    ],
  );
  assert.deepEqual(groups[0]!.tiered[0], {
    size: { memory_mib: 8_192, disk_mib: 1_024, vcpus: 2, spindles: 1 },
    count: 1,
  });
});

test('a node that is offline has no room for what another would lose', () => {
  const offline = { code: 'offline', text: 'is offline' } as const;
  const of = cluster([node('a'), node('b'), node('d', { offline: true })], [], {
    groups: [group('one', { policy: small })],
  });
  const given: PlacementView = { cluster: of, refusals: [null, null, offline] };
  const { groups } = reportCluster(given, {
    template: 'sharedfile',
    lost: [],
    losses: [one_node],
    losses_only: false,
  });
  assert.equal(groups[0]!.standard.count, 3, 'as if the third were not there');
});

test('of each node: its instances that would find no place; or of one node only', () => {
  const all = reportCluster(view(), {
    template: 'sharedfile',
    lost: [],
    losses: [one_node],
    losses_only: true,
  });
  assert.deepEqual(all.groups, []);
  assert.deepEqual(
    all.losses.map(({ nodes: [of], instances, homeless }) => [
      of,
      instances,
      homeless.map(({ text }) => text),
    ]),
    [
      ['a', 0, []],
      ['b', 0, []],
      ['c', 1, ['x has no other node to run on']],
      ['d', 0, []],
    ],
  );
  const { losses } = reportCluster(view(), {
    template: 'sharedfile',
    lost: ['c'],
    losses: [],
    losses_only: true,
  });
  assert.deepEqual(
    losses.map(({ nodes }) => nodes[0]),
    ['c'],
  );
});

test('of several at once, and of a failure domain, with what has both of its copies there', () => {
  const rack = (name: string) => ({ tags: [`skein:domain:rack:${name}`] });
  const of = cluster(
    [node('a', rack('r1')), node('b', rack('r1')), node('c', rack('r2')), node('d')],
    [
      instance('near', { primary: 0, secondary: 1 }),
      instance('far', { primary: 0, secondary: 2 }),
      instance('big', { template: 'sharedfile', primary: 2, memory_mib: 10_000 }),
      instance('large', { template: 'sharedfile', primary: 3, memory_mib: 10_000 }),
    ],
  );
  const given: PlacementView = { cluster: of, refusals: [null, null, null, null] };
  const ask = { template: 'sharedfile', losses_only: true, lost: [], losses: [] } as const;
  const told = ({ losses }: ReturnType<typeof reportCluster>) =>
    losses.map(({ name, instances, homeless }) => [name, instances, homeless.map((one) => one.text)]);
  const racks = reportCluster(given, { ...ask, losses: [{ level: 'rack' }] });
  assert.deepEqual(told(racks), [
    ['node d', 1, []],
    ['rack r1 (a, b)', 2, ['near would lose both of its replicas']],
    ['rack r2 (c)', 1, []],
  ]);
  assert.deepEqual(racks.borne, []);
  const named = reportCluster(given, { ...ask, lost: ['a', 'b', 'd'] });
  assert.deepEqual(told(named), [
    [
      'nodes a, b and d',
      3,
      [
        'near would lose both of its replicas',
        'large needs 10000 MiB of memory, but at most 5360 MiB is free, on c (4640 MiB short)',
      ],
    ],
  ]);
  const pairs = reportCluster(given, { ...ask, losses: [{ nodes: 1 }, { nodes: 2 }] });
  assert.equal(pairs.losses.length, 4 + 6);
  // Losing both nodes with the replicas of `near` is not a lack of capacity, so it does not count here.
  assert.deepEqual(pairs.borne, ['any one node', 'any 2 nodes of a group']);
});

test('full storage is named as the reason why a mirrored instance is at risk', () => {
  function reason(full: string): string | undefined {
    const nodes = ['a', 'b'].map((name) => node(name, name === full ? { free_disk_mib: 0 } : {}));
    const of = cluster(nodes, [instance('db', { template: 'drbd', primary: 0, secondary: 1 })]);
    const ask = { template: 'sharedfile', losses_only: true, lost: ['a'], losses: [] } as const;
    return reportCluster({ cluster: of, refusals: [null, null] }, ask).losses[0]?.homeless[0]?.text;
  }
  assert.equal(reason('a'), 'db could not resync its replica afterwards, because the storage of a is full');
  assert.equal(reason('b'), 'db could not write new data, because the storage of b is full');
});
