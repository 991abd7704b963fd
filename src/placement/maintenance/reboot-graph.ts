/**
 * Builds the graph of nodes that must not be down at the same time. An edge joins two nodes that hold the two
 * replicas of an instance. If instances must keep running, an edge also joins two nodes whose instances would
 * fail over to the same secondary node.
 */

import type { Table } from '../model/table.ts';
import { type Graph, graphOf } from './graph-colour.ts';

export interface RebootGraph {
  readonly graph: Graph;
  /**
   * The index of the node that vertex 0 represents. Vertex v is node `first + v`. Nodes that are not selected
   * have no edges.
   */
  readonly first: number;
}

/**
 * @param selected The indexes of the nodes to reboot, in ascending order. There must be at least one.
 * @param online Whether instances are moved away before the reboot, instead of being shut down.
 */
export function rebootGraph(table: Table, selected: readonly number[], online: boolean): RebootGraph {
  const first = selected[0]!;
  const last = selected.at(-1)!;
  const is_selected = new Uint8Array(table.node_count);
  for (const node of selected) is_selected[node] = 1;
  const edges: number[] = [];
  const add = (a: number, b: number): void => {
    if (is_selected[a] === 1 && is_selected[b] === 1) edges.push(a - first, b - first);
  };
  // Add an edge for the two nodes of every mirrored instance, even if it repeats. The graph is coloured later
  // in the order of the nodes' degrees, and Ganeti's hroller counts repeated edges in a degree.
  const seen = new Uint8Array(table.node_count * table.node_count);
  for (let i = 0; i < table.primary.length; i++) {
    const [primary, secondary] = [table.primary[i]!, table.secondary[i]!];
    if (secondary < 0) continue;
    add(primary, secondary);
    add(secondary, primary);
    seen[primary * table.node_count + secondary] = 1;
    seen[secondary * table.node_count + primary] = 1;
  }
  if (online) {
    for (const primaries of primariesBySecondary(table)) {
      for (const a of primaries) {
        for (const b of primaries) {
          if (seen[a * table.node_count + b] === 1) continue;
          seen[a * table.node_count + b] = 1;
          add(a, b);
        }
      }
    }
  }
  return { graph: graphOf(last - first + 1, edges), first };
}

/**
 * Returns, for each node, the primary nodes of the instances whose secondary it is, with the last instance
 * first. Forthcoming instances, which are only reservations, are left out.
 */
function primariesBySecondary(table: Table): readonly (readonly number[])[] {
  const primaries: number[][] = Array.from({ length: table.node_count }, () => []);
  for (let i = table.primary.length - 1; i >= 0; i--) {
    const secondary = table.secondary[i]!;
    if (secondary >= 0 && !table.demands[i]!.forthcoming) primaries[secondary]!.push(table.primary[i]!);
  }
  return primaries;
}
