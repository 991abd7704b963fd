/** N+1 as `cluster verify` asks it: which guests that run could not go on, with their data, if their node were lost. */
import type { PlacementCluster } from '../model/cluster.ts';
import { buildTable } from '../model/table.ts';
import { soundRules } from '../rules/table-rules.ts';
import { lossOf } from './node-loss.ts';
import { bears, openRedundancy } from './redundancy.ts';
import { moveOut, RECREATED, readResidents } from './residents.ts';

/** A node whose loss could not be made up for. */
export interface Stranded {
  readonly node_name: string;
  /** One for each instance that would find no place. */
  readonly reasons: readonly string[];
}

/**
 * Instances without `auto_balance`, and those whose disks are on their node alone, take their room where they are and need none
 * elsewhere, as in Ganeti. @param judged uuids of nodes
 */
export function strandedBy(cluster: PlacementCluster, judged: readonly string[]): readonly Stranded[] {
  const table = buildTable(cluster, { rules: soundRules(cluster) });
  const residents = readResidents(table);
  for (const [node, here] of residents.on.entries())
    for (const { instance, rescue, demand } of [...here])
      if (rescue === RECREATED || !instance.auto_balance || !demand.uses_memory)
        moveOut(residents, node, instance);
  const redundancy = openRedundancy(table, residents, [...cluster.nodes.keys()], { only_online: true });
  const wanted = new Set(judged);
  return cluster.nodes.flatMap(({ uuid, name }, node) =>
    !wanted.has(uuid) || bears(redundancy, [node])
      ? []
      : [{ node_name: name, reasons: lossOf(redundancy, [node]).homeless.map(({ text }) => text) }],
  );
}
