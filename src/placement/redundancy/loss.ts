/**
 * Enumerates the failures ("losses") that a cluster must survive: of any one node, of several nodes of a
 * group at once, or of a whole failure domain. Instances stay in their groups, so each group is checked
 * separately.
 */

import type { PlacementCluster } from '../model/cluster.ts';
import { FREE_DISK, STRIDE, unallocatedMemory } from '../model/table.ts';
import { failureDomains } from '../rules/failure-domains.ts';
import { takersOf } from './loss-capacity.ts';
import type { Loss, Redundancy } from './redundancy-model.ts';

export const one_node: Loss = { nodes: 1 };

/** The largest number of simultaneous node failures for which capacity can be reserved. */
export const most_lost_nodes = 3;

/**
 * Parses a failure as users write it: a number of nodes such as `2`, or a level of failure domains such as
 * `rack`.
 */
export function readLoss(text: string): Loss {
  return /^\d+$/.test(text) ? { nodes: Number(text) } : { level: text };
}

/** Returns a description such as `any one node`, `any 2 nodes of a group` or `any rack`. */
export function describeLoss(loss: Loss): string {
  if ('level' in loss) return `any ${loss.level}`;
  return loss.nodes === 1 ? 'any one node' : `any ${loss.nodes} nodes of a group`;
}

export interface LostTogether {
  /** The indexes of the nodes that fail together. They are all in one group. */
  readonly nodes: readonly number[];
  /** A description such as `node n1`, `nodes n1 and n2` or `rack r7 (n1, n2)`. */
  readonly name: string;
}

/**
 * Returns the failures to check. For several nodes at once in a large group, only combinations of the nodes
 * whose failure matters most are included. Failures that leave a group without any node are omitted, because
 * no reserve could cover them.
 */
export function lossesOf(redundancy: Redundancy): readonly LostTogether[] {
  return everyLoss(redundancy).filter(({ nodes }) => takersOf(redundancy, nodes[0]!, nodes).length > 0);
}

/** Like {@link lossesOf}, but includes the failures that leave a group without any node. */
export function everyLoss(redundancy: Redundancy): readonly LostTogether[] {
  const { loss, table } = redundancy;
  const all = 'level' in loss ? byDomain(redundancy, loss.level) : byNumber(redundancy, loss.nodes);
  return all.map(({ nodes, domain }) => lostTogether(table.cluster, nodes, domain));
}

/**
 * Returns the nodes with a description of them for messages.
 * @param domain The failure domain that the nodes share, or null if there is none.
 */
export function lostTogether(
  { nodes: all }: PlacementCluster,
  nodes: readonly number[],
  domain: string | null,
): LostTogether {
  const names = nodes.map((node) => all[node]!.name).sort();
  if (domain !== null) return { nodes, name: `${domain} (${names.join(', ')})` };
  const name =
    names.length === 1 ? `node ${names[0]}` : `nodes ${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
  return { nodes, name };
}

interface Together {
  readonly nodes: readonly number[];
  /** The failure domain that the nodes share, or null if there is none. */
  readonly domain: string | null;
}

function byDomain({ judged, table }: Redundancy, level: string): readonly Together[] {
  const { cluster } = table;
  const { levels, of, names } = failureDomains(cluster, []);
  const at = levels.indexOf(level);
  const together = new Map<string, { nodes: number[]; domain: string | null }>();
  for (const node of judged) {
    const domain = at <= 0 ? -1 : of[at * cluster.nodes.length + node]!;
    const key = domain < 0 ? `node ${node}` : `${cluster.nodes[node]!.group} ${domain}`;
    const found = together.get(key);
    if (found !== undefined) found.nodes.push(node);
    else together.set(key, { nodes: [node], domain: domain < 0 ? null : `${level} ${names[at]![domain]}` });
  }
  return [...together.values()];
}

/**
 * For failures of 2 or 3 nodes: the number of most important nodes whose combinations are all checked. That
 * gives 66 and 56 combinations.
 */
const heaviest: Readonly<Record<number, number>> = { 2: 12, 3: 8 };

function byNumber(redundancy: Redundancy, count: number): readonly Together[] {
  const { judged, table } = redundancy;
  if (count === 1) return judged.map((node) => ({ nodes: [node], domain: null }));
  return table.cluster.groups.flatMap((_, group) => {
    const own = judged.filter((node) => table.cluster.nodes[node]!.group === group);
    const weights = weightsOf(redundancy, own);
    const order = [...own.keys()].sort((a, b) => weights[b]! - weights[a]! || a - b);
    const some = order.slice(0, heaviest[count]).map((at) => own[at]!);
    return choose(some, count).map((nodes) => ({ nodes, domain: null }));
  });
}

/**
 * Returns how much the failure of each node matters: the load that must move, plus the free capacity that is
 * lost with the node. Memory and disk space are each taken as a fraction of the nodes' total, and then added.
 */
function weightsOf({ table, residents }: Redundancy, nodes: readonly number[]): readonly number[] {
  const loads = nodes.map((node) => {
    let [memory, disk, largest, largest_disk] = [0, 0, 0, 0];
    for (const { demand } of residents.on[node]!) {
      if (demand.uses_memory) {
        memory += demand.memory;
        largest = Math.max(largest, demand.memory);
      }
      if (demand.local) {
        disk += demand.disk;
        largest_disk = Math.max(largest_disk, demand.disk);
      }
    }
    return { memory, disk, largest, largest_disk };
  });
  const largest = Math.max(0, ...loads.map((load) => load.largest));
  const largest_disk = Math.max(0, ...loads.map((load) => load.largest_disk));
  const sum = (of: (node: number) => number): number =>
    Math.max(
      1,
      nodes.reduce((total, node) => total + of(node), 0),
    );
  const all_memory = sum((node) => table.cluster.nodes[node]!.total_memory_mib);
  const all_disk = sum((node) => table.total_disk[node]!);
  return nodes.map((node, at) => {
    const { memory, disk } = loads[at]!;
    const room = Math.max(0, unallocatedMemory(table, node) - largest);
    const disk_room = Math.max(0, table.state[node * STRIDE + FREE_DISK]! - largest_disk);
    return (memory + room) / all_memory + (disk === 0 ? 0 : (disk + disk_room) / all_disk);
  });
}

function choose(from: readonly number[], count: number): readonly (readonly number[])[] {
  if (count === 0) return [[]];
  return from.flatMap((first, at) => choose(from.slice(at + 1), count - 1).map((rest) => [first, ...rest]));
}
