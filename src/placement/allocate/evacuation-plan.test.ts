/**
 * Tests the plan for evacuating a node. Instances that must stay together move together, all stay in their
 * group, and none returns to the node.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { PlacementCluster, PlacementInstance } from '../model/cluster.ts';
import type { PlacementView, Refusal } from '../placement-ask.ts';
import { cluster, group, instance, node } from '../testing/allocation.ts';
import { frozen } from '../testing/requests.ts';
import { evacuationPlan } from './evacuation-plan.ts';

const on = (name: string, at: number, changes: Partial<PlacementInstance> = {}): PlacementInstance =>
  instance(name, { uuid: name, template: 'sharedfile', primary: at, ...changes });

/** Returns a node with 16 GiB of memory, of which `free_memory_mib` is free. */
const free = (name: string, free_memory_mib: number) =>
  node(name, { free_memory_mib, node_memory_mib: 16_384 - free_memory_mib });

const drained: Refusal = { code: 'drained', text: 'is drained' };

function viewOf(of: PlacementCluster, refusals: Readonly<Record<string, Refusal>> = {}): PlacementView {
  return frozen({
    cluster: {
      ...of,
      nodes: of.nodes.map((one) => ({ ...one, offline: refusals[one.name] !== undefined })),
    },
    refusals: of.nodes.map(({ name }) => refusals[name] ?? null),
  });
}

function planned(view: PlacementView, from = 'a', to: string | null = null) {
  const { moves, stuck } = evacuationPlan(view, { node: from, to, mode: 'all' });
  return {
    moves: Object.fromEntries(moves.map((move) => [move.instance.name, move.to.name])),
    stuck: Object.fromEntries(stuck.map((one) => [one.instance.name, one.reason])),
  };
}

describe('the plan of an evacuation', () => {
  it('spreads what leaves, each seeing the others; the node takes nothing, drained or not', () => {
    const of = cluster(
      [node('a'), node('b'), node('c'), node('d')],
      [on('x', 0), on('y', 0), on('z', 0), on('other', 1)],
    );
    for (const refusals of [{}, { a: drained }]) {
      const { moves, stuck } = planned(viewOf(of, refusals));
      assert.deepEqual(Object.keys(moves).sort(), ['x', 'y', 'z']);
      assert.ok(!Object.values(moves).includes('a'));
      assert.ok(new Set(Object.values(moves)).size >= 2, JSON.stringify(moves));
      assert.deepEqual(stuck, {});
    }
  });

  it('does not count the same room twice, and has the largest go first', () => {
    const sizes = [2_000, 2_000, 5_000];
    const of = cluster(
      [free('a', 1_000), free('b', 5_500), free('c', 4_500)],
      sizes.map((memory_mib, at) => on(`x${at}`, 0, { memory_mib })),
    );
    const { moves, stuck } = planned(viewOf(of));
    assert.deepEqual([moves, stuck], [{ x2: 'b', x0: 'c', x1: 'c' }, {}]);
    const tight = { ...of, nodes: [free('a', 1_000), free('b', 5_500), free('c', 3_500)] };
    assert.match(planned(viewOf(tight)).stuck['x1']!, /c: needs 2000 MiB of memory, has 1500 MiB free/);
  });

  it('says which are migrated, and which are restarted', () => {
    const of = cluster(
      [node('a'), node('b')],
      [
        on('up', 0),
        on('fixed', 0, { migratable: false }),
        on('stray', 0, { status: 'ERROR_up' }),
        on('down', 0, { status: 'ADMIN_down' }),
      ],
    );
    const { moves } = evacuationPlan(viewOf(of), { node: 'a', to: null, mode: 'all' });
    assert.deepEqual(Object.fromEntries(moves.map(({ instance: { name }, how }) => [name, how])), {
      up: 'migrates',
      fixed: 'restarts',
      stray: 'restarts',
      down: 'stays-down',
    });
  });

  it('goes to the one node that was named, or says why not', () => {
    const of = cluster([node('a'), free('b', 1_500), node('c')], [on('x', 0), on('y', 0)]);
    assert.deepEqual(planned(viewOf(of), 'a', 'c').moves, { x: 'c', y: 'c' });
    const { moves, stuck } = planned(viewOf(of), 'a', 'b');
    assert.deepEqual(Object.keys(moves), ['x']);
    assert.match(stuck['y']!, /^b: needs 1024 MiB of memory, has 476 MiB free/);
    assert.deepEqual(planned(viewOf(of, { b: drained }), 'a', 'b').stuck, {
      x: 'b: is drained',
      y: 'b: is drained',
    });
  });

  it('leaves what cannot go, with the reason', () => {
    const of = cluster(
      [node('a'), node('b', { group: 1 })],
      [on('x', 0), on('disk', 0, { template: 'file' })],
      { groups: [group('one'), group('two')] },
    );
    const { moves, stuck } = planned(viewOf(of));
    assert.deepEqual(moves, {});
    assert.match(stuck['x']!, /b: is in group two/);
    assert.equal(stuck['disk'], 'Instances of type file cannot be relocated');
  });

  it('keeps hard rules by tags: what must be together goes together, what must be apart does not', () => {
    const together = ['skein:affinity:must:pair'];
    const apart = ['skein:anti-affinity:must:web'];
    const of = cluster(
      [free('a', 100), free('b', 2_000), free('c', 5_000), free('d', 5_000)],
      [
        on('p1', 0, { tags: together }),
        on('p2', 0, { tags: together }),
        on('w1', 0, { tags: apart }),
        on('w2', 2, { tags: apart }),
      ],
    );
    const { moves, stuck } = planned(viewOf(of));
    assert.deepEqual(stuck, {});
    assert.equal(moves['p1'], moves['p2']);
    assert.notEqual(moves['w1'], 'c');
    // Alone, p1 would go to d. But p2 must stay with p1 and may not run on d.
    const others = [
      on('w2', 2, { tags: apart, memory_mib: 128 }),
      ...['x', 'y', 'z'].map((name) => on(name, 1)),
    ];
    const first = on('p1', 0, { tags: together, memory_mib: 2_000 });
    const second = on('p2', 0, { tags: [...together, ...apart] });
    const roomy = [node('a'), node('c'), node('d')];
    assert.deepEqual(planned(viewOf(cluster(roomy, [first, ...others]))).moves, { p1: 'd' });
    assert.deepEqual(planned(viewOf(cluster(roomy, [first, second, ...others]))), {
      moves: { p1: 'c', p2: 'c' },
      stuck: {},
    });
    const bound = cluster([node('a'), node('b')], [on('x', 0, { tags: ['skein:node:must:a'] })]);
    assert.match(planned(viewOf(bound)).stuck['x']!, /^b: /);
  });

  it('takes a node after which another may still be lost, and says when there is none', () => {
    const of = cluster(
      [free('a', 1_600), free('b', 2_600), free('c', 2_500)],
      [on('x', 0, { memory_mib: 1_500 }), on('y', 1, { memory_mib: 2_000 })],
    );
    const { moves } = evacuationPlan(viewOf(of, { a: drained }), { node: 'a', to: null, mode: 'all' });
    assert.equal(moves.length, 1);
    assert.match(
      moves[0]!.warning ?? '',
      /the cluster can no longer survive the failure of any one node: if node b/,
    );
    const roomy = { ...of, nodes: [...of.nodes, free('d', 1_600)] };
    const safe = evacuationPlan(viewOf(roomy, { a: drained }), { node: 'a', to: null, mode: 'all' });
    assert.deepEqual([safe.moves[0]!.to.name, safe.moves[0]!.warning], ['d', null]);
  });

  it('leaves the cluster that it was given as it was', () => {
    const view = viewOf(cluster([node('a'), node('b')], [on('x', 0)]));
    const before = JSON.stringify(view);
    evacuationPlan(view, { node: 'a', to: null, mode: 'all' });
    assert.equal(JSON.stringify(view), before);
  });
});

describe('mirrored instances', () => {
  const mirrored = (
    name: string,
    primary: number,
    secondary: number,
    changes: Partial<PlacementInstance> = {},
  ) => instance(name, { uuid: name, template: 'mirror', local_disk: true, primary, secondary, ...changes });
  const hosts = ['a', 'b', 'c', 'd'].map((name) => node(name));
  const told = (of: PlacementCluster, mode: 'all' | 'primary-only' | 'secondary-only', refusals = {}) => {
    const { moves, copies, stuck } = evacuationPlan(viewOf(of, refusals), { node: 'a', to: null, mode });
    return {
      moves: moves.map(({ instance: { name }, to }) => `${name} ${to.name}`),
      copies: copies.map(({ instance: { name }, to }) => `${name} ${to.name}`),
      stuck: stuck.map(({ instance: { name }, reason }) => `${name}: ${reason}`),
      warnings: copies.flatMap(({ warning }) => warning ?? []),
    };
  };

  it('go to their copies; what is left there is made anew elsewhere', () => {
    const of = cluster(hosts, [mirrored('own', 0, 1), mirrored('copy', 2, 0), mirrored('other', 2, 3)]);
    assert.deepEqual(told(of, 'primary-only').moves, ['own b']);
    assert.deepEqual(told(of, 'primary-only').copies, []);
    const copies = told(of, 'secondary-only');
    assert.deepEqual([copies.moves, copies.copies.length], [[], 1]);
    assert.match(copies.copies[0]!, /^copy [bd]$/);
    const all = told(of, 'all');
    assert.deepEqual([all.moves, all.copies.length, all.stuck], [['own b'], 2, []]);
    assert.ok(
      all.copies.some((one) => /^own [cd]$/.test(one)),
      JSON.stringify(all.copies),
    );
  });

  it('stay, and are told with what is missing, where a copy finds no room or cannot take over', () => {
    const small = [hosts[0]!, ...['b', 'c'].map((name) => node(name, { free_disk_mib: 20_000 }))];
    const of = cluster(small, [
      mirrored('copy', 1, 0, { disk_mib: 15_000 }),
      mirrored('own', 0, 2, { disk_mib: 64 }),
    ]);
    const view = {
      ...of,
      nodes: of.nodes.map((one) => ({ ...one, free_disk_mib: one.name === 'c' ? 9_000 : 5_000 })),
    };
    const { stuck } = told(view, 'secondary-only');
    assert.deepEqual(stuck, [
      'copy: its secondary replica: c: needs 15000 MiB of disk, has 9000 MiB free (6000 MiB short)',
    ]);
    assert.deepEqual(told(of, 'primary-only', { c: drained }).stuck, [
      'own: its secondary replica is on node c, which is drained',
    ]);
  });

  it('need no warning while they are down, because they resync then too', () => {
    const of = cluster(hosts, [mirrored('copy', 2, 0, { status: 'ADMIN_down' })]);
    assert.deepEqual(told(of, 'secondary-only').warnings, []);
  });
});
