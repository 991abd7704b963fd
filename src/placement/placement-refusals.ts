/**
 * Explains why each node cannot take an instance. If a node lacks a resource, the message says how much is
 * missing.
 */
import { counted } from '../text/quantities.ts';
import type { Placing, Wanted } from './allocate/allocate.ts';
import { missingNetwork } from './allocate/allocate-group.ts';
import { failureName } from './model/cluster.ts';
import { instanceBreach, policyAt } from './model/policy.ts';
import { tightestPool, whyNoPool } from './model/pool-shortage.ts';
import {
  type Demand,
  FITS,
  FORTH_FREE_MEMORY,
  FORTH_USED_CPUS,
  NO_CPU,
  NO_DISK,
  NO_MEMORY,
  NO_SPINDLES,
  NO_TAGS,
  primaryFailure,
  RESERVED_MEMORY,
  STRIDE,
  secondaryFailure,
  type Table,
  USED_CPUS,
  unallocatedMemory,
} from './model/table.ts';
import type { Admission, NodeRefusal, PlacementView, Refusal } from './placement-ask.ts';
import type { Loss } from './redundancy/redundancy-model.ts';
import { ruleFailures } from './rules/rule-failures.ts';

/** The parameters of a search for an instance's nodes. */
export interface Search {
  readonly view: PlacementView;
  readonly placing: Placing;
  readonly wanted: Wanted;
  readonly node_count: 1 | 2;
  readonly group: string | null;
  /** Returns why a node that generally accepts instances is excluded for this one, or null. */
  readonly refusalOf: (node: number) => Refusal | null;
  readonly admission: Admission;
  /**
   * The failure, such as that of any one node, that the cluster must still survive if {@link admission} is
   * not `off`.
   */
  readonly loss: Loss;
  readonly may_force: boolean;
}

/** Returns the reason for which each node was refused, sorted by the node's name. */
export function nodeRefusals(search: Search): readonly NodeRefusal[] {
  const { cluster } = search.view;
  return cluster.nodes
    .map((node, at) => ({ node: node.uuid, name: node.name, ...refusalOf(search, at) }))
    .sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
}

function refusalOf(search: Search, node: number): Refusal {
  const { view, placing, wanted } = search;
  const { table } = placing;
  const standing = view.refusals[node] ?? search.refusalOf(node) ?? groupRefusal(search, node);
  if (standing !== null && standing !== undefined) return standing;
  const group = view.cluster.nodes[node]!.group;
  if (missingNetwork(view.cluster, group, wanted.instance) !== null) {
    const { name } = view.cluster.groups[group]!;
    return {
      code: 'group',
      text: `is in group ${name}, which is not connected to every network of the instance`,
      lacks_network: true,
    };
  }
  const breach = instanceBreach(wanted.instance, policyAt(view.cluster, node), table.exclusive[node] === 1);
  if (breach !== null) return { code: 'policy', text: `is excluded by policy: ${breach.text}` };
  const broken = table.rules === null ? [] : ruleFailures(table.rules.rules, wanted.index, node, -1);
  if (broken.length > 0) return { code: 'rules', text: broken[0]!.text };
  const failure = primaryFailure(table, node, wanted.demand, search.may_force);
  if (failure === FITS) {
    const more = search.node_count === 2 ? ', or no secondary node has enough capacity' : '';
    return { code: 'rules', text: `is excluded by instance or node tags${more}` };
  }
  return figureRefusal(table, node, wanted.demand, failure);
}

function groupRefusal({ view, group }: Search, node: number): Refusal | null {
  const own = view.cluster.groups[view.cluster.nodes[node]!.group]!;
  if (group !== null) {
    if (own.uuid === group) return null;
    return { code: 'group', text: `is in group ${own.name}, not in the requested group` };
  }
  if (own.alloc_policy !== 'unallocable') return null;
  return { code: 'group', text: `is in group ${own.name}, which is unallocable` };
}

/**
 * Returns a refusal if the node lacks the memory for the instance, and otherwise null. No other limit is
 * checked.
 */
export function memoryRefusal(table: Table, node: number, { demand }: Wanted): Refusal | null {
  if (!demand.uses_memory || unallocatedMemory(table, node) - demand.memory > 0) return null;
  return memoryText(demand.memory, unallocatedMemory(table, node), 0);
}

/**
 * Returns a refusal if the node lacks the capacity once all reservations are counted, and otherwise null. A
 * secondary needs only disk space.
 */
export function reservedRefusal(
  table: Table,
  node: number,
  { demand }: Wanted,
  is_second: boolean,
): Refusal | null {
  const memory = table.state[node * STRIDE + FORTH_FREE_MEMORY]!;
  const { where, need, free } = tightestPool(table, node, demand, true);
  if (!is_second && demand.memory >= memory)
    return { code: 'memory', text: shortText(demand.memory, 'unreserved memory', memory) };
  if (demand.local && need >= free)
    return {
      code: 'disk',
      text: whyNoPool(table, node, demand) ?? shortText(need, `unreserved disk space${where}`, free),
    };
  return null;
}

/** Returns why the hard limits prevent a node from holding the secondary replica, or null if they do not. */
export function secondRefusal(
  table: Table,
  node: number,
  primary: number,
  { demand }: Wanted,
): Refusal | null {
  const failure = secondaryFailure(table, node, demand, primary, true);
  return failure === FITS ? null : figureRefusal(table, node, demand, failure);
}

function figureRefusal(table: Table, node: number, demand: Demand, failure: number): Refusal {
  const { state } = table;
  const at = node * STRIDE;
  switch (failure) {
    case NO_MEMORY: {
      const real = demand.uses_memory ? unallocatedMemory(table, node) : Number.POSITIVE_INFINITY;
      const free = Math.min(real, state[at + FORTH_FREE_MEMORY]!);
      return memoryText(demand.memory, free, state[at + RESERVED_MEMORY]!);
    }
    case NO_DISK: {
      const unusable = whyNoPool(table, node, demand);
      if (unusable !== null) return { code: 'disk', text: unusable };
      const { where, need, free } = tightestPool(table, node, demand, true);
      if (need < free) {
        return { code: 'spindles', text: `has more spindles in use than its policy allows` };
      }
      return { code: 'disk', text: shortText(need, `disk${where}`, free) };
    }
    case NO_CPU: {
      const used = Math.max(state[at + USED_CPUS]!, state[at + FORTH_USED_CPUS]!);
      const ratio = table.vcpu_ratio[node]!;
      const total = table.total_cpus[node]!;
      const left = Math.max(0, Math.floor(ratio * total - used));
      return {
        code: 'cpu',
        text: `needs ${counted(demand.vcpus, 'virtual CPU')}, has ${left} left (${counted(total, 'CPU')}, vCPU ratio ${ratio})`,
      };
    }
    case NO_TAGS:
      return { code: 'tags', text: 'has an instance with the same exclusion tag' };
    case NO_SPINDLES:
      return { code: 'spindles', text: `needs ${counted(demand.spindles, 'spindle')}, has too few free` };
    default:
      return { code: 'rules', text: `is not suitable (${failureName.internal})` };
  }
}

function memoryText(need: number, free: number, reserved: number): Refusal {
  if (need < free) {
    return {
      code: 'memory',
      text: `needs ${need} MiB of memory, has ${free} MiB free, of which ${reserved} MiB is reserved for failover`,
    };
  }
  return { code: 'memory', text: shortText(need, 'memory', free) };
}

function shortText(need: number, what: string, free: number): string {
  const has = `needs ${need} MiB of ${what}, has ${Math.max(0, free)} MiB free`;
  return need === free ? `${has}, which would leave none` : `${has} (${need - free} MiB short)`;
}
