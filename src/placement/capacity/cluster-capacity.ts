/**
 * Measures the capacity of a cluster, like Ganeti's hspace: its current state, how many more instances fit at
 * the largest possible sizes, and how many fit at the standard size. If a node already fails N+1, nothing
 * more fits, unless `independent_groups` or `accept_existing` is set.
 */
import { openPlacing } from '../allocate/allocate.ts';
import { type DiskTemplate, hasSecondaryInHtools } from '../model/cluster.ts';
import { cloneTable, FAILS_N1, STRIDE, type Table } from '../model/table.ts';
import { isRedundant, openRedundancy, type RedundancyOptions } from '../redundancy/redundancy.ts';
import { type Residents, readResidents } from '../redundancy/residents.ts';
import {
  type CapacityOptions,
  type CapacityPool,
  type CapacityRun,
  capacityCandidates,
  fillStandard,
  fillTiered,
  type InstanceSize,
  sizeOf,
} from './capacity.ts';

export interface CapacityRequest {
  /** If null, the first disk template that the cluster's instance policy allows is used. */
  readonly template?: DiskTemplate | null;
  readonly pool?: CapacityPool | undefined;
  /** Whether each instance needs two nodes. By default, this is decided as in the htools. */
  readonly has_secondary?: boolean;
  /** If null, the standard spindle use of the instance policy is used. */
  readonly spindle_use?: number | null;
  /** If null, the standard size of the instance policy is used. */
  readonly standard?: InstanceSize | null;
  /**
   * The size at which the tiered allocation, which places ever smaller instances, starts. If null, it starts
   * from the maximum of each min-max pair of the instance policy.
   */
  readonly tiered?: InstanceSize | null;
  readonly limit?: number | null;
  readonly independent_groups?: boolean;
  readonly accept_existing?: boolean;
  /** If true, the N+1 check does not fail instances over to offline or drained nodes. */
  readonly only_online?: boolean;
  readonly capacity_checks?: boolean;
}

/** The result of filling the cluster with instances. `table` is the model of the cluster afterwards. */
export interface CapacityResult extends CapacityRun {
  readonly table: Table;
  /** The requested size, or the first one if there were several. */
  readonly size: InstanceSize;
  readonly spindle_use: number;
  /** True if nothing was tried, because some nodes already fail N+1. */
  readonly stopped: boolean;
}

export interface ClusterCapacity {
  readonly template: DiskTemplate;
  /** The cluster before any instance is added. */
  readonly table: Table;
  /** Online nodes that could not take over the instances of some other node. */
  readonly bad_nodes: readonly number[];
  /** The groups that could not survive the failure of one of their nodes. */
  readonly bad_groups: readonly number[];
  readonly candidates: CapacityOptions['candidates'];
  readonly tiered: CapacityResult;
  readonly standard: CapacityResult;
}

/**
 * Returns the capacity, or a message that says why it cannot be measured.
 * @param table The cluster to measure. It is not changed.
 */
export function measureCapacity(table: Table, request: CapacityRequest): ClusterCapacity | string {
  const { cluster } = table;
  const { policy } = cluster;
  const template = request.template ?? policy.disk_templates[0];
  if (template === undefined) return 'null list of disk templates received from cluster';
  const sizes =
    request.tiered === undefined || request.tiered === null
      ? policy.minmax.map(({ max }) => sizeOf(max))
      : [request.tiered];
  const [first_size] = sizes;
  if (first_size === undefined) return 'Empty list of specs received from the cluster';
  const residents = readResidents(table);
  const bad_nodes = cluster.nodes.flatMap((_, node) =>
    table.offline[node] === 0 && table.state[node * STRIDE + FAILS_N1] === 1 ? [node] : [],
  );
  const accepted = request.accept_existing === true;
  const only_online = request.only_online === true;
  const independent = request.independent_groups === true;
  const bad_groups = cluster.groups.flatMap((_, group) =>
    groupIsRedundant(table, residents, group, redundancyOptions(accepted, [], only_online)) ? [] : [group],
  );
  const unusable = new Set<number>();
  if (!accepted) for (const node of bad_nodes) unusable.add(cluster.nodes[node]!.group);
  if (independent) for (const group of bad_groups) unusable.add(group);
  const mayUse = (group: number): boolean =>
    !unusable.has(group) && cluster.groups[group]!.alloc_policy !== 'unallocable';
  const options: CapacityOptions = {
    template,
    spindle_use: request.spindle_use ?? policy.std.spindle_use,
    pool: request.pool,
    candidates: capacityCandidates(table, template, mayUse, request.has_secondary, request.pool),
    limit: request.limit ?? null,
    force: false,
    capacity_checks: request.capacity_checks !== false,
    redundancy: redundancyOptions(accepted, independent ? bad_groups : [], only_online),
  };
  const any_left = cluster.groups.some((_, group) => mayUse(group));
  const stopped = !accepted && !(independent && any_left) && bad_nodes.length > 0;
  if (!stopped && options.candidates.primaries.length === 0) {
    const problem =
      (request.has_secondary ?? hasSecondaryInHtools(template))
        ? 'Not enough online nodes'
        : 'No online nodes';
    return `failure during allocation: ${problem}`;
  }
  const measure = (size: InstanceSize, fill: (placing: ReturnType<typeof openPlacing>) => CapacityRun) => {
    const filled = cloneTable(table);
    const run = stopped ? stopped_run : fill(openPlacing(filled));
    return { size, table: filled, spindle_use: options.spindle_use, stopped, ...run };
  };
  const standard_size = request.standard ?? sizeOf(policy.std);
  return {
    template,
    table,
    bad_nodes,
    bad_groups,
    candidates: options.candidates,
    tiered: measure(first_size, (placing) => fillTiered(placing, sizes, options)),
    standard: measure(standard_size, (placing) => fillStandard(placing, standard_size, options)),
  };
}

const stopped_run: CapacityRun = { placed: [], failures: new Map([['n1', 1]]) };

function redundancyOptions(
  accepted: boolean,
  ignored: readonly number[],
  only_online: boolean,
): RedundancyOptions {
  return { skip_offline: accepted, ignored_groups: new Set(ignored), only_online };
}

function groupIsRedundant(
  table: Table,
  residents: Residents,
  group: number,
  options: RedundancyOptions,
): boolean {
  const nodes = table.cluster.nodes.flatMap(({ group: of }, node) => (of === group ? [node] : []));
  const redundancy = openRedundancy(table, residents, nodes, options);
  return isRedundant(redundancy);
}
