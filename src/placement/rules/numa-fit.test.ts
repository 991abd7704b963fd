/** Placement on nodes with two NUMA nodes, through the same call that the leader makes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { answerAsk } from '../answer-ask.ts';
import type { PlacementInstance, PlacementNuma } from '../model/cluster.ts';
import { type SmallCluster, smallCluster } from '../testing/small-cluster.ts';
import { allows, compileRules, copyRules, type PlacementRules, totalPenalty } from './rules.ts';
import { moveTo, openTableRules } from './table-rules.ts';

const cpu = ['skein:cpu:exclusive'];
const both = [...cpu, 'skein:memory:exclusive'];
const whole = ['skein:numa:exclusive'];

/** Two NUMA nodes, each with four cores of two threads and 8 GiB. */
function host(first: Partial<PlacementNuma> = {}, second: Partial<PlacementNuma> = {}) {
  const empty = { cpus: 8, total_mib: 8192, memory_mib: 8000, huge_mib: 0, guests: [] };
  return {
    threads_per_core: 2,
    hugetlbfs: ['/dev/hugepages'],
    numa_nodes: 2,
    numa: [first, second].map((own) => ({ ...empty, ...own })),
  };
}

/** The name of the chosen node, or why the first node was refused. */
function place(given: SmallCluster, wanted: Partial<PlacementInstance>): string {
  const cluster = smallCluster(given);
  const { instances } = smallCluster({ nodes: [], instances: [['new', '', wanted]] });
  const { primary: _primary, secondary: _secondary, ...instance } = instances[0]!;
  const answer = answerAsk(
    { cluster, refusals: cluster.nodes.map(() => null) },
    {
      type: 'allocate',
      instance,
      node_count: 1,
      group: null,
      exclude: [],
      admission: 'off',
      check_policy: false,
    },
  );
  return answer.nodes?.[0]?.name ?? answer.refused[0]?.text ?? '';
}

function rulesOf(given: SmallCluster): PlacementRules {
  const compiled = compileRules(smallCluster(given));
  assert.ok('rules' in compiled);
  return compiled.rules;
}

test('free cores on two NUMA nodes do not add up', () => {
  const instances = ['a', 'b'].map((name) => [name, 'n1', { vcpus: 3, tags: cpu }] as const);
  const spread = {
    nodes: [['n1', host({ guests: ['uuid-a'] }, { guests: ['uuid-b'] })]],
    instances,
  } as const;
  assert.equal(place(spread, { vcpus: 4, tags: cpu }), 'n1');
  assert.match(place(spread, { vcpus: 5, tags: cpu }), /new needs 5 virtual CPUs on one NUMA node/);
  const packed = { nodes: [['n1', host({ guests: ['uuid-a', 'uuid-b'] })]], instances } as const;
  assert.equal(place(packed, { vcpus: 8, tags: cpu }), 'n1');
});

test('cores and memory must be free on the same NUMA node', () => {
  const tight = host({ memory_mib: 2000 }, { guests: ['uuid-a'] });
  const given = { nodes: [['n1', tight]], instances: [['a', 'n1', { vcpus: 8, tags: both }]] } as const;
  const wanted = { vcpus: 2, memory_mib: 3000 };
  assert.match(
    place(given, { ...wanted, tags: both }),
    /2 virtual CPUs and 3000 MiB of memory on one NUMA node/,
  );
  assert.equal(place(given, { ...wanted, tags: cpu }), 'n1');
  assert.equal(
    place(
      {
        ...given,
        nodes: [
          ['n1', tight],
          ['n2', host()],
        ],
      },
      { ...wanted, tags: both },
    ),
    'n2',
  );
});

test('huge pages are a pool of their own, and a stopped instance keeps its share', () => {
  const nodes = [['n1', host({ huge_mib: 1500 }, { huge_mib: 1000 })]] as const;
  const wanted = { memory_mib: 1024, tags: cpu, mem_path: '/dev/hugepages' };
  assert.equal(place({ nodes }, wanted), 'n1');
  const instances = [['a', 'n1', { ...wanted, status: 'ADMIN_down' }]] as const;
  assert.match(place({ nodes, instances }, wanted), /1024 MiB of huge pages on one NUMA node/);
  assert.equal(place({ nodes, instances }, { ...wanted, mem_path: '/dev/shm' }), 'n1');
});

test('guests with only cores make way for a whole NUMA node, but guests with bound memory cannot', () => {
  const beside = (tags: readonly string[]) =>
    place(
      {
        nodes: [['n1', host({ guests: ['uuid-a'] }, { guests: ['uuid-b'] })]],
        instances: ['a', 'b'].map((name) => [name, 'n1', { tags }] as const),
      },
      { tags: whole },
    );
  assert.equal(beside(cpu), 'n1');
  assert.match(beside(both), /new needs whole NUMA nodes/);
});

test('a new instance may not be larger than a NUMA node, but one that exists can still move', () => {
  const nodes = [
    ['n1', host()],
    ['n2', host()],
  ] as const;
  assert.match(place({ nodes }, { vcpus: 9, tags: cpu }), /9 virtual CPUs, more than any NUMA node has/);
  assert.match(place({ nodes }, { vcpus: 9, tags: whole }), /^n\d$/);
  assert.equal(
    allows(rulesOf({ nodes, instances: [['old', 'n1', { vcpus: 9, tags: cpu }]] }), 0, 1, -1),
    true,
  );
});

test('the tags of a group apply to the instances on its nodes only', () => {
  const rules = rulesOf({
    groups: [{ tags: cpu }, { name: 'shared', uuid: 'uuid-shared' }],
    nodes: [
      ['n1', host()],
      ['n2', { ...host(), group: 1 }],
    ],
    instances: [
      ['a', 'n1', { vcpus: 6 }],
      ['b', 'n1', { vcpus: 6 }],
      ['c', 'n2', { vcpus: 3 }],
      ['d', 'n2', { vcpus: 2 }],
    ],
  });
  assert.deepEqual(
    [allows(rules, 2, 0, -1), allows(rules, 3, 0, -1), allows(rules, 0, 1, -1)],
    [false, true, true],
  );
});

test('property: after any moves, the running penalty is that of the same cluster read afresh', async () => {
  const nodes = [
    ['n1', host({ guests: ['uuid-i0'] })],
    ['n2', host({ memory_mib: 3000 })],
  ] as const;
  const size = fc.record({
    vcpus: fc.integer({ min: 1, max: 8 }),
    memory_mib: fc.integer({ min: 1000, max: 6000 }),
    tags: fc.constantFrom([], cpu, both, whole),
  });
  const moves = fc.array(fc.tuple(fc.nat(3), fc.nat(1)));
  await fc.assert(
    fc.property(fc.array(size, { minLength: 4, maxLength: 4 }), moves, (sizes, steps) => {
      const where = sizes.map(() => 0);
      const now = () =>
        rulesOf({ nodes, instances: sizes.map((one, at) => [`i${at}`, `n${where[at]! + 1}`, one]) });
      const first = now();
      const table = openTableRules(first);
      if (table === null) return;
      const untouched = copyRules(first);
      for (const [instance, node] of steps) {
        moveTo(table, instance, node, -1);
        where[instance] = node;
      }
      assert.equal(table.penalty, totalPenalty(now()));
      assert.deepEqual(first.capacity.given, untouched.capacity.given);
    }),
    { seed: 1 },
  );
});
