/** Finds conflicts between guests that `cpu_mask` pins to CPUs, and guests that have CPUs to themselves. */
import type { PlacementInstance } from './cluster.ts';
import type { Table } from './table.ts';

const concerned = new WeakMap<readonly PlacementInstance[], readonly number[]>();

/** Returns the indexes of the few instances that matter here, so that no search scans all for every node. */
function concernedIn(instances: readonly PlacementInstance[]): readonly number[] {
  const found =
    concerned.get(instances) ??
    [...instances.keys()].filter((at) => instances[at]!.cpu_masks ?? instances[at]!.own_cpus);
  concerned.set(instances, found);
  return found;
}

/** Returns why the guest would get no CPU on the node, worded to follow the node's name, or null. */
export function whyNoCores(table: Table, guest: PlacementInstance, node: number): string | null {
  if (guest.status !== 'running' || (!guest.cpu_masks && !guest.own_cpus)) return null;
  const { instances, nodes } = table.cluster;
  const others = concernedIn(instances)
    .flatMap((at) => (table.primary[at] === node ? instances[at]! : []))
    .filter(({ uuid, status }) => uuid !== guest.uuid && status === 'running');
  // The CPUs of a guest that is only planned to move there are not known yet.
  const owners = others.filter(({ primary }) => primary === node);
  const ownerOf = (cpu: number): PlacementInstance | undefined =>
    owners.find(({ own_cpus }) => own_cpus?.includes(cpu));
  const lost = guest.cpu_masks?.find((mask) => mask.every(ownerOf));
  if (lost !== undefined)
    return `cannot start it: its cpu_mask needs CPU ${lost.join(' or ')}, which ${ownerOf(lost[0]!)!.name} has exclusively there`;
  if (!guest.own_cpus) return null;
  // Each mask keeps at least one CPU shared, so masks without a common CPU keep one each.
  const apart: (readonly number[])[] = [];
  for (const mask of others.flatMap(({ cpu_masks }) => cpu_masks ?? []).sort((a, b) => a.length - b.length))
    if (!apart.some((other) => other.some((cpu) => mask.includes(cpu)))) apart.push(mask);
  const given = others.reduce((sum, { own_cpus, vcpus }) => sum + (own_cpus ? vcpus : 0), 0);
  const free = nodes[node]!.total_cpus - given - apart.length;
  if (apart.length === 0 || guest.vcpus <= free) return null;
  return `cannot start it: the guests with a cpu_mask leave only ${Math.max(0, free)} of the ${guest.vcpus} exclusive CPUs that it needs`;
}
