/**
 * Chooses the nodes for a new instance when all nodes have exclusive storage. This is hail's "dedicated
 * allocation": it picks the place that loses the least capacity for future instances.
 *
 * For each min-max pair of the instance policy, it counts how many instances of the minimum size still fit on
 * a node. Candidates are compared by how much they reduce these counts, starting with the pair that has the
 * largest disk. On a tie, less remaining disk space wins, so that nodes are filled up. The penalty for
 * breaking Skein's soft placement rules takes precedence over both.
 */

import {
  assumed_template,
  type PlacementCluster,
  type PlacementFailure,
  type PlacementInstance,
} from '../model/cluster.ts';
import { instanceBreach, policyAt } from '../model/policy.ts';
import {
  addPrimary,
  addSecondary,
  type Demand,
  demandOf,
  FITS,
  FREE_DISK,
  failureOf,
  mark,
  primaryFailure,
  STRIDE,
  secondaryFailure,
  type Table,
  undoTo,
} from '../model/table.ts';
import { openGate } from '../rules/rule-gate.ts';
import type { Allocation, AllocationOptions, Candidates, Wanted } from './allocate.ts';
import { type GroupMethod, groupCandidates, networkRefusal } from './allocate-group.ts';

/**
 * `lost` says, for each minimum size of the policy, how many fewer instances fit after the allocation.
 * `left_disk` is the disk space that remains on the chosen nodes.
 */
export interface LostAllocations {
  readonly lost: readonly number[];
  readonly left_disk: number;
}

export interface DedicatedAllocation extends Pick<Allocation, 'failures' | 'successes' | 'reasons'> {
  readonly solution: Offer | null;
}

interface Offer extends LostAllocations {
  readonly primary: number;
  readonly secondary: number;
  /** The penalty for the soft placement rules that this offer breaks. */
  readonly penalty: number;
}

/**
 * Returns whether every node that the allocation could use has exclusive storage.
 * @param group The name of the group, or null for all allocable groups.
 */
export function isDedicated(cluster: PlacementCluster, group: string | null): boolean {
  return cluster.nodes.every((node) => {
    if (node.exclusive_storage) return true;
    const { name, alloc_policy } = cluster.groups[node.group]!;
    return group === null ? alloc_policy === 'unallocable' : name !== group;
  });
}

/**
 * The allocation strategy that ranks the placements in a group by how much capacity for future instances they
 * lose.
 */
export function byLostAllocations(
  table: Table,
  wanted: Wanted,
  node_count: number,
  restrict_to: ReadonlySet<string> | null,
  options: Pick<AllocationOptions, 'force'>,
): GroupMethod<DedicatedAllocation> {
  return {
    checks_networks: true,
    tryGroup: (group) => {
      const refusal = networkRefusal(table.cluster, group, wanted.instance);
      if (refusal !== null) return refusal;
      const candidates = groupCandidates(table, group, node_count, restrict_to);
      return typeof candidates === 'string'
        ? candidates
        : allocateDedicated(table, wanted, candidates, options);
    },
    compare: (a, b) => compareOffers(a.solution ?? nothing_lost, b.solution ?? nothing_lost),
    showScore: ({ solution }) =>
      solution === null ? '' : `([${solution.lost.join(',')}],${solution.left_disk})`,
  };
}

const nothing_lost = { lost: [], left_disk: 0, penalty: 0 };

function compareOffers(a: Omit<Offer, 'primary' | 'secondary'>, b: typeof a): number {
  return a.penalty - b.penalty || compareLost(a, b);
}

export function compareLost(a: LostAllocations, b: LostAllocations): number {
  for (let at = 0; at < Math.min(a.lost.length, b.lost.length); at++) {
    if (a.lost[at] !== b.lost[at]) return a.lost[at]! - b.lost[at]!;
  }
  return a.lost.length - b.lost.length || a.left_disk - b.left_disk;
}

function allocateDedicated(
  table: Table,
  wanted: Wanted,
  { primaries, secondariesOf }: Candidates,
  { force }: Pick<AllocationOptions, 'force'>,
): DedicatedAllocation {
  const failures = new Map<PlacementFailure, number>();
  const failed = (failure: PlacementFailure, by: number): void => {
    if (by > 0) failures.set(failure, (failures.get(failure) ?? 0) + by);
  };
  const capacities = openCapacities(table);
  const gate = openGate(table, wanted);
  let successes = 0;
  let solution: DedicatedAllocation['solution'] = null;
  const offer = (where: Omit<Offer, 'penalty'>): void => {
    successes += 1;
    const offered = { ...where, penalty: gate?.penalty(where.primary, where.secondary) ?? 0 };
    if (solution === null || compareOffers(solution, offered) >= 0) solution = offered;
  };
  for (const primary of primaries) {
    const secondaries = secondariesOf === null ? [-1] : secondariesOf(primary);
    const refusal = refusalAt(table, primary, wanted, force) ?? gate?.primaryRefusal(primary) ?? null;
    if (refusal !== null) {
      failed(refusal, secondaries.length);
      continue;
    }
    const as_primary = lostOn(capacities, primary, (node) => addPrimary(table, node, wanted.demand, 0));
    for (const secondary of secondaries) {
      if (secondary < 0) {
        offer({ ...as_primary, primary, secondary });
        continue;
      }
      if (gate?.refusesPair(primary, secondary) === true) {
        failed('rules', 1);
        continue;
      }
      const failure = secondaryFailure(table, secondary, wanted.demand, primary, false);
      if (failure !== FITS) {
        failed(failureOf(failure), 1);
        continue;
      }
      const as_secondary = lostOn(capacities, secondary, (node) =>
        addSecondary(table, node, wanted.demand, primary),
      );
      offer({
        lost: as_primary.lost.map((count, at) => count + (as_secondary.lost[at] ?? 0)),
        left_disk: as_primary.left_disk + as_secondary.left_disk,
        primary,
        secondary,
      });
    }
  }
  return { failures, successes, solution, reasons: gate?.reasons() ?? [] };
}

function refusalAt(table: Table, node: number, wanted: Wanted, force: boolean): PlacementFailure | null {
  const exclusive = table.exclusive[node] === 1;
  const breach = instanceBreach(wanted.instance, policyAt(table.cluster, node), exclusive);
  if (breach !== null) return breach.failure;
  const failure = primaryFailure(table, node, wanted.demand, force);
  return failure === FITS ? null : failureOf(failure);
}

/**
 * A cache. `before` holds, by node, how many instances of each size fit before the allocation. `sizes` holds
 * those sizes by group.
 */
interface Capacities {
  readonly table: Table;
  readonly before: Map<number, readonly number[]>;
  readonly sizes: Map<number, readonly Demand[]>;
}

function openCapacities(table: Table): Capacities {
  return { table, before: new Map(), sizes: new Map() };
}

function lostOn(capacities: Capacities, node: number, add: (node: number) => void): LostAllocations {
  const { table } = capacities;
  let before = capacities.before.get(node);
  if (before === undefined) {
    before = countFitting(capacities, node);
    capacities.before.set(node, before);
  }
  const start = mark(table);
  add(node);
  const after = countFitting(capacities, node);
  const left_disk = table.state[node * STRIDE + FREE_DISK]!;
  undoTo(table, start);
  return { lost: before.map((count, at) => count - (after[at] ?? 0)), left_disk };
}

/** Returns how many instances of each of the policy's minimum sizes still fit on a node. */
function countFitting(capacities: Capacities, node: number): readonly number[] {
  const { table } = capacities;
  const { group } = table.cluster.nodes[node]!;
  let sizes = capacities.sizes.get(group);
  if (sizes === undefined) {
    sizes = smallestOf(table.cluster, node);
    capacities.sizes.set(group, sizes);
  }
  return sizes.map((demand) => {
    const start = mark(table);
    let count = 0;
    // A size that uses no resources would fit without limit, and the loop would never end.
    const uses_nothing = demand.memory <= 0 && demand.disk <= 0 && demand.vcpus <= 0;
    while (!uses_nothing && primaryFailure(table, node, demand, false) === FITS) {
      addPrimary(table, node, demand, 0);
      count += 1;
    }
    undoTo(table, start);
    return count;
  });
}

/**
 * Returns the minimum instance size of each min-max pair in the node's policy, with the largest disk first.
 */
function smallestOf(cluster: PlacementCluster, node: number): readonly Demand[] {
  return policyAt(cluster, node)
    .minmax.map(({ min }) => min)
    .sort((a, b) => b.disk_mib - a.disk_mib)
    .map((spec) =>
      demandOf({
        name: 'minimalspecinstance',
        uuid: '',
        memory_mib: spec.memory_mib,
        disk_mib: spec.disk_mib,
        disks: [],
        vcpus: spec.cpus,
        status: 'running',
        auto_balance: false,
        primary: -1,
        secondary: -1,
        template: assumed_template.one_node,
        tags: [],
        spindle_use: spec.spindle_use,
        forthcoming: false,
        nic_count: 0,
        networks: [],
        utilisation: { cpu: 1, memory: 1, disk: 1, net: 1 },
      } satisfies PlacementInstance),
    );
}
