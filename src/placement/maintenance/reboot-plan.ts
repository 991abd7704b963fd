/**
 * Plans a rolling reboot of a live cluster: which nodes reboot together, and the steps for each group. It
 * uses only the steps that this version of Skein can execute. The input is not changed.
 */
import { isLocal, templatesWhere } from '../../config/disk-templates.ts';
import { mirrorKind, type PlacementCluster } from '../model/cluster.ts';
import { buildTable, type Table } from '../model/table.ts';
import type { PlacementView } from '../placement-ask.ts';
import { soundRules } from '../rules/table-rules.ts';
import { type MaintenanceOptions, type MaintenancePlan, maintenancePlan } from './maintenance-plan.ts';
import { type RebootGroup, rebootGroups } from './reboot-groups.ts';

export interface RebootPlanRequest {
  /** uuids of the nodes to be rebooted. */
  readonly nodes: readonly string[];
  /** If true, all the nodes form one group. Otherwise the planner divides them into groups. */
  readonly together: boolean;
  /** The maximum number of nodes in a group. Null means a tenth of the cluster, but at least one. */
  readonly at_once: number | null;
  /** If true, the instances on the nodes are stopped, and nothing is moved. */
  readonly offline: boolean;
}

export type RebootPlanAnswer = MaintenancePlan | { readonly problem: string };

/** The assumed figures for a typical current server. A plan's times give only the order of magnitude. */
const assumed: Omit<MaintenanceOptions, 'rules' | 'offline'> = {
  live_migration: new Set(templatesWhere((template) => !isLocal(template))),
  local_disks: 'stop',
  full_evacuation: false,
  // This is the built-in default of the hypervisor parameter migration_bandwidth. It is the only rate needed,
  // because no disks are copied.
  bandwidth_mib_s: 32,
  reboot_s: 300,
  check_s: 30,
  stop_s: 30,
  start_s: 10,
};

export function rebootPlan(view: PlacementView, request: RebootPlanRequest): RebootPlanAnswer {
  const wanted = new Set(request.nodes);
  const problems = view.cluster.nodes.flatMap(({ uuid, name }, at) => {
    const refusal = view.refusals[at] ?? null;
    if (!wanted.has(uuid) || refusal === null || may_reboot.has(refusal.code)) return [];
    return [`node ${name} ${refusal.text}`];
  });
  if (problems.length > 0) return { problem: problems.join(', ') };
  const cluster = withNodesThere(view.cluster, wanted);
  const only = new Set(cluster.nodes.flatMap(({ uuid }, at) => (wanted.has(uuid) ? [at] : [])));
  if (only.size === 0) return { problem: 'there is no node to reboot' };
  const table = buildTable(cluster);
  const groups = request.together ? [{ nodes: [...only], moves: [] }] : groupsOf(cluster, only, request);
  if ('problem' in groups) return groups;
  const options = { ...assumed, offline: request.offline, rules: soundRules(cluster) };
  const may_split = !request.together && request.at_once === null;
  return may_split ? carefulPlan(table, groups, options) : maintenancePlan(table, groups, options);
}

/**
 * Halves each group during whose reboot the cluster could not survive another node failure, and repeats that
 * until no such group can be split.
 */
function carefulPlan(
  table: Table,
  groups: readonly RebootGroup[],
  options: MaintenanceOptions,
): MaintenancePlan {
  const plan = maintenancePlan(table, groups, options);
  const smaller = groups.flatMap((group, at) =>
    plan.groups[at]!.risk === null ? [group] : inParts(group, Math.ceil(group.nodes.length / 2)),
  );
  return smaller.length === groups.length ? plan : carefulPlan(table, smaller, options);
}

/** The reasons that keep new instances off a node, but do not prevent its reboot. */
const may_reboot: ReadonlySet<string> = new Set(['drained', 'not-vm-capable']);

/**
 * Marks the nodes to reboot as online. A placement view marks every node that accepts no instances as
 * offline, even if it is running.
 */
function withNodesThere(cluster: PlacementCluster, uuids: ReadonlySet<string>): PlacementCluster {
  return {
    ...cluster,
    nodes: cluster.nodes.map((node) => (uuids.has(node.uuid) ? { ...node, offline: false } : node)),
  };
}

function groupsOf(
  cluster: PlacementCluster,
  only: ReadonlySet<number>,
  { offline, at_once }: RebootPlanRequest,
): readonly RebootGroup[] | { readonly problem: string } {
  // Instances with only local disks are stopped with their node, so they need no capacity elsewhere. So
  // are those with devices, if no spare is free.
  const movable = cluster.instances.filter(
    ({ template, devices }) => mirrorKind[template] !== 'none' && devices === undefined,
  );
  const some = { ...cluster, instances: movable };
  const found = rebootGroups(buildTable(some), {
    only,
    group: null,
    node_tags: null,
    offline_maintenance: offline,
    full_evacuation: false,
    non_redundant: offline ? 'ignore' : 'move',
    rules: soundRules(some),
  });
  // Limit the size of a group even if more nodes could reboot together, because another host may fail
  // meanwhile.
  const most = at_once ?? Math.max(1, Math.floor(cluster.nodes.length / 10));
  if (!('failure' in found)) return found.groups.flatMap((group) => inParts(group, most));
  switch (found.failure) {
    case 'no-nodes':
      return { problem: 'none of the nodes exists and is online' };
    case 'non-redundant':
    case 'migrate':
    case 'secondaries':
      return {
        problem:
          'the other nodes lack the capacity for the running instances, even with one node rebooted at a time; stop some instances, or use an offline maintenance',
      };
    default:
      return found.failure satisfies never;
  }
}

function inParts({ nodes, moves }: RebootGroup, most: number): readonly RebootGroup[] {
  const parts = Math.ceil(nodes.length / most);
  return Array.from({ length: parts }, (_, part) => ({
    nodes: nodes.slice(part * most, (part + 1) * most),
    moves,
  }));
}
