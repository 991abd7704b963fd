/**
 * N+1 as `cluster verify` asks it: which guests that run could not go on, with their data, if their node were
 * lost.
 */

import type { PlacementCluster, PlacementInstance } from '../model/cluster.ts';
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
  /** Absent if capacity is what they lack. `paths`: the leader could not reach their target. */
  readonly cause?: 'obstacles' | 'rules' | 'paths';
}

/** Why one guest would not work after the loss of its node. */
export interface Shortfall {
  readonly instance: Pick<PlacementInstance, 'name' | 'uuid'>;
  /** It names the instance. */
  readonly text: string;
  readonly cause: 'capacity' | 'storage' | 'obstacles' | 'rules' | 'paths';
}

/** Why a guest has no other node, however much capacity there is; null if it has one. */
function whyBarred(redundancy: Redundancy, node: number, resident: Resident): Shortfall | null {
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
    return { instance, cause: 'obstacles', text: `${instance.name} has no working node to go to; ${why}` };
  }
  if (is_replicated) return null;
  return { instance, cause: 'rules', text: `the placement rules of ${instance.name} allow no other node` };
}

function barredOn(redundancy: Redundancy, node: number): readonly Shortfall[] {
  const { table, residents } = redundancy;
  const here = residents.on[node]!;
  const start = mark(table);
  liftHomeless(redundancy, here);
  const found = here.flatMap((one) => (one.instance.is_ha_managed && whyBarred(redundancy, node, one)) || []);
  undoTo(table, start);
  return found.sort((a, b) => a.cause.localeCompare(b.cause));
}

/**
 * Instances without `auto_balance`, and those whose disks are on their node alone, take their room where they
 * are and need none elsewhere, as in Ganeti.
 * @param judged uuids of nodes
 * @returns by the uuid of each of them
 */
export function shortfallsOf(
  cluster: PlacementCluster,
  judged: readonly string[],
): ReadonlyMap<string, readonly Shortfall[]> {
  const table = buildTable(cluster, { rules: soundRules(cluster) });
  const residents = readResidents(table);
  for (const [node, here] of residents.on.entries())
    for (const { instance, rescue, demand } of [...here])
      if (rescue === RECREATED || !instance.auto_balance || !demand.uses_memory)
        moveOut(residents, node, instance);
  const redundancy = openRedundancy(table, residents, [...cluster.nodes.keys()], { only_online: true });
  const wanted = new Set(judged);
  const found = new Map<string, readonly Shortfall[]>();
  for (const [node, { uuid }] of cluster.nodes.entries()) {
    if (!wanted.has(uuid)) continue;
    const homeless = bears(redundancy, [node]) ? [] : lossOf(redundancy, [node]).homeless;
    const short = homeless.map(
      ({ instance, text, short_disk_mib }): Shortfall => ({
        instance,
        text,
        cause: short_disk_mib > 0 ? 'storage' : 'capacity',
      }),
    );
    found.set(uuid, [...short, ...barredOn(redundancy, node)]);
  }
  return found;
}

const ranks = ['capacity', 'storage', 'obstacles', 'paths', 'rules'];

/** Empty if nothing is short. The first reason is the one that the cause stands for. */
export function toStranded(node_name: string, shortfalls: readonly Shortfall[]): readonly Stranded[] {
  const sorted = shortfalls.toSorted((a, b) => ranks.indexOf(a.cause) - ranks.indexOf(b.cause));
  const cause = sorted[0]?.cause;
  if (cause === undefined) return [];
  const reasons = sorted.map(({ text }) => text);
  return [{ node_name, reasons, ...(cause !== 'capacity' && cause !== 'storage' && { cause }) }];
}

/** {@link shortfallsOf} in words. */
export function strandedBy(cluster: PlacementCluster, judged: readonly string[]): readonly Stranded[] {
  const found = shortfallsOf(cluster, judged);
  return cluster.nodes.flatMap(({ uuid, name }) => toStranded(name, found.get(uuid) ?? []));
}
