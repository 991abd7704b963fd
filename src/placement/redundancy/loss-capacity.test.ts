/**
 * Tests that the quick check of a failure by sums of capacity agrees with simulating the failure, with and
 * without placement rules.
 */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import * as fc from 'fast-check';
import { generateCluster } from '../../../bench/placement/generate.ts';
import { buildTable } from '../model/table.ts';
import { cluster, instance, node } from '../testing/allocation.ts';
import { cluster_requests } from '../testing/requests.ts';
import { rulesOrNull, tag_requests, withRuleTags } from '../testing/rule-tags.ts';
import { lossesOf } from './loss.ts';
import { certainlyFits } from './loss-capacity.ts';
import { isRedundant, openRedundancy, playLoss } from './redundancy.ts';
import { readResidents } from './residents.ts';

const losses = fc.constantFrom({ nodes: 1 }, { nodes: 2 }, { nodes: 3 }, { level: 'rack' });

function open(of: Parameters<typeof buildTable>[0], loss: { nodes: number } | { level: string }) {
  const table = buildTable(of, { rules: rulesOrNull(of) });
  return openRedundancy(table, readResidents(table), [...of.nodes.keys()], { only_online: true, loss });
}

describe('sums over a loss', () => {
  it('never promise a place that is not found when it is played through', async () => {
    const told = { fits: 0, plays: 0, ruled: 0 };
    await fc.assert(
      fc.property(cluster_requests, tag_requests, losses, (request, tags, loss) => {
        // The cluster is full enough for both verdicts, and has few of the features that only the simulation
        // can judge.
        const sparse = { ...tags, exclusive: false, memory_ratio: 1, tagged: tags.tagged / 2 };
        const of = withRuleTags(generateCluster({ ...request, migration: false }), sparse);
        const redundancy = open(of, loss);
        for (const { nodes, name } of lossesOf(redundancy)) {
          const plays = playLoss(redundancy, nodes, () => false);
          const fits = certainlyFits(redundancy, nodes);
          assert.ok(!fits || plays, `${name}: the sums say yes`);
          if (fits && redundancy.table.rules !== null) told.ruled += 1;
          told[fits ? 'fits' : 'plays'] += 1;
        }
      }),
      { numRuns: 400 },
    );
    assert.ok(told.ruled > 100 && told.plays > 100, JSON.stringify(told));
  });

  it('tell without playing in a cluster with room, whoever must be apart from whom', () => {
    const apart = { template: 'sharedfile', tags: ['skein:anti-affinity:must:db'] } as const;
    const of = cluster(
      ['a', 'b', 'c', 'd'].map((name) => node(name)),
      [0, 1, 2].map((primary) => instance(`db${primary}`, { ...apart, primary })),
    );
    assert.equal(certainlyFits(open(of, { nodes: 1 }), [0]), true);
    // After losing two nodes, the instances that must stay apart would have to share the last node.
    assert.equal(certainlyFits(open(of, { nodes: 2 }), [0, 1]), false);
  });
});

describe('several nodes at once', () => {
  const on = (name: string, primary: number, memory_mib: number) =>
    instance(name, { template: 'sharedfile', primary, memory_mib });
  const four = ['a', 'b', 'c', 'd'].map((name) => node(name));

  it('need more room than one', () => {
    const of = cluster(
      four,
      [0, 1, 2, 3].map((at) => on(`x${at}`, at, 6_000)),
    );
    assert.equal(isRedundant(open(of, { nodes: 1 })), true);
    assert.equal(isRedundant(open(of, { nodes: 2 })), true);
    assert.equal(isRedundant(open(of, { nodes: 3 })), false);
  });

  it('are looked for among those whose loss weighs most, however many nodes there are', () => {
    const many = Array.from({ length: 60 }, (_, at) => node(`n${at}`, { total_memory_mib: 16_384 }));
    // There are two large instances, and the other nodes have capacity for only one of them.
    const large = [on('x', 17, 15_000), on('y', 43, 15_000)];
    const small = many.flatMap((_, at) =>
      at === 17 || at === 43 ? [] : [on(`s${at}`, at, at === 5 ? 100 : 3_000)],
    );
    const of = cluster(many, [...large, ...small]);
    assert.equal(isRedundant(open(of, { nodes: 1 })), true);
    assert.equal(isRedundant(open(of, { nodes: 2 })), false);
  });
});
