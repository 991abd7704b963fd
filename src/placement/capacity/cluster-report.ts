/**
 * What a cluster still holds and what it can bear: of each group, how many more instances fit in the standard
 * size and in ever smaller ones from the largest on; of each node, which instances would find no place if it
 * were lost.
 */

import type { AllocPolicy, DiskTemplate, PlacementCluster } from '../model/cluster.ts';
import { buildTable, type Table } from '../model/table.ts';
import type { PlacementView } from '../placement-ask.ts';
import { describeLoss, everyLoss, type LostTogether, lostTogether } from '../redundancy/loss.ts';
import { type HomelessInstance, lossOf } from '../redundancy/node-loss.ts';
import { openRedundancy } from '../redundancy/redundancy.ts';
import type { Loss, Redundancy } from '../redundancy/redundancy-model.ts';
import { readResidents } from '../redundancy/residents.ts';
import { soundRules } from '../rules/table-rules.ts';
import { type InstanceSize, type PlacedSize, sizeOf } from './capacity.ts';
import { measureCapacity } from './cluster-capacity.ts';

export interface ReportAsk {
  /** What new instances have their disks on. */
  readonly template: DiskTemplate;
  /** uuids of nodes that are lost at once: only that is looked at. Empty: nobody names any. */
  readonly lost: readonly string[];
  /** Which losses are looked at otherwise. */
  readonly losses: readonly Loss[];
  /** Only what losses would do. */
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
  /** Of them, how many take instances. */
  readonly usable: number;
  readonly standard: SizeCount;
  /** The largest sizes first. */
  readonly tiered: readonly SizeCount[];
  /** Why nothing was counted; null: it was. */
  readonly stopped: string | null;
}

export interface LossReport {
  /** `node n1`, `nodes n1 and n2`, `rack r7 (n1, n2)` */
  readonly name: string;
  readonly nodes: readonly string[];
  readonly instances: number;
  readonly homeless: readonly {
    readonly name: string;
    readonly short_memory_mib: number;
    readonly short_disk_mib: number;
    readonly text: string;
  }[];
  /** Why the cluster would lose its quorum; absent if it would keep it. The agent adds this. */
  readonly quorum_lost?: string;
}

export interface ClusterReport {
  readonly template: DiskTemplate;
  readonly groups: readonly GroupReport[];
  readonly losses: readonly LossReport[];
  /** Of the losses that were looked at, what can be borne whichever it is: `any one node`, `any rack`. */
  readonly borne: readonly string[];
}

export function reportCluster({ cluster, refusals }: PlacementView, ask: ReportAsk): ClusterReport {
  const groups = ask.losses_only
    ? []
    : cluster.groups.map((_, group) => reportGroup(cluster, refusals, group, ask.template));
  return { template: ask.template, groups, ...losses(cluster, ask) };
}

function tableOf(cluster: PlacementCluster): Table {
  return buildTable(cluster, { rules: soundRules(cluster) });
}

function losses(cluster: PlacementCluster, ask: ReportAsk): Pick<ClusterReport, 'losses' | 'borne'> {
  const table = tableOf(cluster);
  const residents = readResidents(table);
  const nodes = [...cluster.nodes.keys()];
  const look = (redundancy: Redundancy, { nodes: gone, name }: LostTogether): LossReport => {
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
    // Whoever names nodes wants to know of instances that have both copies there, too.
    const redundancy = openRedundancy(table, residents, nodes, {
      only_online: true,
      loss: { level: 'node' },
    });
    return { losses: [look(redundancy, lostTogether(cluster, gone, null))], borne: [] };
  }
  const found = ask.losses.map((loss) => {
    const redundancy = openRedundancy(table, residents, nodes, { only_online: true, loss });
    const reports = everyLoss(redundancy).map((one) => look(redundancy, one));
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

/** A group by itself: what the others are like does not matter to it. */
function reportGroup(
  cluster: PlacementCluster,
  refusals: PlacementView['refusals'],
  group: number,
  template: DiskTemplate,
): GroupReport {
  const { name, alloc_policy, policy } = cluster.groups[group]!;
  const own = ofGroup(cluster, group);
  const usable = cluster.nodes.filter((node, at) => node.group === group && refusals[at] === null).length;
  const standard = sizeOf(policy.std);
  const empty = { standard: { size: standard, count: 0 }, tiered: [] };
  const report = { name, alloc_policy, nodes: own.nodes.length, usable };
  if (usable === 0) return { ...report, ...empty, stopped: 'no node in the group accepts instances' };
  if (alloc_policy === 'unallocable') return { ...report, ...empty, stopped: 'the group is unallocable' };
  // One node alone was never to be made up for.
  const alone = usable === 1;
  const measured = measureCapacity(tableOf(own), {
    template,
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
    standard: { size: standard, count: measured.standard.placed.length },
    tiered: counted(measured.tiered.placed),
    stopped,
  };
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
