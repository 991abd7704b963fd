/**
 * Checks whether each instance with exclusive CPUs on a host can get its cores and memory from one NUMA node.
 * The host makes the real choice when the guest starts (`cpu-plan.ts` of the KVM driver), and this module
 * follows the same steps. The result does not depend on the order of the instances.
 */
import { counted } from '../../text/quantities.ts';
import type { PlacementInstance, PlacementNuma } from '../model/cluster.ts';

export interface NumaGuest {
  readonly instance: PlacementInstance;
  /**
   * `nodes` needs whole NUMA nodes. `bound` needs cores and memory from the same NUMA node. `cores` needs
   * only its cores to be on one NUMA node.
   */
  readonly needs: 'nodes' | 'bound' | 'cores';
  readonly huge_pages: boolean;
}

interface Space extends Pick<PlacementNuma, 'guests'> {
  cpus: number;
  memory_mib: number;
  huge_mib: number;
  is_untouched: boolean;
}

const poolOf = ({ huge_pages }: NumaGuest) => (huge_pages ? 'huge_mib' : 'memory_mib');

/**
 * Whether a guest's memory directory `mem_path` is on huge pages.
 * @param hugetlbfs The mount points of a node's huge pages.
 */
export function usesHugePages(mem_path = '', hugetlbfs: readonly string[] = []): boolean {
  return hugetlbfs.some((mount) => `${mem_path}/`.startsWith(`${mount}/`));
}

/** Returns whether the instance would fit on none of these NUMA nodes, even if they were empty. */
export function isTooLarge(
  { vcpus, memory_mib }: Pick<PlacementInstance, 'vcpus' | 'memory_mib'>,
  is_bound: boolean,
  numa: readonly Pick<PlacementNuma, 'cpus' | 'total_mib'>[],
): boolean {
  return numa.every(({ cpus, total_mib }) => cpus < vcpus || (is_bound && total_mib < memory_mib));
}

/**
 * Returns the first guest that does not fit, or null if all fit.
 * @param threads The number of threads per core.
 */
export function numaMisfit(
  numa: readonly PlacementNuma[],
  threads: number,
  guests: readonly NumaGuest[],
): NumaGuest | null {
  const spaces: readonly Space[] = numa.map((each) => ({ ...each, is_untouched: true }));
  const largest_first = guests.toSorted(
    ({ instance: a }, { instance: b }) =>
      b.vcpus - a.vcpus || b.memory_mib - a.memory_mib || (a.uuid < b.uuid ? -1 : 1),
  );
  const take = (guest: NumaGuest, among: readonly Space[]): boolean =>
    guest.needs === 'nodes' ? takeNodes(guest, among) : takeCores(guest, threads, among);
  /** Assigns running guests to their current NUMA nodes, and returns the guests that still need one. */
  const homeless = (needs: NumaGuest['needs']): readonly NumaGuest[] =>
    largest_first.filter((guest) => {
      if (guest.needs !== needs) return false;
      const own = spaces.filter((space) => space.guests.includes(guest.instance.uuid));
      return !take(guest, own);
    });
  const misfit = (waiting: readonly NumaGuest[]) => waiting.find((guest) => !take(guest, spaces));

  const [whole, bound] = [homeless('nodes'), homeless('bound')];
  // Guests that need whole NUMA nodes are placed first, even if that displaces running guests that need only
  // cores.
  return misfit(whole) ?? misfit([...bound, ...homeless('cores')]) ?? null;
}

/** Assigns whole unused NUMA nodes to the guest, starting with those that have the most free memory. */
function takeNodes(guest: NumaGuest, among: readonly Space[]): boolean {
  const pool = poolOf(guest);
  const taken: Space[] = [];
  let { vcpus, memory_mib } = guest.instance;
  for (const space of among.filter(({ is_untouched }) => is_untouched).sort((a, b) => b[pool] - a[pool])) {
    taken.push(space);
    vcpus -= space.cpus;
    memory_mib -= space[pool];
    if (vcpus > 0 || memory_mib > 0) continue;
    for (const each of taken) Object.assign(each, { cpus: 0, is_untouched: false });
    return true;
  }
  return false;
}

/**
 * Assigns the guest to the NUMA node with the fewest free CPUs among those on which it fits. The last one
 * wins a tie.
 */
function takeCores(guest: NumaGuest, threads: number, among: readonly Space[]): boolean {
  const pool = poolOf(guest);
  const { vcpus } = guest.instance;
  const memory_mib = guest.needs === 'bound' ? guest.instance.memory_mib : 0;
  const best = among
    .filter((space) => space.cpus >= vcpus && space[pool] >= memory_mib)
    .sort((a, b) => b.cpus - a.cpus)
    .at(-1);
  if (best === undefined) return false;
  best.cpus -= Math.ceil(vcpus / threads) * threads;
  best[pool] -= memory_mib;
  best.is_untouched = false;
  return true;
}

/** Explains why the guest that {@link numaMisfit} returned does not fit. */
export function misfitText(
  { instance, needs, huge_pages }: NumaGuest,
  numa: readonly PlacementNuma[],
): string {
  const { name, vcpus, memory_mib } = instance;
  const memory = needs === 'cores' ? '' : ` and ${memory_mib} MiB of ${huge_pages ? 'huge pages' : 'memory'}`;
  const size = `${counted(vcpus, 'virtual CPU')}${memory}`;
  if (needs === 'nodes') return `${name} needs whole NUMA nodes for ${size}, but too few are free`;
  if (isTooLarge(instance, needs === 'bound', numa))
    return `${name} needs ${size}, more than any NUMA node has`;
  return `${name} needs ${size} on one NUMA node, but none has that much free`;
}
