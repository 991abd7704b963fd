/**
 * Reports the effect of the failure of one or more nodes: which of their instances would fit nowhere else,
 * and how much capacity is missing.
 */

import type { PlacementInstance } from '../model/cluster.ts';
import { tightestPool, whyNoPool } from '../model/pool-shortage.ts';
import { diskLeft, mayMigrate, type Table, unallocatedMemory } from '../model/table.ts';
import { whyNoDevice } from '../rules/rule-devices.ts';
import { lossesOf } from './loss.ts';
import { bears, playLoss } from './redundancy.ts';
import type { Redundancy } from './redundancy-model.ts';
import { type Resident, TAKES_OVER } from './residents.ts';

export interface HomelessInstance {
  readonly instance: PlacementInstance;
  /** The missing memory, or 0 if memory is not the problem. */
  readonly short_memory_mib: number;
  readonly short_disk_mib: number;
  /**
   * A message such as `web1 needs 2048 MiB of memory, but at most 512 MiB is free, on n3 (1536 MiB short)`.
   */
  readonly text: string;
}

export interface NodeLoss {
  readonly instances: number;
  readonly homeless: readonly HomelessInstance[];
}

/**
 * Simulates the failure and lists the instances that fit nowhere. Each is reported with the capacity that was
 * still free after the instances before it had been restarted.
 * @param gone The indexes of the nodes that fail together.
 */
export function lossOf(redundancy: Redundancy, gone: readonly number[]): NodeLoss {
  const homeless: HomelessInstance[] = [];
  playLoss(redundancy, gone, (resident, targets) => {
    homeless.push(homelessInstance(redundancy.table, resident, targets, gone));
    return true;
  });
  // The residents lack the instances for which no spare device is kept.
  const { cluster, primary, demands } = redundancy.table;
  const instances = cluster.instances.filter(
    (_, at) => gone.includes(primary[at]!) && !demands[at]!.forthcoming,
  ).length;
  return { instances, homeless };
}

/**
 * Describes the first failure, in order of name, after which an instance fits nowhere. An example is
 * `if node n1 failed, web2 needs …`. Returns null if there is no such failure.
 */
export function firstUnsurvivableLoss(redundancy: Redundancy): string | null {
  for (const { nodes, name } of lossesOf(redundancy).toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
    // Try the quick check first, which usually suffices. The full simulation tries every node for every
    // instance.
    if (bears(redundancy, nodes)) continue;
    const { homeless } = lossOf(redundancy, nodes);
    const [first] = homeless;
    if (first === undefined) continue;
    const others = homeless.length === 1 ? '' : ` (and ${homeless.length - 1} more)`;
    return `if ${name} failed, ${first.text}${others}`;
  }
  return null;
}

function homelessInstance(
  table: Table,
  { demand, instance, rescue, secondary, index }: Resident,
  targets: readonly number[],
  gone: readonly number[],
): HomelessInstance {
  if (rescue === TAKES_OVER && gone.includes(secondary)) {
    const text = `${instance.name} would lose both of its replicas`;
    return { instance, short_memory_mib: 0, short_disk_mib: 0, text };
  }
  const nameOf = (node: number): string => table.cluster.nodes[node]!.name;
  const online = targets.filter((node) => table.offline[node] === 0);
  const noDevice = (node: number): string | null => whyNoDevice(table.rules?.rules, index, node);
  const equipped = online.filter((node) => noDevice(node) === null);
  if (equipped.length === 0 && online.length > 0) {
    const nearest = online.find((node) => table.cluster.nodes[node]!.devices) ?? online[0]!;
    const text = `${instance.name} has no spare device; ${nameOf(nearest)} ${noDevice(nearest)}`;
    return { instance, short_memory_mib: 0, short_disk_mib: 0, text };
  }
  const able = equipped.filter((node) => whyNoPool(table, node, demand) === null);
  if (able.length === 0 && online.length > 0) {
    const why = `${nameOf(equipped[0]!)} ${whyNoPool(table, equipped[0]!, demand)}`;
    const text = `${instance.name} has no other node with its storage; ${why}`;
    return { instance, short_memory_mib: 0, short_disk_mib: demand.disk, text };
  }
  const place = (most: (node: number) => number): { readonly node: number; readonly free: number } | null => {
    let best: { readonly node: number; readonly free: number } | null = null;
    for (const node of able) {
      const free = Math.max(0, most(node));
      if (best === null || free > best.free) best = { node, free };
    }
    return best;
  };
  const say = (need: number, what: string, best: { readonly node: number; readonly free: number }): string =>
    need === best.free
      ? `${instance.name} needs ${need} MiB of ${what}, which would leave none on ${nameOf(best.node)}`
      : `${instance.name} needs ${need} MiB of ${what}, but at most ${best.free} MiB is free, on ` +
        `${nameOf(best.node)} (${shortOf(need, best.free)} MiB short)`;
  const memory = demand.uses_memory ? demand.memory : 0;
  const by_memory = place((node) => unallocatedMemory(table, node));
  if (by_memory === null) {
    const text = `${instance.name} has no other node to run on`;
    return { instance, short_memory_mib: memory, short_disk_mib: 0, text };
  }
  if (by_memory.free <= memory) {
    return {
      instance,
      short_memory_mib: shortOf(memory, by_memory.free),
      short_disk_mib: 0,
      text: say(memory, 'memory', by_memory),
    };
  }
  const leftOn = (node: number): number => diskLeft(table, node, demand, false);
  // The instance's replica already exists on the secondary, so it needs no space for a whole new disk.
  const full = rescue === TAKES_OVER ? [secondary, ...gone].find((node) => leftOn(node) <= 0) : undefined;
  if (full !== undefined && gone.every((node) => mayMigrate(table, node, secondary))) {
    const effect =
      full === secondary ? 'could not write new data' : 'could not resync its replica afterwards';
    const { where, need, free } = tightestPool(table, full, demand, false);
    const unusable = whyNoPool(table, full, demand);
    const why = unusable ? `${nameOf(full)} ${unusable}` : `the storage of ${nameOf(full)} is full${where}`;
    const text = `${instance.name} ${effect}, because ${why}`;
    return { instance, short_memory_mib: 0, short_disk_mib: shortOf(need, Math.max(0, free)), text };
  }
  const node = able.reduce((best, other) => (leftOn(other) > leftOn(best) ? other : best));
  if (rescue !== TAKES_OVER && demand.local && leftOn(node) <= 0) {
    const { where, need, ...pool } = tightestPool(table, node, demand, false);
    const free = Math.max(0, pool.free);
    const text = say(need, `disk${where}`, { node, free });
    return { instance, short_memory_mib: 0, short_disk_mib: shortOf(need, free), text };
  }
  const text = `${instance.name} fits on no node that its tags and policies allow`;
  return { instance, short_memory_mib: 0, short_disk_mib: 0, text };
}

/**
 * Returns the missing amount. It is at least 1, because an instance fits only if it leaves some of the
 * resource free.
 */
function shortOf(need: number, free: number): number {
  return Math.max(1, Math.ceil(need - free));
}
