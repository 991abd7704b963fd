/**
 * Checks the plans for random clusters with storage pools against a ledger that shares no code with the
 * table.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { evacuationPlan } from '../allocate/evacuation-plan.ts';
import { answerAsk } from '../answer-ask.ts';
import { balance, default_balance } from '../balance/balance.ts';
import { findMove, openSearch } from '../balance/move-search.ts';
import { rebootPlan } from '../maintenance/reboot-plan.ts';
import { bears, openRedundancy, survives } from '../redundancy/redundancy.ts';
import { readResidents } from '../redundancy/residents.ts';
import { smallCluster } from '../testing/small-cluster.ts';
import type { PlacementCluster, PlacementInstance } from './cluster.ts';
import { REPLACE_SECONDARY, tryMove } from './moves.ts';
import { randomFrom } from './random.ts';
import { clusterScore } from './score.ts';
import { buildTable, FITS, undoTo } from './table.ts';

const all = [0, 1, 2, 3, 4];
const viewOf = (cluster: PlacementCluster) => ({ cluster, refusals: all.map(() => null) });

function randomCluster(seed: number): PlacementCluster {
  const random = randomFrom(seed);
  const below = (limit: number) => Math.floor(random() * limit);
  const nodes = all.map((at) => {
    const free = { a: below(6_000), b: below(6_000), c: below(6_000) };
    const pools = ['a', 'b', 'c', 'nfs'].flatMap((name) => {
      const space = name === 'c' && below(2) === 0 ? 'b' : name;
      if (below(5) === 0) return { name, space, total_mib: 0, free_mib: 0, unusable: `lacks ${name}` };
      // On some nodes, pool a has a quota on the file system of pool b.
      const outer = name === 'a' && (seed + at) % 3 === 0 && { outer: { space: 'b', free_mib: free.b } };
      return name === 'nfs' ? [] : { name, space, total_mib: 40_000, free_mib: free[space], ...outer };
    });
    return [String(at), { pools, free_disk_mib: 0 }] as const;
  });
  const instances = Array.from({ length: 14 }, (_, at) => {
    const template = (['mirror', 'mirror', 'plain', 'sharedfile'] as const)[below(4)];
    const names = template === 'sharedfile' ? ['nfs'] : [...new Set(['abc'[below(3)], 'abc'[below(3)]])];
    const pools = names.map((pool) => ({ pool, size_mib: 100 + below(2_500) }));
    const able = nodes.filter(
      ([, node]) => !node.pools.some((one) => one.unusable && names.includes(one.name)),
    );
    const where = able.slice(below(2)).slice(0, template === 'mirror' ? 2 : 1);
    if (able.length < 3) return [];
    const disk_mib = pools.reduce((sum, { size_mib }) => sum + size_mib, 0);
    return [[`i${at}`, where.map(([name]) => name).join(' '), { template, pools, disk_mib }] as const];
  });
  return smallCluster({ nodes, instances: instances.flat() });
}

/**
 * Returns a function that books disks on a node or off it, and says whether the node can hold what it has.
 */
function openLedger({ nodes }: PlacementCluster) {
  const added = new Map<string, number>();
  return (instance: PlacementInstance, node: number, sign = 1): boolean =>
    instance.pools
      .map(({ pool, size_mib }) => {
        const found = nodes[node].pools.find(({ name }) => name === pool);
        if (found === undefined || found.unusable) return found === undefined;
        const fits = [found, ...(found.outer ? [found.outer] : [])].map(({ space, free_mib }) => {
          const key = `${node} ${space}`;
          added.set(key, (added.get(key) ?? 0) + sign * size_mib);
          return added.get(key) < free_mib;
        });
        return fits.every(Boolean);
      })
      .every(Boolean);
}

/** @param check Returns the number of cases that it has checked. */
function property(name: string, check: (cluster: PlacementCluster, seed: string) => number): void {
  test(name, () => {
    let cases = 0;
    for (let seed = 1; seed <= 150; seed++) cases += check(randomCluster(seed), `seed ${seed}`);
    assert.ok(cases > 100, `only ${cases} cases`);
  });
}

property('the allocator finds nodes exactly if enough of them have space in each pool', (cluster, seed) => {
  for (const like of cluster.instances) {
    const instance = { ...like, name: 'new', uuid: 'new' };
    const node_count = like.secondary < 0 ? 1 : 2;
    const ask = {
      type: 'allocate',
      group: null,
      exclude: [],
      admission: 'warn',
      check_policy: false,
    } as const;
    const { nodes } = answerAsk(viewOf(cluster), { ...ask, instance, node_count });
    const able = all.filter((node) => openLedger(cluster)(instance, node));
    assert.equal(nodes !== null, able.length >= node_count, seed);
    for (const { name } of nodes ?? []) assert.ok(able.includes(Number(name)), seed);
  }
  return cluster.instances.length;
});

property('an evacuation uses only pools that have the space', (cluster, seed) => {
  const book = openLedger(cluster);
  const { moves, copies } = evacuationPlan(viewOf(cluster), { node: 'uuid-1', to: null, mode: 'all' });
  for (const move of [...moves, ...copies]) {
    const instance = cluster.instances.find(({ uuid }) => uuid === move.instance.uuid);
    if (instance.secondary !== Number(move.to.name)) assert.ok(book(instance, Number(move.to.name)), seed);
  }
  return copies.length;
});

property('a maintenance plan moves guests only to nodes with their pools', (cluster, seed) => {
  const plan = rebootPlan(viewOf(cluster), {
    nodes: ['uuid-1'],
    together: true,
    at_once: null,
    offline: false,
  });
  const moves = plan.groups.flatMap(({ steps }) => steps).filter(({ action }) => action.kind === 'migrate');
  for (const { action } of moves) {
    const instance = cluster.instances.find(({ uuid }) => uuid === action.instance.uuid);
    assert.ok(openLedger(cluster)(instance, Number(action.to.name), 0), seed);
  }
  return moves.length;
});

property('no step of the balancer overfills a pool or uses a node without it', (cluster, seed) => {
  const book = openLedger(cluster);
  const steps = [...balance(buildTable(cluster), all, default_balance)];
  for (const { instance, old_primary, old_secondary, primary, secondary } of steps) {
    const [before, after] = [new Set([old_primary, old_secondary]), new Set([primary, secondary])];
    for (const node of after.difference(before)) assert.ok(book(cluster.instances[instance], node), seed);
    for (const node of before.difference(after)) book(cluster.instances[instance], node, -1);
  }
  return steps.length;
});

property('the quick search of the balancer misses no better place for a replica', (cluster, seed) => {
  const table = buildTable(cluster);
  const mirrored = [...cluster.instances.keys()].filter((at) => table.secondary[at] >= 0);
  const before = clusterScore(table, all);
  const search = openSearch(table, all, mirrored, { ...default_balance, instance_moves: false });
  const best = findMove(search, mirrored, before)?.score ?? before;
  for (const at of mirrored)
    for (const node of all.filter((one) => one !== table.primary[at] && one !== table.secondary[at])) {
      if (tryMove(table, at, REPLACE_SECONDARY, node, false) === FITS)
        assert.ok(clusterScore(table, all) > best - 1e-9, seed);
      undoTo(table, 0);
    }
  return mirrored.length;
});

property('the quick N+1 checks agree with the simulation', (cluster, seed) => {
  const table = buildTable(cluster);
  const redundancy = openRedundancy(table, readResidents(table), all);
  for (const node of all) assert.equal(bears(redundancy, [node]), survives(redundancy, node), seed);
  return all.length;
});

test('of two nodes that are equally full in total, the one with the emptier pool is chosen', () => {
  const pools = (a: number, b: number) => ({
    pools: Object.entries({ a, b }).map(([name, free_mib]) => ({
      name,
      space: name,
      total_mib: 10_000,
      free_mib,
    })),
  });
  const inPool = (pool: string) => ({ template: 'plain', pools: [{ pool, size_mib: 1_024 }] }) as const;
  const cluster = smallCluster({
    nodes: [
      ['0', pools(2_000, 8_000)],
      ['1', pools(8_000, 2_000)],
    ],
    instances: [
      ['x', '0', inPool('a')],
      ['y', '1', inPool('b')],
    ],
  });
  const ask = {
    type: 'allocate',
    node_count: 1,
    group: null,
    exclude: [],
    admission: 'off',
    check_policy: false,
  } as const;
  const chosen = cluster.instances.map(
    (instance) => answerAsk(viewOf(cluster), { ...ask, instance }).nodes[0].name,
  );
  assert.deepEqual(chosen, ['1', '0']);
});
