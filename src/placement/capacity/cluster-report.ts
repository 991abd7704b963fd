/**
 * Reports the free capacity and the redundancy of a cluster. For each group, it counts how many more
 * instances fit, both at the standard size and at decreasing sizes from the largest. For each node, it lists
 * the instances that would fit nowhere if the node failed.
 */

import { type AllocPolicy, type DiskTemplate, mirrorKind, type PlacementCluster } from '../model/cluster.ts';
import { nodePool } from '../model/pool-spaces.ts';
import { buildTable, type Table } from '../model/table.ts';
import type { PlacementView } from '../placement-ask.ts';
import { describeLoss, everyLoss, type LostTogether, lostTogether } from '../redundancy/loss.ts';
import { type HomelessInstance, lossOf } from '../redundancy/node-loss.ts';
import { openRedundancy } from '../redundancy/redundancy.ts';
import type { Loss, Redundancy } from '../redundancy/redundancy-model.ts';
import { readResidents } from '../redundancy/residents.ts';
import { soundRules } from '../rules/table-rules.ts';
import { type CapacityPool, type InstanceSize, type PlacedSize, sizeOf } from './capacity.ts';
import { measureCapacity } from './cluster-capacity.ts';

export interface ReportAsk {
  /** The disk template of the hypothetical new instances. */
  readonly template: DiskTemplate;
  readonly pool?: CapacityPool | undefined;
  /** The UUIDs of nodes that fail together. If the list is not empty, only this failure is examined. */
  readonly lost: readonly string[];
  /** The kinds of failure to examine if `lost` is empty. */
  readonly losses: readonly Loss[];
  /** If true, only failures are examined, and the free capacity is not computed. */
  readonly losses_only: boolean;
}

export interface SizeCount {
  readonly size: InstanceSize;
  readonly count: number;
}

export interface GroupReport {
  readonly name: string;
  readonly alloc_policy: AllocPolicy;
  readonly nodes: number;
  /** The number of the group's nodes that accept instances and can use the storage pool. */
  readonly usable: number;
  readonly standard: SizeCount;
  /** How many instances fit at decreasing sizes, with the largest size first. */
  readonly tiered: readonly SizeCount[];
  /** The problem that limits or prevents counting, or null if there is none. */
  readonly stopped: string | null;
}

export interface LossReport {
  /** A description of what fails, such as `node n1`, `nodes n1 and n2` or `rack r7 (n1, n2)`. */
  readonly name: string;
  readonly nodes: readonly string[];
  readonly instances: number;
  readonly homeless: readonly {
    readonly name: string;
    readonly short_memory_mib: number;
    readonly short_disk_mib: number;
    readonly text: string;
  }[];
  /**
   * Why the cluster would lose its quorum; absent if it would keep it. Placement does not set this; the
   * caller adds it.
   */
  readonly quorum_lost?: string;
}

export interface ClusterReport {
  readonly template: DiskTemplate;
  readonly groups: readonly GroupReport[];
  readonly losses: readonly LossReport[];
  /**
   * The examined kinds of failure that the cluster survives in every case, such as `any one node` or
   * `any rack`.
   */
  readonly borne: readonly string[];
}

export function reportCluster({ cluster, refusals }: PlacementView, ask: ReportAsk): ClusterReport {
  const groups = ask.losses_only
    ? []
    : cluster.groups.map((_, group) => reportGroup(cluster, refusals, group, ask));
  return { template: ask.template, groups, ...losses(cluster, ask) };
}

function tableOf(cluster: PlacementCluster, pool?: CapacityPool): Table {
  return buildTable(cluster, { rules: soundRules(cluster), pools: pool ? [{ ...pool, size_mib: 0 }] : [] });
}

function losses(cluster: PlacementCluster, ask: ReportAsk): Pick<ClusterReport, 'losses' | 'borne'> {
  const table = tableOf(cluster);
  const residents = readResidents(table);
  const nodes = [...cluster.nodes.keys()];
  const reportLoss = (redundancy: Redundancy, { nodes: gone, name }: LostTogether): LossReport => {
    const { instances, homeless } = lossOf(redundancy, gone);
    return {
      name,
      nodes: gone.map((node) => cluster.nodes[node]!.name),
      instances,
      homeless: homeless.map(shown),
    };
  };
  if (ask.lost.length > 0) {
    const gone = nodes.filter((node) => ask.lost.includes(cluster.nodes[node]!.uuid));
    // If the user names the nodes, also report the instances that have both replicas on them.
    const redundancy = openRedundancy(table, residents, nodes, {
      only_online: true,
      loss: { level: 'node' },
    });
    return { losses: [reportLoss(redundancy, lostTogether(cluster, gone, null))], borne: [] };
  }
  const found = ask.losses.map((loss) => {
    const redundancy = openRedundancy(table, residents, nodes, { only_online: true, loss });
    const reports = everyLoss(redundancy).map((one) => reportLoss(redundancy, one));
    return { loss, reports: reports.sort((a, b) => (a.name < b.name ? -1 : 1)) };
  });
  return {
    losses: found.flatMap(({ reports }) => reports),
    borne: found.flatMap(({ loss, reports }) =>
      reports.every(({ homeless }) => homeless.length === 0) ? [describeLoss(loss)] : [],
    ),
  };
}

function shown({ instance, ...rest }: HomelessInstance): LossReport['homeless'][number] {
  return { name: instance.name, ...rest };
}

/** Reports the capacity of one group, independently of the other groups. */
function reportGroup(
  cluster: PlacementCluster,
  refusals: PlacementView['refusals'],
  group: number,
  { template, pool }: ReportAsk,
): GroupReport {
  const { name, alloc_policy, policy } = cluster.groups[group]!;
  const own = ofGroup(cluster, group);
  const accepting = [...cluster.nodes.keys()].filter(
    (at) => cluster.nodes[at]!.group === group && refusals[at] === null,
  );
  const usable = accepting.filter((at) => !pool || !nodePool(cluster, at, pool)?.unusable).length;
  const standard = sizeOf(policy.std);
  const empty = { standard: { size: standard, count: 0 }, tiered: [] };
  const report = { name, alloc_policy, nodes: own.nodes.length, usable };
  if (accepting.length === 0)
    return { ...report, ...empty, stopped: 'no node in the group accepts instances' };
  if (usable === 0) return { ...report, ...empty, stopped: 'no node in the group can use the storage pool' };
  if (alloc_policy === 'unallocable') return { ...report, ...empty, stopped: 'the group is unallocable' };
  // A group with one usable node can never survive its failure, so N+1 is not checked for it.
  const alone = usable === 1;
  const measured = measureCapacity(tableOf(own, pool), {
    template,
    pool,
    ...(accepting.length > 1 && { has_secondary: mirrorKind[template] === 'internal' }),
    capacity_checks: !alone,
    accept_existing: alone,
    only_online: true,
  });
  if (typeof measured === 'string') return { ...report, ...empty, stopped: measured };
  const stopped = measured.tiered.stopped
    ? 'a node already lacks the memory to take over its secondary instances'
    : !alone && measured.bad_groups.length > 0
      ? 'the group is already not N+1 redundant'
      : null;
  return {
    ...report,
    standard: { size: standard, count: fitting(measured.standard.placed, pool).length },
    tiered: counted(fitting(measured.tiered.placed, pool)),
    stopped,
  };
}

/**
 * Leaves out the instances for which a shared pool has no space. The table counts only the nodes' own space.
 */
function fitting(placed: readonly PlacedSize[], pool: CapacityPool | undefined): readonly PlacedSize[] {
  let free_mib = pool?.shared_free_mib ?? Number.POSITIVE_INFINITY;
  return placed.filter(({ size }) => {
    if (size.disk_mib > free_mib) return false;
    free_mib -= size.disk_mib;
    return true;
  });
}

function ofGroup(cluster: PlacementCluster, group: number): PlacementCluster {
  const place = new Map<number, number>();
  const nodes = cluster.nodes.flatMap((node, at) => {
    if (node.group !== group) return [];
    place.set(at, place.size);
    return [{ ...node, group: 0 }];
  });
  const own = cluster.groups[group]!;
  const instances = cluster.instances.flatMap((instance) => {
    const primary = place.get(instance.primary);
    if (primary === undefined) return [];
    return [{ ...instance, primary, secondary: place.get(instance.secondary) ?? -1 }];
  });
  return { ...cluster, policy: own.policy, groups: [own], nodes, instances };
}

function counted(placed: readonly PlacedSize[]): readonly SizeCount[] {
  const counts: { size: InstanceSize; count: number }[] = [];
  for (const { size } of placed) {
    const last = counts.at(-1);
    if (last !== undefined && last.size === size) last.count += 1;
    else counts.push({ size, count: 1 });
  }
  return counts;
}
