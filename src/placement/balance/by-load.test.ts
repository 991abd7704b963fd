/** Tests which moves balancing by load plans. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { PlacementInstance, PlacementNode } from '../model/cluster.ts';
import { one_node } from '../redundancy/loss.ts';
import { cluster, instance, node } from '../testing/allocation.ts';
import { balancePlan, nextMove } from './balance-plan.ts';
import { load_periods } from './by-load.ts';

type Guest = readonly [primary: number, cores: number | null, changes?: Partial<PlacementInstance>];

/** Plans for nodes a, b and c of 16 CPUs. */
function moveOf(guests: readonly Guest[], of_b: Partial<PlacementNode> = {}): string | undefined {
  const instances = guests.map(([primary, , changes], at) =>
    instance(`i${at}`, { template: 'sharedfile', primary, ...changes }),
  );
  const loads = Object.fromEntries(
    guests.flatMap(([, cores], at) =>
      cores === null ? [] : [[`i${at}`, new Array(load_periods).fill(cores)]],
    ),
  );
  const move = nextMove(
    balancePlan(cluster([node('a'), node('b', of_b), node('c')], instances), {
      group: null,
      max_moves: 1,
      min_gain: 0.1,
      gain_per_gib: 0,
      gain_per_down_s: 0,
      allow_restart: true,
      by_load: { loads, busy_ratio: 0.6, resting: [], loss: one_node },
    }),
  );
  return move && `${move.instance.name} to ${move.to.name}`;
}

/** Node a is busy, and only i0 can leave it. */
const busy = (changes: Partial<PlacementInstance> = {}, on_b: Guest = [1, 0]): readonly Guest[] => [
  [0, 6, changes],
  [0, 6, { auto_balance: false }],
  on_b,
  [2, 1],
];

test('the target is the node with the smallest share of its CPUs in use afterwards', () => {
  assert.equal(moveOf(busy()), 'i0 to b');
  assert.equal(moveOf(busy(), { total_cpus: 8 }), 'i0 to c');
  assert.equal(moveOf(busy({ template: 'mirror', secondary: 2 })), 'i0 to c');
});

test('a guest without measurements stays, and counts as fully busy on a target', () => {
  assert.equal(moveOf(busy({}, [1, null, { vcpus: 8 }])), 'i0 to c');
  assert.equal(moveOf([0, 0, 0].map((at) => [at, null])), undefined);
});

test('hard and soft rules hold, and troubled nodes get nothing', () => {
  for (const strength of ['must', 'should']) {
    const tags = [`skein:anti-affinity:${strength}:web`];
    assert.equal(moveOf(busy({ tags }, [1, 0, { tags }])), 'i0 to c');
  }
  assert.equal(moveOf(busy(), { has_problem: true }), 'i0 to c');
  assert.equal(moveOf(busy(), { drained: true }), 'i0 to c');
});

test('a guest stays if it cannot migrate, or would only take the problem along', () => {
  assert.equal(moveOf(busy({ migratable: false })), undefined);
  assert.equal(moveOf([[0, 15]]), undefined);
});

test('a move for the score avoids a node that is nearly busy', () => {
  const guests = (cores: number): readonly Guest[] => [
    ...[0, 0, 0, 0, 2, 2].map((at): Guest => [at, 1]),
    [1, cores],
  ];
  assert.equal(moveOf(guests(1)), 'i0 to b');
  assert.equal(moveOf(guests(8)), 'i0 to c');
});
