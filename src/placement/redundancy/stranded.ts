/**
 * The N+1 check of `cluster verify`. It finds the running guests that could not continue on another node,
 * with their data, if their node failed.
 */

import type { PlacementCluster, PlacementInstance } from '../model/cluster.ts';
import { obstacleOn, obstacleText } from '../model/obstacles.ts';
import { buildTable, mark, type Table, undoTo } from '../model/table.ts';
import { soundRules } from '../rules/table-rules.ts';
import { takersOf } from './loss-capacity.ts';
import { lossOf } from './node-loss.ts';
import { allowedTargets, bears, liftHomeless, openRedundancy } from './redundancy.ts';
import type { Redundancy } from './redundancy-model.ts';
import { moveOut, RECREATED, type Resident, type Residents, readResidents, TAKES_OVER } from './residents.ts';

/** A node whose failure would leave some of its guests without a working node. */
export interface Stranded {
  readonly node_name: string;
  /** One message for each affected instance. */
  readonly reasons: readonly string[];
  /**
   * Undefined if the guests lack capacity. `obstacles` means that health checks show that they would not work
   * on the other nodes, and `rules` that placement rules forbid those nodes. `paths` means that the leader
   * could not reach their target node.
   */
  readonly cause?: 'obstacles' | 'rules' | 'paths';
}

/** Why one guest would not work after the loss of its node. */
export interface Shortfall {
  readonly instance: Pick<PlacementInstance, 'name' | 'uuid'>;
  /** The message, which includes the instance's name. */
  readonly text: string;
  readonly cause: 'capacity' | 'storage' | 'obstacles' | 'rules' | 'paths';
}

/**
 * Returns why obstacles or rules leave a guest no other node, regardless of capacity. Returns null if they
 * leave it one.
 */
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

/** Returns the guests that need capacity on another node if their own fails. */
export function restartedResidents(table: Table): Residents {
  const residents = readResidents(table);
  for (const [node, here] of residents.on.entries())
    for (const { instance, rescue, demand } of [...here])
      if (rescue === RECREATED || !instance.auto_balance || !demand.uses_memory)
        moveOut(residents, node, instance);
  return residents;
}

/**
 * Finds the guests that would not work after the failure of each given node. As in Ganeti, instances without
 * `auto_balance` and those with only local disks use capacity on their own node, but need none elsewhere.
 * @param judged The UUIDs of the nodes to check.
 * @returns The shortfalls, by the UUID of the node.
 */
export function shortfallsOf(
  cluster: PlacementCluster,
  judged: readonly string[],
): ReadonlyMap<string, readonly Shortfall[]> {
  const table = buildTable(cluster, { rules: soundRules(cluster) });
  const residents = restartedResidents(table);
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

/**
 * Summarises a node's shortfalls as one entry, or as none if there are no shortfalls. `cause` is that of the
 * first reason.
 */
export function toStranded(node_name: string, shortfalls: readonly Shortfall[]): readonly Stranded[] {
  const sorted = shortfalls.toSorted((a, b) => ranks.indexOf(a.cause) - ranks.indexOf(b.cause));
  const cause = sorted[0]?.cause;
  if (cause === undefined) return [];
  const reasons = sorted.map(({ text }) => text);
  return [{ node_name, reasons, ...(cause !== 'capacity' && cause !== 'storage' && { cause }) }];
}

/** Returns the result of {@link shortfallsOf} as messages, with one entry for each affected node. */
export function strandedBy(cluster: PlacementCluster, judged: readonly string[]): readonly Stranded[] {
  const found = shortfallsOf(cluster, judged);
  return cluster.nodes.flatMap(({ uuid, name }) => toStranded(name, found.get(uuid) ?? []));
}
