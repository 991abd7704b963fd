/**
 * Measures the CPU milliseconds for placing one new instance, in a process that already has the cluster in
 * memory.
 */

import { openPlacing, type Wanted } from '../../src/placement/allocate/allocate.ts';
import { byScore } from '../../src/placement/allocate/allocate-group.ts';
import { answerAsk } from '../../src/placement/answer-ask.ts';
import type { PlacementCluster, PlacementInstance } from '../../src/placement/model/cluster.ts';
import { buildTable } from '../../src/placement/model/table.ts';

/**
 * Times the placement of an instance like the cluster's first, with a replica on a second node. Every pair of
 * nodes is a candidate.
 * @param warm The number of warm-up runs that are not counted. A real agent has been running for a long time.
 */
export function allocationTimes(cluster: PlacementCluster, warm: number, trials: number): readonly number[] {
  const instance = { ...cluster.instances[0]!, name: 'new', uuid: 'new', primary: -1, secondary: -1 };
  const table = buildTable(cluster, { waiting: [instance] });
  const placing = openPlacing(table);
  const index = cluster.instances.length;
  const wanted: Wanted = { index, instance, demand: table.demands[index]! };
  const options = { force: false, capacity_checks: true };
  return measured(warm, trials, () => {
    const outcome = byScore(placing, wanted, 2, null, options).tryGroup(0);
    return typeof outcome !== 'string' && outcome.solution !== null;
  });
}

/**
 * Times a whole placement request as an agent's placement thread answers it, including building the table.
 * The request is for one node for an instance on shared storage, and N+1 redundancy must be kept.
 * @param apart Every `apart`-th instance gets an anti-affinity rule with about twenty others.
 */
export function questionTimes(
  given: PlacementCluster,
  apart: number,
  warm: number,
  trials: number,
): readonly number[] {
  const cluster = withRules(given, apart);
  const view = { cluster, refusals: cluster.nodes.map(() => null) };
  const { primary: _primary, secondary: _secondary, ...like } = cluster.instances[0]!;
  return measured(warm, trials, () => {
    const answer = answerAsk(view, {
      type: 'allocate',
      instance: { ...like, name: 'new', uuid: 'new' },
      node_count: 1,
      group: null,
      exclude: [],
      admission: 'refuse',
      check_policy: false,
    });
    return answer.nodes !== null;
  });
}

function withRules(cluster: PlacementCluster, every: number): PlacementCluster {
  const taken = new Map<number, Set<number>>();
  const label = (instance: PlacementInstance, from: number): number => {
    for (let at = from; ; at++) {
      const nodes = taken.get(at) ?? new Set();
      if (nodes.has(instance.primary)) continue;
      taken.set(at, nodes.add(instance.primary));
      return at;
    }
  };
  const instances = cluster.instances.map((instance, at) => {
    if (at % every !== 0) return instance;
    const tag = `skein:anti-affinity:must:service-${label(instance, Math.floor(at / every / 20))}`;
    return { ...instance, tags: [...instance.tags, tag] };
  });
  return { ...cluster, instances };
}

function measured(warm: number, trials: number, place: () => boolean): readonly number[] {
  return Array.from({ length: warm + trials }, () => {
    const before = process.cpuUsage();
    const found = place();
    const { user, system } = process.cpuUsage(before);
    if (!found) throw new Error('no place was found');
    return (user + system) / 1000;
  }).slice(warm);
}
