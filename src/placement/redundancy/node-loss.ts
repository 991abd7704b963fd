/**
 * Reports the effect of the failure of one or more nodes: which of their instances would fit nowhere else,
 * and how much capacity is missing.
 */
import type { PlacementInstance } from '../model/cluster.ts';
import { FREE_DISK, mayMigrate, STRIDE, type Table, unallocatedMemory } from '../model/table.ts';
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
  const instances = gone.reduce((sum, node) => sum + redundancy.residents.on[node]!.length, 0);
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
  { demand, instance, rescue, secondary }: Resident,
  targets: readonly number[],
  gone: readonly number[],
): HomelessInstance {
  if (rescue === TAKES_OVER && gone.includes(secondary)) {
    const text = `${instance.name} would lose both of its replicas`;
    return { instance, short_memory_mib: 0, short_disk_mib: 0, text };
  }
  const online = targets.filter((node) => table.offline[node] === 0);
  const place = (most: (node: number) => number): { readonly node: number; readonly free: number } | null => {
    let best: { readonly node: number; readonly free: number } | null = null;
    for (const node of online) {
      const free = Math.max(0, most(node));
      if (best === null || free > best.free) best = { node, free };
    }
    return best;
  };
  const say = (need: number, what: string, best: { readonly node: number; readonly free: number }): string =>
    need === best.free
      ? `${instance.name} needs ${need} MiB of ${what}, which would leave none on ${table.cluster.nodes[best.node]!.name}`
      : `${instance.name} needs ${need} MiB of ${what}, but at most ${best.free} MiB is free, on ` +
        `${table.cluster.nodes[best.node]!.name} (${shortOf(need, best.free)} MiB short)`;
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
  const by_disk = place((node) => table.state[node * STRIDE + FREE_DISK]!);
  // The instance's replica already exists on the secondary, so it needs no space for a whole new disk.
  const full =
    rescue === TAKES_OVER
      ? [secondary, ...gone].find((node) => table.state[node * STRIDE + FREE_DISK]! <= demand.disk)
      : undefined;
  if (full !== undefined && gone.every((node) => mayMigrate(table, node, secondary))) {
    const effect =
      full === secondary ? 'could not write new data' : 'could not resync its replica afterwards';
    const text = `${instance.name} ${effect}, because the storage of ${table.cluster.nodes[full]!.name} is full`;
    const short_disk_mib = shortOf(demand.disk, Math.max(0, table.state[full * STRIDE + FREE_DISK]!));
    return { instance, short_memory_mib: 0, short_disk_mib, text };
  }
  if (rescue !== TAKES_OVER && demand.local && by_disk !== null && by_disk.free <= demand.disk) {
    return {
      instance,
      short_memory_mib: 0,
      short_disk_mib: shortOf(demand.disk, by_disk.free),
      text: say(demand.disk, 'disk', by_disk),
    };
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
