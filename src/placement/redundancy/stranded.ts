/** N+1 as `cluster verify` asks it: which guests that run could not go on, with their data, if their node were lost. */

import type { PlacementCluster } from '../model/cluster.ts';
import { obstacleOn, obstacleText } from '../model/obstacles.ts';
import { buildTable, mark, undoTo } from '../model/table.ts';
import { soundRules } from '../rules/table-rules.ts';
import { takersOf } from './loss-capacity.ts';
import { lossOf } from './node-loss.ts';
import { allowedTargets, bears, liftHomeless, openRedundancy } from './redundancy.ts';
import type { Redundancy } from './redundancy-model.ts';
import { moveOut, RECREATED, type Resident, readResidents, TAKES_OVER } from './residents.ts';

/** A node whose loss could not be made up for. */
export interface Stranded {
  readonly node_name: string;
  /** One for each instance that would find no place. */
  readonly reasons: readonly string[];
  /** Absent if capacity is what they lack. */
  readonly cause?: 'obstacles' | 'rules';
}

interface Barred {
  readonly cause: NonNullable<Stranded['cause']>;
  readonly text: string;
}

/** Why a guest has no other node, however much capacity there is; null if it has one. */
function whyBarred(redundancy: Redundancy, node: number, resident: Resident): Barred | null {
  const { table } = redundancy;
  const { index, instance, rescue, secondary } = resident;
  if (instance.obstacles === undefined && table.rules === null) return null;
  const is_replicated = rescue === TAKES_OVER;
  const targets = is_replicated ? [secondary] : takersOf(redundancy, node, [node]);
  const isAllowed = (target: number): boolean => allowedTargets(table, [target], node, resident).length > 0;
  if (!is_replicated && (targets.length === 0 || targets.some(isAllowed))) return null;
  for (const target of targets) {
    const obstacle = obstacleOn(table.cluster, index, target);
    if (obstacle === undefined) continue;
    const why = `${table.cluster.nodes[target]!.name} ${obstacleText(obstacle)}`;
    return { cause: 'obstacles', text: `${instance.name} has no working node to go to; ${why}` };
  }
  if (is_replicated) return null;
  return { cause: 'rules', text: `the placement rules of ${instance.name} allow no other node` };
}

function barredOn(redundancy: Redundancy, node: number): readonly Barred[] {
  const { table, residents } = redundancy;
  const here = residents.on[node]!;
  const start = mark(table);
  liftHomeless(redundancy, here);
  const found = here.flatMap((one) => (one.instance.is_ha_managed && whyBarred(redundancy, node, one)) || []);
  undoTo(table, start);
  return found.sort((a, b) => a.cause.localeCompare(b.cause));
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
  return cluster.nodes.flatMap(({ uuid, name }, node) => {
    if (!wanted.has(uuid)) return [];
    const homeless = bears(redundancy, [node]) ? [] : lossOf(redundancy, [node]).homeless;
    const barred = barredOn(redundancy, node);
    const reasons = [...homeless, ...barred].map(({ text }) => text);
    if (reasons.length === 0) return [];
    return { node_name: name, reasons, ...(homeless.length === 0 && { cause: barred[0]!.cause }) };
  });
}
