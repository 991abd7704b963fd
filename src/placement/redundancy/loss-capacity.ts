/**
 * A quick check that proves from sums alone that all instances of failed nodes fit on other nodes, in
 * whatever order they are placed.
 *
 * A node refuses an instance only if it has no more capacity left than the instance needs. Suppose that a
 * node starts with `free`, and that no instance needs more than `largest`. Then the node has received at
 * least `free - largest` before it refuses one. If these amounts add up to more than all instances need
 * together, some node always accepts.
 */

import { diskFree, FREE_DISK, STRIDE, type Table, unallocatedMemory } from '../model/table.ts';
import { mayRestart } from '../rules/table-rules.ts';
import { addPoolLoad, leastOverSpaces, type PoolLoad } from './pool-loads.ts';
import type { Redundancy } from './redundancy-model.ts';
import { allowedOn, RECREATED, type Resident, TAKES_OVER } from './residents.ts';

/**
 * Returns the nodes in the group of `node` that may take over its instances.
 * @param gone All nodes that fail together, including `node`.
 */
export function takersOf(redundancy: Redundancy, node: number, gone: readonly number[]): readonly number[] {
  const { table, group_nodes } = redundancy;
  return group_nodes[table.cluster.nodes[node]!.group]!.filter((other) => takes(redundancy, other, gone));
}

export function takes({ table, only_online }: Redundancy, node: number, gone: readonly number[]): boolean {
  return !gone.includes(node) && !(only_online && table.offline[node] === 1);
}

/**
 * Returns true if the sums prove that all instances fit. False is inconclusive, and the failure must then be
 * simulated.
 * @param gone The failed nodes, which are all in one group.
 */
export function certainlyFits(redundancy: Redundancy, gone: readonly number[]): boolean {
  const { table, residents, any_exclusive } = redundancy;
  const { rules } = table;
  if (any_exclusive || table.tags.migration !== null || rules?.rules.capacity.any === true) return false;
  // The group's nodes are filtered only as they are visited, because the first few usually have enough
  // capacity.
  const group = redundancy.group_nodes[table.cluster.nodes[gone[0]!]!.group]!;
  const taken_over = copiesTakeOver(redundancy, gone);
  if (taken_over === null) return false;

  let [memory, largest, disk, largest_disk] = [0, 0, 0, 0];
  const pools: PoolLoad[] = [];
  let any = false;
  const ruled: (readonly [Resident, number])[] = [];
  for (const node of gone) {
    for (const resident of residents.on[node]!) {
      const { demand, rescue, index, instance } = resident;
      if (instance.devices !== undefined) return false;
      if (rescue === TAKES_OVER) continue;
      if (instance.obstacles !== undefined) return false;
      any = true;
      if (demand.pools !== null) addPoolLoad(pools, table.pools, demand.pools);
      if (demand.uses_memory) {
        memory += demand.memory;
        largest = Math.max(largest, demand.memory);
      }
      if (rescue === RECREATED) {
        const taker = group.find((other) => takes(redundancy, other, gone));
        if (taker === undefined || !allowedOn(table, taker, instance)) return false;
        if (demand.local && demand.pools === null) {
          disk += demand.disk;
          largest_disk = Math.max(largest_disk, demand.disk);
        }
      }
      if (rules !== null && index >= 0 && rules.rules.asks[index] === 1) ruled.push([resident, node]);
    }
  }
  if (!any) return true;

  // `shareOf` returns how much a node must have received before it refuses, as a fraction of all the memory
  // or disk space to place. These fractions must add up to more than 1 for each resource.
  const needed = (disk === 0 ? 1 : 2) + pools.filter(({ column }) => column.fill >= 0).length;
  const shareOf = (node: number): number => {
    const free = unallocatedMemory(table, node) - (taken_over.get(node) ?? 0) - largest;
    const free_disk = table.state[node * STRIDE + FREE_DISK]! - largest_disk;
    if (free <= 0 || (disk > 0 && free_disk <= 0)) return 0;
    const by_memory = memory === 0 ? needed + 1 : free / memory;
    const share = Math.min(by_memory, leastOverSpaces(table.pools, pools, node, 0, shareOfSpace));
    return disk === 0 ? share : Math.min(share, free_disk / disk);
  };
  const enough = (allowed: (node: number) => boolean): 'yes' | 'no' | 'none-allowed' => {
    let shares = 0;
    let found = false;
    for (const node of group) {
      if (!takes(redundancy, node, gone) || !allowed(node)) continue;
      found = true;
      shares += shareOf(node);
      if (shares > needed) return 'yes';
    }
    return found ? 'no' : 'none-allowed';
  };
  if (enough(() => true) !== 'yes') return false;
  return ruled.every(
    ([{ index }, from]) =>
      !isInTheirWay(table, index, gone) &&
      // If the rules allow the instance no node at all, that does not count as a lack of capacity.
      enough((node) => mayRestart(rules!, index, from, node)) !== 'no',
  );
}

const shareOfSpace = (free: number, largest: number, total: number): number =>
  free <= largest ? 0 : (free - largest) / total;

/** Returns whether a mirrored instance could write on its secondary, and later resync to its primary node. */
export function replicasHaveSpace(table: Table, primary: number, { demand, secondary }: Resident): boolean {
  return (
    diskFree(table, secondary, demand) > 0 &&
    (table.offline[primary] === 1 || diskFree(table, primary, demand) > 0)
  );
}

/**
 * Returns, by node, the memory that the mirrored instances need when they fail over to their secondaries.
 * Returns null if not all of them can.
 */
function copiesTakeOver(redundancy: Redundancy, gone: readonly number[]): ReadonlyMap<number, number> | null {
  const { table, residents } = redundancy;
  const needed = new Map<number, number>();
  for (const node of gone) {
    for (const resident of residents.on[node]!) {
      const { rescue, secondary, demand } = resident;
      if (rescue !== TAKES_OVER) continue;
      if (!replicasHaveSpace(table, node, resident)) return null;
      needed.set(secondary, (needed.get(secondary) ?? 0) + (demand.uses_memory ? demand.memory : 0));
    }
  }
  for (const [taker, memory] of needed) {
    const has_capacity = takes(redundancy, taker, gone) && unallocatedMemory(table, taker) - memory > 0;
    if (!has_capacity) return null;
  }
  return needed;
}

/**
 * Returns whether a hard rule makes this instance's target depend on where other instances of the failed
 * nodes go.
 */
function isInTheirWay({ rules: own }: Table, index: number, gone: readonly number[]): boolean {
  const { pairs, model } = own!.rules;
  for (let at = pairs.start[index]!; at < pairs.start[index + 1]!; at++) {
    const concern = pairs.concerns[at]!;
    const rule = concern >> 1;
    if (pairs.must[rule] === 0) continue;
    const carries = (concern & 1) === 1;
    const others = carries ? pairs.members : pairs.carriers;
    const domainOf = (node: number): number => model.domains.of[pairs.level[rule]! + node]!;
    // The count includes this instance if it has the rule's tag, because it is then also one of the instances
    // that the rule is about. Start at -1 to leave it out.
    let there = carries ? -1 : 0;
    for (const [nth, node] of gone.entries()) {
      const domain = domainOf(node);
      if (nth === 0 || gone.findIndex((other) => domainOf(other) === domain) === nth)
        there += others[pairs.first[rule]! + domain + 1]!;
    }
    if (there > 0) return true;
  }
  return false;
}
