/**
 * Parses a plan that our hbal or Ganeti's has printed, and computes its final score and the amount of data
 * that it moves. This module does no I/O.
 */
import type { PlacementCluster } from '../../src/placement/model/cluster.ts';

export interface PlanCost {
  /** The score as hbal prints it, with eight decimal places. */
  readonly initial_score: number;
  readonly final_score: number;
  readonly moves: number;
  /** The size of the new disk replicas, plus the memory of the instances that change their primary node. */
  readonly moved_mib: number;
}

/**
 * @param output The output of `hbal -v` for the whole cluster.
 * @throws Error if the text is not output of hbal
 */
export function planCost(output: string, cluster: PlacementCluster): PlanCost {
  const initial = /^Initial score: ([\d.]+)$/m.exec(output)?.[1];
  const already = /already well balanced \(initial score ([\d.]+)/.exec(output)?.[1];
  const score = Number(initial ?? already);
  if (Number.isNaN(score)) throw new Error(`no output of hbal: ${output.slice(0, 200)}`);
  const instances = new Map(cluster.instances.map((instance) => [instance.name, instance]));
  let [moves, moved_mib, final_score] = [0, 0, score];
  for (const [, name = '', after, actions = ''] of output.matchAll(step_line)) {
    const instance = instances.get(name);
    if (instance === undefined) throw new Error(`a move of ${name}, which is not in the cluster`);
    moves += 1;
    final_score = Number(after);
    for (const action of actions.split(' ')) {
      moved_mib += action.startsWith('r:') ? instance.disk_mib : instance.memory_mib;
    }
  }
  return { initial_score: score, final_score, moves, moved_mib };
}

const step_line = /^ +\d+\. (\S+) +\S+ +=> \S+ +([\d.]+) a=(.+?) *$/gm;
