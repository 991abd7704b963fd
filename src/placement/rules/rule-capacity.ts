/**
 * Checks a node's capacity for dedicated CPUs and memory, which one instance gets in whole cores or whole
 * NUMA nodes, and for overcommitted memory. This module checks the sums of each node. For a node that reports
 * several NUMA nodes, `numa-fit.ts` also checks that each instance fits on one of them.
 */
import { counted } from '../../text/quantities.ts';
import type { PlacementInstance } from '../model/cluster.ts';
import { isTooLarge, misfitText, type NumaGuest, numaMisfit, usesHugePages } from './numa-fit.ts';
import type { RuleModel } from './rule-model.ts';

/** The part of the placement rules that this module needs. */
export interface CapacityRules {
  readonly model: RuleModel;
  /** The primary node of each instance, or -1 if it is not placed. */
  readonly primary: Int32Array;
  readonly capacity: CapacityTable;
}

/** The figures for checking dedicated CPUs and memory, and overcommitted memory. */
export interface CapacityTable {
  readonly any: boolean;
  readonly exclusive: Uint8Array;
  /** For each node, a bit mask of the resources that its group dedicates to every instance. */
  readonly node_exclusive: Uint8Array;
  /** For each node, the CPUs and the memory that remain after the node's own needs. */
  readonly cpus: Float64Array;
  readonly memory_mib: Float64Array;
  readonly vcpu_ratio: Float64Array;
  readonly memory_ratio: Float64Array;
  readonly cpus_per_numa: Float64Array;
  readonly memory_per_numa_mib: Float64Array;
  /** Each NUMA node's share of the memory that the host itself needs. */
  readonly own_per_numa_mib: Float64Array;
  /** For each node, the sums of the dedicated and of the shared resources that its instances use. */
  readonly given: Grants;
}

interface Grants {
  readonly numa: Float64Array;
  readonly cpus: Float64Array;
  readonly memory_mib: Float64Array;
  readonly shared_cpus: Float64Array;
  readonly shared_memory_mib: Float64Array;
  /**
   * For each node, its guests that need dedicated cores on a NUMA node. Each list is replaced and never
   * changed, so copies of the sums can share it.
   */
  readonly numa_guests: (readonly NumaGuest[])[];
  readonly misfit: (NumaGuest | null)[];
}

export function capacityTable(model: RuleModel): CapacityTable {
  const { cluster, numa_nodes } = model;
  const { nodes, groups } = cluster;
  const exclusive = new Uint8Array(cluster.instances.length);
  for (const [instance, kinds] of model.exclusive) exclusive[instance] = bitsOf(kinds);
  const node_exclusive = Uint8Array.from(nodes, ({ group }) => bitsOf(model.group_exclusive[group]!));
  const byNode = (value: (node: (typeof nodes)[number], at: number) => number): Float64Array =>
    Float64Array.from(nodes, value);
  const zeros = (): Float64Array => new Float64Array(nodes.length);
  return {
    any:
      model.exclusive.size > 0 ||
      node_exclusive.some(Boolean) ||
      nodes.some(({ group }) => groups[group]!.policy.memory_ratio !== 1),
    exclusive,
    node_exclusive,
    cpus: byNode((node) => node.total_cpus - node.node_cpus),
    memory_mib: byNode((node) => node.total_memory_mib - node.node_memory_mib),
    vcpu_ratio: byNode((node) => groups[node.group]!.policy.vcpu_ratio),
    memory_ratio: byNode((node) => groups[node.group]!.policy.memory_ratio),
    cpus_per_numa: byNode((node, at) => node.total_cpus / numa_nodes[at]!),
    memory_per_numa_mib: byNode((node, at) => node.total_memory_mib / numa_nodes[at]!),
    own_per_numa_mib: byNode((node, at) => node.node_memory_mib / numa_nodes[at]!),
    given: {
      numa: zeros(),
      cpus: zeros(),
      memory_mib: zeros(),
      shared_cpus: zeros(),
      shared_memory_mib: zeros(),
      numa_guests: nodes.map(() => []),
      misfit: nodes.map(() => null),
    },
  };
}

const exclusive_cpu = 1;
const exclusive_memory = 2;
const exclusive_numa = 4;

function bitsOf(kinds: Iterable<'cpu' | 'memory' | 'numa'>): number {
  const bits = { cpu: exclusive_cpu, memory: exclusive_memory, numa: exclusive_numa };
  return [...kinds].reduce((all, kind) => all | bits[kind], 0);
}

/**
 * Returns how many of the three resources (CPUs, memory and NUMA nodes) would be exceeded on the node.
 * @param instance The instance to add, or -1 to check only those that are already there.
 */
export function overCapacity(rules: CapacityRules, instance: number, node: number): number {
  if (givesNothing(rules, instance, node)) return 0;
  const over = overWith(rules, takenWith(rules, instance, node), node);
  return (over.numa ? 1 : 0) + (over.cpus ? 1 : 0) + (over.memory ? 1 : 0);
}

/** The resources that a node would not have enough of. */
export interface OverCapacity {
  readonly numa: boolean;
  readonly cpus: boolean;
  readonly memory: boolean;
}

const enough: OverCapacity = { numa: false, cpus: false, memory: false };

/**
 * Returns the resources that the node would not have enough of with this instance.
 * @param instance The instance's index, or -1 for a hypothetical instance of `size` that has no rules of its
 * own.
 */
export function overCapacityOf(
  rules: CapacityRules,
  instance: number,
  size: PlacementInstance,
  node: number,
): OverCapacity {
  if (givesNothing(rules, instance, node)) return enough;
  if (instance >= 0) return overWith(rules, takenWith(rules, instance, node), node);
  return overWith(rules, sum(rules, node, demandOf(rules, size, 0, node)), node);
}

/**
 * A shortcut for the common case: the node neither dedicates nor overcommits anything, and the instance needs
 * nothing dedicated.
 */
function givesNothing({ capacity }: CapacityRules, instance: number, node: number): boolean {
  return (
    capacity.memory_ratio[node] === 1 &&
    capacity.node_exclusive[node] === 0 &&
    capacity.given.cpus[node] === 0 &&
    capacity.given.memory_mib[node] === 0 &&
    (instance < 0 || capacity.exclusive[instance] === 0)
  );
}

function overWith({ model, capacity }: CapacityRules, taken: Taken, node: number): OverCapacity {
  const { numa, cpus, memory_mib, shared_cpus, shared_memory_mib } = taken;
  const memory_ratio = capacity.memory_ratio[node]!;
  return {
    numa: numa > model.numa_nodes[node]! || taken.misfit !== null,
    cpus:
      cpus > 0 && cpus + cpuShare(shared_cpus, capacity.vcpu_ratio[node]!) > capacity.cpus[node]! + rounding,
    memory:
      (memory_mib > 0 || memory_ratio !== 1) &&
      memory_mib + shared_memory_mib / memory_ratio > capacity.memory_mib[node]! + rounding,
  };
}

/** Returns a message for each excess that {@link overCapacity} counts. */
export function capacityFailures(
  rules: CapacityRules,
  instance: number,
  node: number,
): readonly { readonly rule: string; readonly why: string }[] {
  const { capacity } = rules;
  if (!capacity.any) return [];
  const { numa, cpus, memory_mib, shared_cpus, shared_memory_mib, misfit } = takenWith(rules, instance, node);
  const cpu_ratio = capacity.vcpu_ratio[node]!;
  const memory_ratio = capacity.memory_ratio[node]!;
  const found: { readonly rule: string; readonly why: string }[] = [];
  const there_are = rules.model.numa_nodes[node]!;
  if (numa > there_are)
    found.push({
      rule: 'skein:numa:exclusive',
      why: `${counted(numa, 'NUMA node')} would be dedicated, but the node has ${there_are}`,
    });
  else if (misfit !== null)
    found.push({
      rule: misfit.needs === 'nodes' ? 'skein:numa:exclusive' : 'skein:cpu:exclusive',
      why: misfitText(misfit, rules.model.cluster.nodes[node]!.numa ?? []),
    });
  if (cpus > 0 && cpus + cpuShare(shared_cpus, cpu_ratio) > capacity.cpus[node]! + rounding)
    found.push({
      rule: 'skein:cpu:exclusive',
      why: `${shown(cpus)} dedicated CPUs and ${shown(shared_cpus)} shared virtual CPUs at a ratio of ${shown(cpu_ratio)}:1 exceed the node's ${shown(capacity.cpus[node]!)} CPUs`,
    });
  if (memory_mib > 0 || memory_ratio !== 1) {
    if (memory_mib + shared_memory_mib / memory_ratio > capacity.memory_mib[node]! + rounding)
      found.push({
        rule: memory_mib > 0 ? 'skein:memory:exclusive' : 'memory_ratio',
        why: `${shown(memory_mib)} MiB of dedicated memory and ${shown(shared_memory_mib)} MiB of shared memory at a ratio of ${shown(memory_ratio)}:1 exceed the node's ${shown(capacity.memory_mib[node]!)} MiB`,
      });
  }
  return found;
}

/**
 * Returns the node's used resources including the instance. An instance that is already on the node is not
 * counted twice.
 */
function takenWith(rules: CapacityRules, instance: number, node: number): Taken {
  const there = instance < 0 || rules.primary[instance] === node;
  return sum(rules, node, there ? nothing : demand(rules, instance, node));
}

function misfitAmong({ model }: CapacityRules, guests: readonly NumaGuest[], node: number): NumaGuest | null {
  return numaMisfit(model.cluster.nodes[node]!.numa ?? [], model.threads_per_core[node]!, guests);
}

function sum(rules: CapacityRules, node: number, added: Demand): Taken {
  const { given } = rules.capacity;
  const { numa_guest } = added;
  return {
    misfit: numa_guest
      ? misfitAmong(rules, [...given.numa_guests[node]!, numa_guest], node)
      : given.misfit[node]!,
    numa: given.numa[node]! + added.numa,
    cpus: given.cpus[node]! + added.cpus,
    memory_mib: given.memory_mib[node]! + added.memory_mib,
    shared_cpus: given.shared_cpus[node]! + added.shared_cpus,
    shared_memory_mib: given.shared_memory_mib[node]! + added.shared_memory_mib,
  };
}

/**
 * Returns the physical CPUs that the shared virtual CPUs need. In Ganeti, a negative ratio means no limit.
 */
function cpuShare(shared: number, ratio: number): number {
  return ratio > 0 ? shared / ratio : 0;
}

function shown(value: number): string {
  return String(Math.round(value * 100) / 100);
}

/**
 * The states in which an instance uses no shared memory. Dedicated memory stays reserved while the instance
 * is down.
 */
const without_memory: ReadonlySet<string> = new Set(['ADMIN_down', 'USER_down', 'ERROR_down']);

/** The tolerance for rounding errors in sums of fractions. */
const rounding = 1e-6;

interface Demand {
  readonly numa: number;
  readonly cpus: number;
  readonly memory_mib: number;
  readonly shared_cpus: number;
  readonly shared_memory_mib: number;
  readonly numa_guest?: NumaGuest | undefined;
}

interface Taken extends Demand {
  readonly misfit: NumaGuest | null;
}

const nothing: Demand = { numa: 0, cpus: 0, memory_mib: 0, shared_cpus: 0, shared_memory_mib: 0 };

/**
 * Returns the resources that an instance uses on a node, rounded up to that node's NUMA nodes or cores if
 * they are dedicated.
 */
function demand(rules: CapacityRules, instance: number, node: number): Demand {
  const { model, capacity } = rules;
  return demandOf(rules, model.cluster.instances[instance]!, capacity.exclusive[instance]!, node);
}

function demandOf(
  { model, capacity }: CapacityRules,
  instance: PlacementInstance,
  own_exclusive: number,
  node: number,
): Demand {
  const { vcpus, memory_mib, status } = instance;
  // As in Ganeti, a stopped instance keeps its CPUs and its dedicated resources. An offline instance uses
  // nothing.
  if (status === 'ADMIN_offline') return nothing;
  const exclusive = own_exclusive | capacity.node_exclusive[node]!;
  const numa_guest = numaGuest(model, instance, exclusive, node);
  if ((exclusive & exclusive_numa) !== 0) {
    const per = capacity.cpus_per_numa[node]!;
    const per_mib = capacity.memory_per_numa_mib[node]!;
    const numa = Math.max(1, Math.ceil(vcpus / per), Math.ceil(memory_mib / per_mib));
    const given_mib = numa * (per_mib - capacity.own_per_numa_mib[node]!);
    return { ...nothing, numa, cpus: numa * per, memory_mib: Math.max(memory_mib, given_mib), numa_guest };
  }
  const threads = model.threads_per_core[node]!;
  const whole = (exclusive & exclusive_cpu) !== 0 ? Math.ceil(vcpus / threads) * threads : 0;
  const own_mib = (exclusive & exclusive_memory) !== 0 ? memory_mib : 0;
  return {
    numa: 0,
    numa_guest,
    cpus: whole,
    memory_mib: own_mib,
    shared_cpus: whole > 0 ? 0 : vcpus,
    shared_memory_mib: own_mib > 0 || without_memory.has(status) ? 0 : memory_mib,
  };
}

/**
 * Returns what the instance needs from the host's NUMA nodes, or undefined if it does not matter on which one
 * it runs.
 */
function numaGuest(
  { cluster }: RuleModel,
  instance: PlacementInstance,
  exclusive: number,
  node: number,
): NumaGuest | undefined {
  const { numa, group, hugetlbfs } = cluster.nodes[node]!;
  if (numa === undefined || (exclusive & (exclusive_cpu | exclusive_numa)) === 0) return undefined;
  const huge_pages = usesHugePages(instance.mem_path, hugetlbfs);
  if ((exclusive & exclusive_numa) !== 0) return { instance, needs: 'nodes', huge_pages };
  const is_bound = (exclusive & exclusive_memory) !== 0 || huge_pages;
  // An existing instance that is too large for every NUMA node in its group may span several. Otherwise it
  // could never fail over.
  const spans =
    instance.primary >= 0 &&
    isTooLarge(instance, is_bound, numa) &&
    cluster.nodes.every((other) => other.group !== group || isTooLarge(instance, is_bound, other.numa ?? []));
  return spans ? undefined : { instance, needs: is_bound ? 'bound' : 'cores', huge_pages };
}

/** Adds the instance's resources to the node's sums (`by` 1), or subtracts them (`by` -1). */
export function take(rules: CapacityRules, instance: number, node: number, by: 1 | -1): void {
  change(rules, demand(rules, instance, node), node, by);
}

/** Like {@link take}, for a hypothetical instance that has no index and no rules of its own. */
export function takeSize(rules: CapacityRules, size: PlacementInstance, node: number, by: 1 | -1): void {
  change(rules, demandOf(rules, size, 0, node), node, by);
}

function change(rules: CapacityRules, taken: Demand, node: number, by: 1 | -1): void {
  const { given } = rules.capacity;
  given.numa[node]! += by * taken.numa;
  given.cpus[node]! += by * taken.cpus;
  given.memory_mib[node]! += by * taken.memory_mib;
  given.shared_cpus[node]! += by * taken.shared_cpus;
  given.shared_memory_mib[node]! += by * taken.shared_memory_mib;
  const { numa_guest } = taken;
  if (numa_guest === undefined) return;
  const guests = [...given.numa_guests[node]!];
  if (by === 1) guests.push(numa_guest);
  else
    guests.splice(
      guests.findLastIndex(({ instance }) => instance === numa_guest.instance),
      1,
    );
  given.numa_guests[node] = guests;
  given.misfit[node] = misfitAmong(rules, guests, node);
}

/** Returns a copy whose sums can change independently of `capacity`. */
export function copyCapacity(capacity: CapacityTable): CapacityTable {
  const { given } = capacity;
  return {
    ...capacity,
    given: {
      numa: given.numa.slice(),
      cpus: given.cpus.slice(),
      memory_mib: given.memory_mib.slice(),
      shared_cpus: given.shared_cpus.slice(),
      shared_memory_mib: given.shared_memory_mib.slice(),
      numa_guests: given.numa_guests.slice(),
      misfit: given.misfit.slice(),
    },
  };
}
