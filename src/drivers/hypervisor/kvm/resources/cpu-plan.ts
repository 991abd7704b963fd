/**
 * Assigns the CPUs of a host to its guests, as a pure function of the guests that run there. An exclusive
 * guest gets whole cores or whole NUMA nodes, and all other guests share the rest. A guest whose memory is
 * bound to a NUMA node never moves. A guest that has only exclusive cores keeps them, unless another guest
 * needs their whole NUMA node. Placement predicts these choices in `src/placement/rules/numa-fit.ts`.
 */
import { type CpuSet, showCpuList } from '../../../../config/hypervisors/cpu-mask.ts';
import { counted } from '../../../../text/quantities.ts';
import type { CpuTopology } from '../../../process/cpu-topology.ts';
import { DriverError } from '../../../types.ts';

export interface CpuGuest {
  readonly name: string;
  readonly vcpus: number;
  readonly memory_mib: number;
  readonly exclusive: 'cpu' | 'numa' | null;
  /** True if the guest's memory must come from the NUMA nodes of its cores. */
  readonly bound?: boolean;
  /** The size of its huge pages; 0 or undefined for ordinary memory. */
  readonly huge_page_kib?: number;
  /**
   * The CPUs that `cpu_mask` allows: one set for the whole guest, and one for each vCPU that is pinned
   * separately.
   */
  readonly masks: readonly CpuSet[];
  /** The CPUs to which an exclusive guest is currently pinned. */
  readonly held: CpuSet;
}

/** The exclusive CPUs of each guest, by guest name. */
export type OwnCpus = ReadonlyMap<string, CpuSet>;

/** Returns the memory of a NUMA node in MiB. Only pages of the kind that the guest uses count as free. */
export type NumaMemory = (numa: number, guest: CpuGuest) => { readonly total: number; readonly free: number };

/** A set of CPUs that is assigned only as a whole: a core or a NUMA node. */
interface Unit {
  readonly cpus: CpuSet;
  readonly numa: number;
}

const cpusOf = (units: readonly Unit[]): CpuSet => units.flatMap(({ cpus }) => cpus).sort((a, b) => a - b);

/**
 * @throws DriverError if a guest cannot get the CPUs that it needs. The message lists the exclusive CPUs
 * assigned so far.
 */
export function planCpus({ cores }: CpuTopology, guests: readonly CpuGuest[], memory: NumaMemory): OwnCpus {
  const byName = [...guests].sort((a, b) => (a.name < b.name ? -1 : 1));
  const shared = byName.filter(({ exclusive }) => exclusive === null);
  const plan = new Plan(cores, shared, memory);
  const whole = byName.filter(({ exclusive }) => exclusive === 'numa');
  const bound = byName.filter(({ exclusive, bound }) => exclusive === 'cpu' && bound);
  const movable = byName.filter(({ exclusive, bound }) => exclusive === 'cpu' && !bound);

  const new_whole = whole.filter((guest) => !plan.keep(guest));
  const new_bound = bound.filter((guest) => !plan.keep(guest));
  for (const guest of new_whole) plan.giveNodes(guest);
  const new_movable = movable.filter((guest) => !plan.keep(guest));
  for (const guest of new_bound) plan.giveCoresAndMemory(guest);
  for (const guest of new_movable) plan.giveCores(guest);

  for (const { name, masks } of shared) {
    const lost = masks.find((mask) => mask.every((cpu) => plan.given.has(cpu)));
    if (lost !== undefined) plan.refuse(`none of the CPUs ${showCpuList(lost)} is available for ${name}`);
  }
  return plan.own;
}

class Plan {
  readonly own = new Map<string, CpuSet>();
  readonly given = new Set<number>();
  readonly #cores: readonly Unit[];
  readonly #nodes: readonly Unit[];
  readonly #shared: readonly CpuGuest[];
  readonly #memory: NumaMemory;

  constructor(cores: readonly Unit[], shared: readonly CpuGuest[], memory: NumaMemory) {
    this.#cores = cores;
    this.#nodes = [...Map.groupBy(cores, ({ numa }) => numa)].map(([numa, all]) => ({
      numa,
      cpus: cpusOf(all),
    }));
    this.#shared = shared;
    this.#memory = memory;
  }

  /**
   * Lets a guest keep the CPUs that it holds, if they still match its needs. Returns whether it keeps them.
   */
  keep(guest: CpuGuest): boolean {
    const units = guest.exclusive === 'numa' ? this.#nodes : this.#cores;
    const held = units.filter(({ cpus }) => cpus.every((cpu) => guest.held.includes(cpu)));
    // The guest must hold enough, but no more. A guest that is not pinned yet appears to hold all CPUs.
    const is_right = this.#isEnough(guest, held) && !this.#isEnough(guest, held.slice(1));
    if (!is_right || this.#free(held).length < held.length) return false;
    this.#give(guest, held);
    return true;
  }

  giveNodes(guest: CpuGuest): void {
    const free = (unit: Unit): number => this.#mib(guest, [unit], 'free');
    const nodes = this.#free(this.#nodes).sort((a, b) => free(b) - free(a) || b.numa - a.numa);
    const chosen = this.#choose(guest, nodes);
    const free_mib = this.#mib(guest, chosen, 'free');
    if (!this.#isEnough(guest, chosen) || free_mib < guest.memory_mib)
      this.refuse(
        `${guest.name} needs whole NUMA nodes for ${sizeOf(guest)} (skein:numa:exclusive), but ${onlyCpus(chosen, ` with ${free_mib} MiB of free ${pagesOf(guest)}`)} are available`,
      );
    this.#give(guest, chosen);
  }

  /** Assigns whole cores to a guest. They come from several NUMA nodes only if no single node has enough. */
  giveCores(guest: CpuGuest): void {
    const free = this.#free(this.#cores);
    const chosen = this.#choose(guest, free.toSorted(packed(guest, free)));
    if (!this.#isEnough(guest, chosen))
      this.refuse(
        `${guest.name} needs whole cores for ${guest.vcpus} virtual CPUs (skein:cpu:exclusive), but ${onlyCpus(chosen)} are available`,
      );
    this.#give(guest, chosen);
  }

  giveCoresAndMemory(guest: CpuGuest): void {
    const free = this.#free(this.#cores);
    const by_node = Map.groupBy(free.toSorted(packed(guest, free)), ({ numa }) => numa);
    // A running guest has its memory already. On a host with one NUMA node, the check of the host's free
    // memory suffices.
    const is_checked = guest.held.length === 0 && (this.#nodes.length > 1 || Boolean(guest.huge_page_kib));
    for (const [numa, cores] of by_node) {
      const chosen = this.#choose(guest, cores);
      if (!this.#isEnough(guest, chosen)) continue;
      if (is_checked && this.#memory(numa, guest).free < guest.memory_mib) continue;
      this.#give(guest, chosen);
      return;
    }
    const has = this.#nodes.map(
      ({ numa }) =>
        `NUMA node ${numa} has ${counted(cpusOf(by_node.get(numa) ?? []).length, 'CPU')} and ${this.#memory(numa, guest).free} MiB free`,
    );
    this.refuse(`${guest.name} needs ${sizeOf(guest)} on one NUMA node, but ${has.join(', and ')}`);
  }

  refuse(text: string): never {
    throw new DriverError('failed', `${text}${whoHas(this.own)}`);
  }

  /**
   * Returns the first units that are enough for the guest and still leave every shared guest a CPU. If that
   * is impossible, the result has too few units.
   */
  #choose(guest: CpuGuest, free: readonly Unit[]): readonly Unit[] {
    const chosen: Unit[] = [];
    for (const unit of free) {
      if (this.#isEnough(guest, chosen)) break;
      const gone = new Set([...this.given, ...cpusOf([...chosen, unit])]);
      const is_available =
        unit.cpus.every((cpu) => guest.masks.some((mask) => mask.includes(cpu))) &&
        this.#shared.every(({ masks }) => masks.every((mask) => mask.some((cpu) => !gone.has(cpu))));
      if (is_available) chosen.push(unit);
    }
    return chosen;
  }

  #isEnough(guest: CpuGuest, units: readonly Unit[]): boolean {
    if (cpusOf(units).length < guest.vcpus) return false;
    return guest.exclusive === 'cpu' || this.#mib(guest, units, 'total') >= guest.memory_mib;
  }

  #mib(guest: CpuGuest, nodes: readonly Unit[], what: 'total' | 'free'): number {
    return nodes.reduce((sum, { numa }) => sum + this.#memory(numa, guest)[what], 0);
  }

  #free(units: readonly Unit[]): Unit[] {
    return units.filter(({ cpus }) => !cpus.some((cpu) => this.given.has(cpu)));
  }

  #give({ name }: CpuGuest, units: readonly Unit[]): void {
    this.own.set(name, cpusOf(units));
    for (const cpu of cpusOf(units)) this.given.add(cpu);
  }
}

const pagesOf = ({ huge_page_kib }: CpuGuest): string => (huge_page_kib ? 'huge pages' : 'memory');

const sizeOf = (guest: CpuGuest): string =>
  `${counted(guest.vcpus, 'virtual CPU')} and ${guest.memory_mib} MiB of ${pagesOf(guest)}`;

const onlyCpus = (units: readonly Unit[], more = ''): string =>
  units.length === 0 ? 'none' : `only CPUs ${showCpuList(cpusOf(units))}${more}`;

/**
 * Returns a comparator that orders free cores by preference. The fullest NUMA node that still fits the guest
 * comes first. Within a node, the highest CPUs come first, because the lowest CPUs do the host's own work.
 */
function packed({ vcpus }: CpuGuest, free: readonly Unit[]): (a: Unit, b: Unit) => number {
  const free_cpus = new Map<number, number>();
  for (const { numa, cpus } of free) free_cpus.set(numa, (free_cpus.get(numa) ?? 0) + cpus.length);
  const rank = ({ numa }: Unit): number => {
    const cpus = free_cpus.get(numa)!;
    return cpus >= vcpus ? cpus : Number.MAX_SAFE_INTEGER - cpus;
  };
  return (a, b) => rank(a) - rank(b) || b.numa - a.numa || b.cpus[0]! - a.cpus[0]!;
}

function whoHas(own: OwnCpus): string {
  const has = [...own].map(([name, cpus]) => `${name} has ${showCpuList(cpus)}`);
  return has.length === 0 ? '' : ` (exclusive CPUs: ${has.join(', ')})`;
}
