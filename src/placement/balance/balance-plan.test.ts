/**
 * Tests the balancing plan for a live cluster: which moves are worthwhile, and that the plan gives the
 * predicted scores.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import * as fc from 'fast-check';
import type { PlacementCluster, PlacementInstance } from '../model/cluster.ts';
import { clusterScore } from '../model/score.ts';
import { buildTable } from '../model/table.ts';
import { cluster, instance, node } from '../testing/allocation.ts';
import { nodesOfGroup } from './balance.ts';
import { type BalancePlanRequest, balanceLines, balancePlan } from './balance-plan.ts';

const on = (name: string, at: number, changes: Partial<PlacementInstance> = {}): PlacementInstance =>
  instance(name, { template: 'sharedfile', primary: at, ...changes });

const ask = (changes: Partial<BalancePlanRequest> = {}): BalancePlanRequest => ({
  group: null,
  max_moves: 50,
  min_gain: 0.01,
  gain_per_gib: 0,
  gain_per_down_s: 0,
  allow_restart: true,
  ...changes,
});

const lopsided = (changes: Partial<PlacementInstance> = {}): PlacementCluster => {
  const free_memory_mib = node('a').free_memory_mib;
  const taken = 4 * 1_024;
  const nodes = [
    node('a', { free_memory_mib: free_memory_mib - taken }),
    ...['b', 'c'].map((name) => node(name)),
  ];
  return cluster(
    nodes,
    [0, 1, 2, 3].map((nth) => on(`i${nth}`, 0, { memory_mib: 1_024, ...changes })),
  );
};

const targetsOf = (given: PlacementCluster, changes: Partial<BalancePlanRequest> = {}) => [
  ...new Set(balancePlan(given, ask(changes)).groups[0]!.moves.map(({ to }) => to.name)),
];

describe('balance plan', () => {
  it('moves nothing to a node that is left out', () => {
    const given = lopsided();
    assert.deepEqual(targetsOf(given, { left_out: [given.nodes[1]!.uuid] }), ['c']);
    assert.deepEqual(targetsOf(given, { left_out: [given.nodes[2]!.uuid] }), ['b']);
  });

  it("keeps guests that use their host's CPU on identical CPUs, where there are any", () => {
    const withKinds = (...kinds: string[]): PlacementCluster => {
      const given = lopsided({ uses_host_cpu: true });
      return { ...given, nodes: given.nodes.map((one, at) => ({ ...one, cpu_kind: kinds[at]! })) };
    };
    assert.deepEqual(targetsOf(withKinds('x', 'x', 'y')), ['b']);
    assert.deepEqual(targetsOf(withKinds('x', 'y', 'x')), ['c']);
    assert.deepEqual(targetsOf(withKinds('x', 'y', 'y')).sort(), ['b', 'c']);
  });

  it('separates the instances that were measured to be busy', () => {
    const guests = [0, 0, 1, 1].map((at, nth) => on(`i${nth}`, at, { memory_mib: 1_024 }));
    const free_memory_mib = node('a').free_memory_mib - 2_048;
    const even = cluster(
      ['a', 'b'].map((name) => node(name, { free_memory_mib })),
      guests,
    );
    const cpu_load = Object.fromEntries(guests.map(({ uuid }, nth) => [uuid, nth < 2 ? 8 : 0]));
    assert.deepEqual(balancePlan(even, ask()).groups[0]!.moves, []);
    assert.equal(balancePlan(even, ask({ cpu_load })).groups[0]!.moves[0]?.from.name, 'a');
  });

  it('leaves alone what runs and cannot be migrated, where restarts are not allowed', () => {
    const mixed = lopsided({ migratable: false });
    const some = {
      ...mixed,
      instances: mixed.instances.map((each, at) =>
        at === 0 ? { ...each, status: 'ADMIN_down' as const } : each,
      ),
    };
    const [group] = balancePlan(some, ask({ allow_restart: false, min_gain: 0 })).groups;
    assert.deepEqual([...new Set(group!.moves.map((move) => move.instance.name))], ['i0']);
    assert.deepEqual(balancePlan(mixed, ask({ allow_restart: false })).groups[0]!.moves, []);
    const live = lopsided();
    const first = { ...live.instances[0]!, migratable: false };
    const most = { ...live, instances: [first, ...live.instances.slice(1)] };
    const moved = balancePlan(most, ask({ allow_restart: false })).groups[0]!.moves;
    assert.ok(moved.length > 0 && moved.every((move) => move.instance.name !== 'i0'));
    const stray = lopsided({ status: 'ERROR_up' });
    assert.deepEqual(
      balancePlan(stray, ask({ allow_restart: false })).groups[0]!.moves,
      [],
      'down, and runs',
    );
  });

  it('moves until nothing is worth it, each move better than before', () => {
    const [group] = balancePlan(lopsided(), ask()).groups;
    assert.ok(group!.moves.length >= 2);
    assert.ok(group!.after < group!.before);
    assert.ok(group!.moves.every(({ gain }) => gain >= 0.01));
    assert.equal(group!.moves.at(-1)!.score, group!.after);
  });

  it('makes no move that gains less than it costs: memory for what is migrated, time for what is restarted', () => {
    const prices = [
      [lopsided(), 'mib', 1_024, 'gain_per_gib', 'gain_per_down_s', /, sends 1024 MiB$/],
      [
        lopsided({ migratable: false }),
        'down_s',
        1,
        'gain_per_down_s',
        'gain_per_gib',
        /, downtime about 40 s$/,
      ],
    ] as const;
    for (const [of, cost, unit, dear_by, free_by, line] of prices) {
      const [free] = balancePlan(of, ask({ [free_by]: 1_000 })).groups;
      const { gain, mib, down_s } = free!.moves[0]!;
      assert.equal(Math.min(mib, down_s), 0);
      assert.match(balanceLines({ groups: [free!] })[1]!, line);
      const price = (gain / { mib, down_s }[cost]) * unit;
      assert.equal(balancePlan(of, ask({ [dear_by]: price / 2 })).groups[0]!.moves[0]?.gain, gain);
      const [dear] = balancePlan(of, ask({ [dear_by]: price * 2 })).groups;
      assert.deepEqual([dear!.moves.length, dear!.after], [0, dear!.before]);
      assert.ok(dear!.not_worth > 0);
      assert.match(
        balanceLines({ groups: [dear!] })[0]!,
        /nothing to do; skipped \d+ moves with more cost than gain/,
      );
    }
  });

  it('leaves alone what cannot leave its node, and what a rule keeps there', () => {
    assert.deepEqual(balancePlan(lopsided({ template: 'file' }), ask()).groups[0]!.moves, []);
    const kept = { tags: ['skein:node:must:a'] };
    assert.deepEqual(balancePlan(lopsided(kept), ask()).groups[0]!.moves, []);
  });

  it('ends with the score that the cluster has then, and leaves its input as it was', async () => {
    await fc.assert(
      fc.property(fc.array(fc.integer({ min: 0, max: 2 }), { maxLength: 8 }), (homes) => {
        const nodes = ['a', 'b', 'c'].map((name) => node(name));
        const before = cluster(
          nodes,
          homes.map((home, nth) => on(`i${nth}`, home, { memory_mib: 512 })),
        );
        const text = JSON.stringify(before);
        const [group] = balancePlan(before, ask({ min_gain: 0 })).groups;
        assert.equal(JSON.stringify(before), text);
        const table = buildTable(before);
        assert.ok(Math.abs(group!.before - clusterScore(table, nodesOfGroup(table, 0))) < 1e-9);
        const sum = group!.moves.reduce((all, { gain }) => all + gain, 0);
        assert.ok(Math.abs(group!.before - sum - group!.after) < 1e-9);
      }),
    );
  });
});
