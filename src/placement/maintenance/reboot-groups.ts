/**
 * Divides nodes into as few groups as possible that can each be rebooted together, and says where their
 * instances go meanwhile. All instances are assumed to return to their nodes after each group.
 *
 * The algorithm of Ganeti's hroller runs first, with the same tie-breaking, and its result is used unless
 * another method finds fewer groups. No group contains two nodes that conflict (reboot-graph.ts), and the
 * other nodes have enough capacity for everything that must leave a group.
 */

import type { Table } from '../model/table.ts';
import {
  type Colouring,
  colourClasses,
  colourCount,
  colourDcolor,
  colourDsatur,
  colourLargestFirst,
  reduceColours,
  reordered,
} from './graph-colour.ts';
import {
  adjacency,
  type ClearingOptions,
  type FoundGroups,
  openClearing,
  packGroups,
  type RebootFailure,
  type RebootGroup,
  splitByRoom,
} from './reboot-capacity.ts';
import { type RebootGraph, rebootGraph } from './reboot-graph.ts';

export type { EvacuationMove, RebootFailure, RebootGroup } from './reboot-capacity.ts';

export interface RebootOptions extends ClearingOptions {
  /** The index of the only node group to include, or null for all. */
  readonly group: number | null;
  /** Includes only nodes that have one of these tags. Null includes all nodes. */
  readonly node_tags: readonly string[] | null;
  /** The indexes of the only nodes to include. By default, all are included. */
  readonly only?: ReadonlySet<number>;
  /** Whether instances are shut down before the reboot, instead of being moved away. */
  readonly offline_maintenance: boolean;
}

export interface NamedColouring {
  readonly name: string;
  readonly colours: Colouring;
}

/**
 * The groups or the failure. For display, the result also has the graph of conflicting nodes, and the
 * colourings of it that hroller would try. The graph is null if no node is selected.
 */
export type RebootResult =
  /** The groups are ordered with the largest first, except that the master's group comes last. */
  | {
      readonly groups: readonly RebootGroup[];
      readonly graph: RebootGraph;
      readonly colourings: readonly NamedColouring[];
    }
  | { readonly failure: RebootFailure; readonly graph: RebootGraph | null };

/** The number of passes in the search for fewer groups. More passes rarely find an improvement. */
const colouring_passes = 80;
const packing_passes = 8;

export function rebootGroups(table: Table, options: RebootOptions): RebootResult {
  const selected = selectedNodes(table, options);
  if (selected.length === 0) return { failure: 'no-nodes', graph: null };
  const conflicts = rebootGraph(table, selected, !options.offline_maintenance);
  const colourings: readonly NamedColouring[] = [
    { name: 'LF', colours: colourLargestFirst(conflicts.graph) },
    { name: 'Dsatur', colours: colourDsatur(conflicts.graph) },
    { name: 'Dcolor', colours: colourDcolor(conflicts.graph) },
  ];
  const found = fewestGroups(table, options, selected, conflicts, smallest(colourings));
  if ('failure' in found) return { failure: found.failure, graph: conflicts };
  return { groups: inOrder(table, found.groups), graph: conflicts, colourings };
}

function selectedNodes(table: Table, options: RebootOptions): readonly number[] {
  const { nodes } = table.cluster;
  const hosts_non_redundant = new Set<number>();
  table.primary.forEach((node, i) => {
    if (table.secondary[i]! < 0 && !table.demands[i]!.forthcoming) hosts_non_redundant.add(node);
  });
  const tags = options.node_tags === null ? null : new Set(options.node_tags);
  return nodes.flatMap((node, at) =>
    table.offline[at] === 0 &&
    (options.only === undefined || options.only.has(at)) &&
    (options.group === null || node.group === options.group) &&
    (tags === null || node.tags.some((tag) => tags.has(tag))) &&
    (options.non_redundant !== 'skip' || !hosts_non_redundant.has(at))
      ? [at]
      : [],
  );
}

/** Returns the colouring with the fewest colours, and the first one on a tie. */
function smallest(colourings: readonly NamedColouring[]): Colouring {
  return colourings.map(({ colours }) => colours).reduce((a, b) => (colourCount(b) < colourCount(a) ? b : a));
}

function fewestGroups(
  table: Table,
  options: RebootOptions,
  selected: readonly number[],
  { graph, first }: RebootGraph,
  theirs: Colouring,
): FoundGroups {
  const is_selected = new Set(selected);
  const classesOf = (colours: Colouring): readonly (readonly number[])[] =>
    colourClasses(colours)
      .map((vertices) => vertices.map((vertex) => vertex + first).filter((node) => is_selected.has(node)))
      .filter((nodes) => nodes.length > 0);
  const clearing = openClearing(table, options);
  let best = splitByRoom(clearing, classesOf(theirs));
  const fewer = reduceColours(graph, theirs, colouring_passes);
  const least = colourCount(fewer);
  if (fewer !== theirs) best = fewest(best, splitByRoom(clearing, classesOf(fewer)));
  if (options.non_redundant !== 'move' && !options.full_evacuation) return best;
  // Groups that were split for lack of capacity may be able to take nodes from other groups, so try to repack
  // them.
  const joined = adjacency(graph, first);
  let order = 'groups' in best ? best.groups.map(({ nodes }) => nodes) : classesOf(fewer);
  for (let pass = 0; pass < packing_passes; pass++) {
    if ('groups' in best && best.groups.length <= least) break;
    const packed = packGroups(clearing, joined, order.flat());
    best = fewest(best, packed);
    if ('failure' in packed) break;
    order = reordered(
      packed.groups.map(({ nodes }) => nodes),
      pass,
    );
  }
  return best;
}

/** Returns the result with fewer groups, and `first` on a tie. A success beats a failure. */
function fewest(first: FoundGroups, second: FoundGroups): FoundGroups {
  if ('failure' in second) return first;
  return 'failure' in first || second.groups.length < first.groups.length ? second : first;
}

/**
 * Sorts the groups by descending size, keeping their order on a tie. The master's group comes last, and the
 * master is last within it.
 */
function inOrder(table: Table, groups: readonly RebootGroup[]): readonly RebootGroup[] {
  const isMaster = (node: number): boolean => table.cluster.nodes[node]!.master;
  const by_size = groups.toSorted((a, b) => b.nodes.length - a.nodes.length);
  const last = by_size.filter(({ nodes }) => nodes.some(isMaster));
  const others = by_size.filter((group) => !last.includes(group));
  return [
    ...others,
    ...last.map(({ nodes, moves }) => ({
      nodes: [...nodes.filter((node) => !isMaster(node)), ...nodes.filter(isMaster)],
      moves,
    })),
  ];
}
