/**
 * Which CPUs of a host belong to which of its guests: a pure function of what runs there. An exclusive guest has whole
 * cores or whole NUMA nodes, all others share what is left. Who has cores keeps them, unless a guest needs the whole NUMA
 * node that they are in: so there is room whenever the sums of placement (`src/placement/rules/rule-capacity.ts`) say so.
 */
import { type CpuSet, showCpuList } from '../../../../config/hypervisors/cpu-mask.ts';
import type { CpuTopology } from '../../../process/cpu-topology.ts';
import { DriverError } from '../../../types.ts';

export interface CpuGuest {
  readonly name: string;
  readonly vcpus: number;
  readonly memory_mib: number;
  readonly exclusive: 'cpu' | 'numa' | null;
  /** Where it may run, or each part of it. */
  readonly masks: readonly CpuSet[];
  /** What an exclusive one is bound to by now. */
  readonly held: CpuSet;
}

/** By name of the guest, what it has alone. */
export type OwnCpus = ReadonlyMap<string, CpuSet>;

/** MiB of a NUMA node. */
export type NumaMemory = (numa: number) => { readonly total: number; readonly free: number };

/** What is given away as a whole: a core, or a NUMA node. */
interface Unit {
  readonly cpus: CpuSet;
  readonly numa: number;
}

const cpusOf = (units: readonly Unit[]): CpuSet => units.flatMap(({ cpus }) => cpus).sort((a, b) => a - b);

/** @throws DriverError when not every guest can have what it is promised; says who has what */
export function planCpus({ cores }: CpuTopology, guests: readonly CpuGuest[], memory: NumaMemory): OwnCpus {
  const own = new Map<string, CpuSet>();
  const given = new Set<number>();
  const byName = [...guests].sort((a, b) => (a.name < b.name ? -1 : 1));
  const others = byName.filter(({ exclusive }) => exclusive === null);
  const mib = (units: readonly Unit[], what: 'total' | 'free'): number =>
    units.reduce((sum, { numa }) => sum + memory(numa)[what], 0);
  const isEnough = ({ vcpus, memory_mib, exclusive }: CpuGuest, units: readonly Unit[]): boolean =>
    cpusOf(units).length >= vcpus && (exclusive === 'cpu' || mib(units, 'total') >= memory_mib);
  const isFree = ({ cpus }: Unit): boolean => !cpus.some((cpu) => given.has(cpu));
  /** Every other guest still has a CPU to run on. */
  const isAvailable = (guest: CpuGuest, unit: Unit, chosen: readonly Unit[]): boolean => {
    const gone = new Set([...given, ...cpusOf([...chosen, unit])]);
    return (
      isFree(unit) &&
      unit.cpus.every((cpu) => guest.masks.some((mask) => mask.includes(cpu))) &&
      others.every(({ masks }) => masks.every((mask) => mask.some((cpu) => !gone.has(cpu))))
    );
  };

  function give({ name }: CpuGuest, units: readonly Unit[]): void {
    own.set(name, cpusOf(units));
    for (const cpu of cpusOf(units)) given.add(cpu);
  }

  function choose(guest: CpuGuest, free: readonly Unit[]): readonly Unit[] {
    const chosen: Unit[] = [];
    for (const unit of free)
      if (!isEnough(guest, chosen) && isAvailable(guest, unit, chosen)) chosen.push(unit);
    const { name, vcpus, memory_mib, exclusive } = guest;
    if (isEnough(guest, chosen) && (exclusive === 'cpu' || mib(chosen, 'free') >= memory_mib)) return chosen;
    const [what, there] =
      exclusive === 'cpu'
        ? [`whole cores for ${vcpus} virtual CPUs`, '']
        : [
            `whole NUMA nodes for ${vcpus} virtual CPUs and ${memory_mib} MiB of memory`,
            ` with ${mib(chosen, 'free')} MiB of free memory`,
          ];
    const cpus = chosen.length === 0 ? 'none' : `only CPUs ${showCpuList(cpusOf(chosen))}${there}`;
    const text = `${name} needs ${what} (skein:${exclusive}:exclusive), but ${cpus} are available`;
    throw new DriverError('failed', `${text}${whoHas(own)}`);
  }

  const ids = [...new Set(cores.map(({ numa }) => numa))];
  const nodes = ids.map((numa) => ({ numa, cpus: cpusOf(cores.filter((core) => core.numa === numa)) }));
  for (const [kind, units, order] of [
    ['numa', nodes, () => byFreeMemory(memory)],
    ['cpu', cores, (guest: CpuGuest) => packed(guest, cores.filter(isFree))],
  ] as const) {
    const without = byName.filter((guest) => {
      if (guest.exclusive !== kind) return false;
      const held = units.filter(({ cpus }) => cpus.every((cpu) => guest.held.includes(cpu)));
      // One that is bound to nothing yet seems to hold all there are.
      const keeps = held.every(isFree) && isEnough(guest, held) && !isEnough(guest, held.slice(1));
      if (keeps) give(guest, held);
      return !keeps;
    });
    for (const guest of without) give(guest, choose(guest, units.filter(isFree).sort(order(guest))));
  }

  for (const { name, masks } of others) {
    const lost = masks.find((mask) => mask.every((cpu) => given.has(cpu)));
    if (lost === undefined) continue;
    throw new DriverError(
      'failed',
      `none of the CPUs ${showCpuList(lost)} is available for ${name}${whoHas(own)}`,
    );
  }
  return own;
}

const byFreeMemory =
  (memory: NumaMemory) =>
  (a: Unit, b: Unit): number =>
    memory(b.numa).free - memory(a.numa).free || b.numa - a.numa;

/** In one NUMA node if one has room, the fullest of these; from its end, since the first CPUs have the host's own work. */
function packed({ vcpus }: CpuGuest, free: readonly Unit[]): (a: Unit, b: Unit) => number {
  const room = new Map<number, number>();
  for (const { numa, cpus } of free) room.set(numa, (room.get(numa) ?? 0) + cpus.length);
  const rank = ({ numa }: Unit): number => {
    const cpus = room.get(numa)!;
    return cpus >= vcpus ? cpus : Number.MAX_SAFE_INTEGER - cpus;
  };
  return (a, b) => rank(a) - rank(b) || b.numa - a.numa || b.cpus[0]! - a.cpus[0]!;
}

function whoHas(own: OwnCpus): string {
  const has = [...own].map(([name, cpus]) => `${name} has ${showCpuList(cpus)}`);
  return has.length === 0 ? '' : ` (exclusive CPUs: ${has.join(', ')})`;
}
